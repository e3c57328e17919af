"""Builds the service as the tutorials do, with the SDK of the program under test."""

import hashlib
import os
import shutil
from pathlib import Path

from processes import HERE, run, say

PLAIN, INDEXED, CONVERTED = VERSIONS = ("0.1.0", "0.2.0", "0.3.0")
#: The source, its place in a project, and the project's manifest.
FILES = {
    "rust": ("lib.rs", "src/lib.rs", "Cargo.toml"),
    "ts": ("service.ts", "src/service.ts", "package.json"),
}
#: The replacements that make each version out of the one before it.
EDITS = {
    ("rust", INDEXED): {
        "&BY_OWNER]);": "&BY_OWNER, &BY_CENTS]);"
        "#[index(cents)] const BY_CENTS: Index<u32, Order, u32> = Index::new(6);"
    },
    ("rust", CONVERTED): {
        "#[service]": "#[service(schema = 2, serves = [1])]",
        "use super::*;": "use super::*; #[convert(ORDERS, from = 1)]"
        "fn raise(old: Order) -> Order { Order { cents: old.cents + 1, ..old } }",
    },
    ("ts", INDEXED): {"const shops": 'orders.index(6, ["cents"]); const shops'},
    ("ts", CONVERTED): {
        "service()": "service({ schema: 2, serves: [1] })",
        "const shops": "orders.convert({ from: 1, row: Order }, "
        "(old) => ({ ...old, cents: old.cents + 1 })); const shops",
    },
}


def build(program: Path, language: str, out: Path) -> Path:
    """Returns a folder with VERSION.wasm, and the client for TypeScript. Later runs reuse it."""
    name, place, manifest_name = FILES[language]
    source = (HERE / name).read_text()
    with program.open("rb") as file:
        digest = hashlib.file_digest(file, "sha256")
    digest.update(f"{source}{EDITS}".encode())
    project = out / f"{language}-{digest.hexdigest()[:12]}"
    if (project / "client").exists():
        return project

    shutil.rmtree(project, ignore_errors=True)
    run(program, "module", "new", "width", "--language", language, "--path", project)
    manifest = (project / manifest_name).read_text()
    if language == "ts":
        run("npm", "install", "--no-audit", "--no-fund", cwd=project)
    for version in VERSIONS:
        say(f"building version {version} of the service in {project}")
        for old, new in EDITS.get((language, version), {}).items():
            assert source.count(old) == 1, f"{name} must have `{old}` once"
            source = source.replace(old, new)
        (project / place).write_text(source)
        (project / manifest_name).write_text(manifest.replace(PLAIN, version, 1))
        run(program, "module", "pack", compiled(project), "--out", project / f"{version}.wasm")
    run(program, "module", "client", "--language", "ts", f"{PLAIN}.wasm", cwd=project)
    return project


def compiled(project: Path) -> Path:
    if (project / "package.json").exists():
        run("npm", "run", "build", cwd=project)
        return project / "target/module.core.wasm"
    run("cargo", "build", "--release", "--target", "wasm32-unknown-unknown", cwd=project)
    target = project / os.environ.get("CARGO_TARGET_DIR", "target")
    return target / "wasm32-unknown-unknown/release/width.wasm"

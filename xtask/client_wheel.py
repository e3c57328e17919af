"""Makes the wheel of the client, without the program, and prints its path.

Usage: python3 xtask/client_wheel.py OUT

The wheel fits any platform, and the build needs only Python. Equal sources give equal wheels.
"""

import re
import stat
import sys
from base64 import urlsafe_b64encode
from hashlib import sha256
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile, ZipInfo

ROOT = Path(__file__).resolve().parents[1]
# The fields of python/dist-info that differ from those of the wheel with the program.
FIELDS = {
    "Summary:": "The client for Quorate's services and its Iceberg catalog, without the program",
    "Classifier: Operating System ::": "OS Independent",
    "Root-Is-Purelib:": "true",
    "Tag:": "py3-none-any",
}


def described(template: Path, version: str) -> str:
    text = template.read_text("utf-8").replace("@version@", version)
    for field, value in FIELDS.items():
        text = re.sub(f"(?m)^{field} .*", f"{field} {value}", text)
    return text


def recorded(name: str, content: bytes) -> str:
    digest = urlsafe_b64encode(sha256(content).digest()).decode().rstrip("=")
    return f"{name},sha256={digest},{len(content)}\n"


def contents(version: str) -> dict[str, str]:
    """Returns the text of each file by its name in the wheel."""
    package = ROOT / "python/quorate"
    info = f"quorate-{version}.dist-info"
    files = {"quorate/client.proto": (ROOT / "host/proto/client.proto").read_text("utf-8")}
    for path in sorted([*package.rglob("*.py"), package / "py.typed"]):
        files[path.relative_to(package.parent).as_posix()] = path.read_text("utf-8")
    for path in [ROOT / "typescript/package.json", *sorted(ROOT.glob("typescript/src/*"))]:
        files[f"quorate/{path.relative_to(ROOT).as_posix()}"] = path.read_text("utf-8")
    for name in ("METADATA", "WHEEL", "entry_points.txt"):
        files[f"{info}/{name}"] = described(ROOT / "python/dist-info" / name, version)
    files[f"{info}/licenses/LICENSE"] = (ROOT / "LICENSE").read_text("utf-8")
    record = "".join(recorded(name, text.encode()) for name, text in files.items())
    return {**files, f"{info}/RECORD": f"{record}{info}/RECORD,,\n"}


def build(out: Path) -> Path:
    """Replaces earlier wheels of the client in a folder."""
    version = re.findall(r'(?m)^version = "(.+)"', (ROOT / "Cargo.toml").read_text("utf-8"))[0]
    out.mkdir(parents=True, exist_ok=True)
    for earlier in out.glob("quorate-*-py3-none-any.whl"):
        earlier.unlink()
    path = out / f"quorate-{version}-py3-none-any.whl"
    with ZipFile(path, "w") as wheel:
        for name, text in contents(version).items():
            entry = ZipInfo(name)
            entry.external_attr = (stat.S_IFREG | 0o644) << 16
            wheel.writestr(entry, text, ZIP_DEFLATED)
    return path


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    print(build(Path(sys.argv[1]).resolve()))

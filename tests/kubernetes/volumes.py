"""Lays out volumes as kubelet does."""

import base64
import os
import shutil
import stat
import tempfile
from pathlib import Path


def content(found):
    """Returns the bytes of each key of a ConfigMap or Secret."""
    is_secret = found["kind"] == "Secret"
    coded, plain = ("data", "stringData") if is_secret else ("binaryData", "data")
    keys = {key: base64.b64decode(text) for key, text in (found.get(coded) or {}).items()}
    return keys | {key: text.encode() for key, text in (found.get(plain) or {}).items()}


def files_of(volume, keys_of):
    """Returns bytes and mode for each path of a volume with ConfigMaps and Secrets."""
    whole = volume.get("projected") or volume.get("configMap") or volume["secret"]
    default = whole.get("defaultMode", 0o644)
    files = {}
    for source in whole.get("sources", [volume]):
        kind = "Secret" if "secret" in source else "ConfigMap"
        named = source.get("secret") or source["configMap"]
        keys = keys_of(kind, named.get("name") or named["secretName"], named.get("optional"))
        for item in named.get("items") or [{"key": key, "path": key} for key in keys]:
            if item["key"] in keys or not named.get("optional"):
                files[item["path"]] = (keys[item["key"]], item.get("mode", default))
    return files


def project(folder, files, group):
    """Writes files behind the link `..data`, which replaces all of them at once."""
    folder.mkdir(exist_ok=True)
    folder.chmod(0o1777)
    old = list(folder.glob("..version*"))
    version = Path(tempfile.mkdtemp(prefix="..version", dir=folder))
    version.chmod(0o755)
    for path, (data, mode) in files.items():
        (version / path).parent.mkdir(parents=True, exist_ok=True)
        (version / path).write_bytes(data)
        (version / path).chmod(mode)
    give_to_group(folder, group, 0o440)
    (folder / "..data_tmp").symlink_to(version.name)
    (folder / "..data_tmp").replace(folder / "..data")
    names = set(os.listdir(version))
    linked = {name for name in os.listdir(folder) if not name.startswith("..")}
    for name in names - linked:
        (folder / name).symlink_to(f"..data/{name}")
    for name in linked - names:
        (folder / name).unlink()
    for path in old:
        shutil.rmtree(path)


def empty(folder, group):
    folder.mkdir()
    folder.chmod(0o777)
    give_to_group(folder, group, 0o660)


def claim(folder, group, policy):
    """Attaches a persistent volume. A new one looks like a disk that was just formatted."""
    if not folder.exists():
        folder.mkdir(0o755, parents=True)
        (folder / "lost+found").mkdir(0o700)
    top = folder.stat()
    fits = top.st_gid == group and top.st_mode & 0o2770 == 0o2770
    if not (fits and policy == "OnRootMismatch"):
        give_to_group(folder, group, 0o660)


def give_to_group(folder, group, rights):
    """Applies `fsGroup`, if the pod has one."""
    if group is None:
        return
    for path in [folder, *folder.rglob("*")]:
        if not path.is_symlink():
            os.chown(path, -1, group)
            path.chmod(path.stat().st_mode | rights | (stat.S_ISGID | 0o110) * path.is_dir())

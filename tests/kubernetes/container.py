"""Stands in for a container runtime: runs one program as process 1 in the files of an image.

Usage: container.py DESCRIPTION.json, as pod.py writes it. Passes SIGTERM on to the program, takes
the program with it when it is killed, and ends with the program's exit code.
"""

import json
import os
import signal
import socket
import sys
from pathlib import Path

import linux

DEVICES = ("null", "zero", "full", "random", "urandom")
LINKS = {"fd": "fd", "stdin": "fd/0", "stdout": "fd/1", "stderr": "fd/2"}


def place(root, path, is_folder=True):
    """Returns a mount point, and makes it if the image lacks it, as runtimes do."""
    target = root / path.lstrip("/")
    if not target.resolve().is_relative_to(root):
        sys.exit(f"the mount point {path} is a link that leaves the image")
    (target if is_folder else target.parent).mkdir(parents=True, exist_ok=True)
    if not target.exists():
        target.touch()
    return target


def enter_image(root, mounts):
    linux.unshare_mounts()
    linux.bind(root, root)
    linux.mount("proc", place(root, "/proc"), "proc")
    linux.mount("sysfs", place(root, "/sys"), "sysfs", linux.READ_ONLY)
    linux.mount("tmpfs", place(root, "/dev"), "tmpfs", options="mode=755")
    linux.mount("shm", place(root, "/dev/shm"), "tmpfs", options="size=64m")
    for name in DEVICES:
        linux.bind(f"/dev/{name}", place(root, f"/dev/{name}", is_folder=False))
    for name, target in LINKS.items():
        (root / "dev" / name).symlink_to(f"/proc/self/{target}")
    for path, source, read_only in sorted(mounts):
        linux.bind(source, place(root, path, os.path.isdir(source)), read_only)
    linux.mount("", root, flags=linux.BIND | linux.REMOUNT | linux.READ_ONLY)
    os.chroot(root)


def become(wanted):
    """Replaces this process by the program."""
    linux.die_with_parent()
    os.umask(0o022)
    socket.sethostname(wanted["hostname"])
    command, environment = wanted["command"], wanted["environment"]
    # Python cannot import anything in the image, and this function imports a module.
    os.get_exec_path(environment)
    enter_image(Path(wanted["root"]).resolve(), wanted["mounts"])
    os.chdir(wanted["directory"])
    os.fchown(sys.stdout.fileno(), wanted["user"], wanted["group"])
    os.setgroups(wanted["groups"])
    os.setgid(wanted["group"])
    # This drops all capabilities, and also the wish to die with the parent.
    os.setuid(wanted["user"])
    linux.die_with_parent()
    linux.forbid_new_privileges()
    for number in (signal.SIGINT, signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    os.execvpe(command[0], command, environment)


def main():
    linux.die_with_parent()
    wanted = json.loads(Path(sys.argv[1]).read_text())
    linux.enter_network(wanted["network"])
    linux.call("unshare", linux.NEW_UTS | linux.NEW_IPC | linux.NEW_PIDS)
    child = os.fork()
    if child == 0:
        become(wanted)
    signal.signal(signal.SIGTERM, lambda number, _: os.kill(child, number))
    code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    sys.exit(code if code >= 0 else 128 - code)


if __name__ == "__main__":
    main()

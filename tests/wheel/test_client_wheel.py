"""The wheel for any platform, which has no program."""

import subprocess
import sys
from pathlib import Path

import pytest
from services import PASSWORD

BUILD = Path(__file__).resolve().parents[2] / "xtask/client_wheel.py"
PIP = [sys.executable, "-m", "pip", "install", "--quiet", "--no-index", "--no-compile"]
# Takes away what only Unix has, after the libraries have chosen their ways for this machine.
WITHOUT_UNIX = """
import importlib, os, pkgutil, signal, sys
import quorate

def import_all():
    for module in pkgutil.walk_packages(quorate.__path__, "quorate."):
        importlib.import_module(module.name)

import_all()
for name in [name for name in sys.modules if name.partition(".")[0] == "quorate"]:
    del sys.modules[name]
sys.modules.update(dict.fromkeys("fcntl grp pty pwd resource syslog termios tty".split()))
del os.fork, os.getuid, os.killpg, os.sched_getaffinity, os.sysconf, os.uname
del signal.SIGALRM, signal.SIGHUP, signal.SIGKILL, signal.SIGPIPE, signal.SIGUSR1
import_all()
sys.platform = "win32"
sys.modules["quorate.compact"].main()
"""


def run(*command: str | Path, code: int = 0) -> str:
    ended = subprocess.run(command, capture_output=True, text=True)
    assert ended.returncode == code, ended.stderr
    return (ended.stderr if code else ended.stdout).strip()


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> str:
    return run(sys.executable, "-S", BUILD, tmp_path_factory.mktemp("wheel"))


@pytest.fixture(scope="module")
def python(wheel: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The interpreter of an environment that has nothing but the wheel."""
    folder = tmp_path_factory.mktemp("client")
    run(sys.executable, "-m", "venv", "--without-pip", folder)
    run(*PIP, "--target", next(folder.glob("lib/*/site-packages")), wheel)
    return folder / "bin/python"


@pytest.mark.parametrize("platform", ["macosx_14_0_arm64", "win_amd64"])
def test_pip_takes_it_for_other_platforms(wheel, platform, tmp_path):
    run(*PIP, "--platform", platform, "--only-binary", ":all:", "--target", tmp_path, wheel)


def test_it_works_with_a_running_cluster(python, lake, db):
    script = "import quorate, sys; print(list(quorate.connect(sys.argv[1]).sql('SHOW DATABASES')))"
    assert db in run(python, "-c", script, lake.console)


def test_it_calls_a_service_without_a_catalog(python, closed_cluster):
    script = "import quorate, sys; print(quorate.connect(sys.argv[1], password=sys.argv[2])"
    script += ".module('seats').call('taken', show='none'))"
    assert run(python, "-c", script, closed_cluster.consoles[0], PASSWORD) == "[]"


def test_both_wheels_have_the_client_for_typescript(python):
    sources = BUILD.parents[1] / "typescript"
    for interpreter in python, sys.executable:
        package = Path(run(interpreter, "-c", "import quorate; print(quorate.__path__[0])"))
        for source in sources / "package.json", *sources.glob("src/*"):
            packed = package / "typescript" / source.relative_to(sources)
            assert packed.read_bytes() == source.read_bytes()


def test_a_temporary_catalog_says_that_it_needs_the_program(python):
    told = run(python, "-c", "import quorate\nwith quorate.start(): pass", code=1)
    assert "QuorateError: a temporary catalog needs the program" in told


def test_each_module_imports_without_unix():
    assert run(sys.executable, "-c", WITHOUT_UNIX, code=1).endswith("runs only on Linux.")

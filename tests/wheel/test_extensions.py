"""DuckDB's extensions on a machine without the internet."""

import duckdb
import pytest
from quorate import QuorateError, _extensions


@pytest.fixture
def offline(tmp_path):
    """A DuckDB without extensions, whose server is an empty directory."""
    places = {"extension_directory": tmp_path / "own", "custom_extension_repository": tmp_path}
    return duckdb.connect(config={name: str(path) for name, path in places.items()})


def test_the_packages_of_the_wheel_serve_also_a_later_install_by_name(offline):
    _extensions.install(offline)
    offline.execute("INSTALL iceberg; LOAD iceberg")
    loaded = offline.sql("SELECT extension_name FROM duckdb_extensions() WHERE loaded").fetchall()
    assert {("avro",), ("httpfs",), ("iceberg",)} <= set(loaded)


def test_the_error_for_another_duckdb_names_the_packages_that_the_wheel_has(offline, monkeypatch):
    tested = duckdb.__version__
    monkeypatch.setattr(duckdb, "__version__", "1.99.0")
    with pytest.raises(QuorateError) as refusal:
        _extensions.install(offline)
    assert f"pip install duckdb=={tested} duckdb-extension-avro=={tested}" in str(refusal.value)


def test_a_damaged_extension_is_installed_again(offline, tmp_path):
    _extensions.install(offline)
    (installed,) = tmp_path.rglob("iceberg.duckdb_extension")
    size = installed.stat().st_size
    installed.unlink()
    installed.write_bytes(bytes(1000))
    _extensions.install(duckdb.connect(config={"extension_directory": str(tmp_path / "own")}))
    assert installed.stat().st_size == size

"""Fixtures that pytest finds by itself. Each test gets a catalog of its own."""

from collections.abc import Iterator

import pytest

from quorate.lake import Lake, start


@pytest.fixture
def quorate_retention() -> str | None:
    """The retention of the catalogs. Override it with "off" to let an expiry remove snapshots."""
    return None


@pytest.fixture
def quorate_lake(quorate_retention: str | None) -> Iterator[Lake]:
    """An empty Iceberg REST catalog, with `.catalog` for PyIceberg and `.duckdb`."""
    with start(retention=quorate_retention) as lake:
        yield lake


@pytest.fixture
def quorate_sample(quorate_retention: str | None) -> Iterator[Lake]:
    """An Iceberg REST catalog with the sample database `shop`."""
    with start(sample=True, retention=quorate_retention) as lake:
        yield lake

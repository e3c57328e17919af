"""Fixtures that pytest finds by itself. Each test gets a catalog of its own."""

from collections.abc import Iterator

import pytest

from quorate.lake import Lake, start


@pytest.fixture
def quorate_lake() -> Iterator[Lake]:
    """An empty Iceberg REST catalog, with `.catalog` for PyIceberg and `.duckdb`."""
    with start() as lake:
        yield lake


@pytest.fixture
def quorate_sample() -> Iterator[Lake]:
    """An Iceberg REST catalog with the sample database `shop`."""
    with start(sample=True) as lake:
        yield lake

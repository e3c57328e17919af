"""Tables adopt the files that other programs have written into their folders."""

import itertools

import duckdb
import pyarrow.parquet as parquet
from engines import PyIceberg
from history import Skip
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.typedef import Record
from stores import create_file, local, url_of
from values import HIVE_IDS, arrow, schema

from steps import step
from steps.upkeep import order_merge

MAPPING = "schema.name-mapping.default"
ROWS = 6


def like_hive(data, path):
    parquet.write_table(data, path, use_deprecated_int96_timestamps=True, store_schema=False)


def by_arrow(data, path):
    options = {"data_page_version": "2.0", "write_statistics": False, "row_group_size": 2}
    parquet.write_table(data, path, compression="gzip", **options)


def by_duckdb(data, path):
    with duckdb.connect() as duck:
        duck.register("given", data)
        duck.execute("COPY given TO ? (FORMAT parquet)", [str(path)])


def commit(loaded, content, count):
    """Adds a file with rows of partition 0. PyIceberg's `add_files` refuses INT96."""
    path = local(f"{loaded.location()}/data/{content.name}")
    with create_file(path) as out:
        out.write(content.read_bytes())
    file = DataFile.from_args(
        content=DataFileContent.DATA,
        file_path=url_of(path),
        file_format=FileFormat.PARQUET,
        partition=Record(*(0 for _ in loaded.spec().fields)),
        record_count=count,
        file_size_in_bytes=content.stat().st_size,
    )
    with loaded.transaction() as change:
        if MAPPING not in loaded.properties:
            change.set_properties({MAPPING: loaded.schema().name_mapping.model_dump_json()})
        with change.update_snapshot().fast_append() as append:
            append.append_data_file(file)


@step(4)
def adopt_file(history):
    """The file has no field ids and no statistics. Half of the time, a compaction follows."""
    table, write = history.table(formats=[2]), history.choose([like_hive, by_arrow, by_duckdb])
    if table.is_rare and write is by_duckdb:
        raise Skip
    first = HIVE_IDS if write is like_hive else 0
    ids = itertools.islice((id for id in history.numbers if id % 2 == 0), ROWS)
    rows, content = (
        {(first + id, 1) for id in ids},
        history.folder / f"{history.fresh('x')}.parquet",
    )
    history.say(write.__name__, f"+{sorted(id for id, _ in rows)}")

    def adopt():
        loaded = PyIceberg(history.frontend, history.branch or "lake").load(table.name)
        write(arrow(rows, schema(table.is_rare)), content)
        commit(loaded, content, len(rows))

    if (
        history.write(adopt, table, table.rows | rows)
        and not history.branch
        and history.chance(0.5)
    ):
        history.check()
        history.change(lambda: history.say(order_merge(table)))

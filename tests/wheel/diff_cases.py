"""The cases that both diffs run: that of the Python package, and that of the console.

A case makes the table or view `t` in a new database and yields. Then it changes `t` on a branch,
and yields the answer that it expects.
"""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any
from uuid import UUID

import pyarrow as pa
from by_hand import MAPPING, HandTable, HandView, mapping_of, ref
from pyiceberg.manifest import FileFormat


@dataclass(frozen=True)
class Answer:
    #: The numbers of added and deleted rows. A view has none.
    rows: tuple[int, int] | tuple[None, None] = (0, 0)
    #: The names of the changed columns, properties and other parts. None accepts all.
    parts: Sequence[str] | None = ()
    #: The columns that differ in each updated row, by its `id`.
    updates: Mapping[int, Sequence[str]] = field(default_factory=dict)
    #: The diffs that must say instead that they are incomplete.
    incomplete: Sequence[str] = ()
    #: The number of updated rows, if an `id` has several.
    pairs: int | None = None
    #: What a merge publishes although no reader sees a difference, in the words of its dry run.
    unseen: str | None = None


Make = Callable[..., Any]
Steps = Iterator[Answer | None]
Case = Callable[..., Steps]
CASES: dict[str, Case] = {}
UNKNOWN = Answer(incomplete=["python", "console"])


def case(*variants: tuple[Any, ...]) -> Callable[[Case], None]:
    """Adds a case for each of some further arguments."""

    def add(steps: Case) -> None:
        for at, given in enumerate(variants or [()]):
            label = f"-{given[0]}" if given and isinstance(given[0], str) else ""
            CASES[f"{steps.__name__}-{at}{label}"] = partial(steps, *given)

    return add


def updated(*columns: str, parts: Sequence[str] | None = ()) -> Answer:
    return Answer((1, 1), parts, {0: columns})


NANOS = 1_767_323_045_123_456_001
VARIANT = pa.struct({"metadata": pa.binary(), "value": pa.binary(), "typed_value": pa.int64()})
STEPS = [
    ("BOOLEAN", pa.bool_(), False, True),
    ("INT", pa.int32(), None, 0),
    ("BIGINT", pa.int64(), 2**63 - 2, 2**63 - 1),
    ("FLOAT", pa.float32(), -1.0, -1 - 2**-23),
    ("DOUBLE", pa.float64(), 0.0, -0.0),
    ("DOUBLE", pa.float64(), math.nan, math.inf),
    ("DECIMAL(38, 2)", pa.decimal128(38, 2), *(Decimal(f"{10**35}.0{n}") for n in (1, 2))),
    ("DATE", pa.date32(), 4_000_000, 4_000_001),
    ("TIME", pa.time64("us"), 1, 2),
    ("TIMESTAMP", pa.timestamp("us"), -1, 0),
    ("TIMESTAMPTZ", pa.timestamp("us", "UTC"), -1, 0),
    ("TIMESTAMP_NS", pa.timestamp("ns"), NANOS, NANOS + 1),
    ("TIMESTAMPTZ_NS", pa.timestamp("ns", "UTC"), NANOS, NANOS + 1),
    ("STRING", pa.string(), "a", "a\0"),
    ("VARBINARY", pa.binary(), b"", b"\0"),
    ("FIXED(2)", pa.binary(2), b"ab", b"ac"),
    ("UUID", pa.binary(16), bytes(16), bytes(15) + b"\1"),
    ("GEOMETRY('srid:4326')", pa.binary(), b"\1\1" + bytes(19), b"\1\1" + bytes(18) + b"\1"),
    ("GEOGRAPHY", pa.binary(), b"\1\1" + bytes(19), b"\1\1" + bytes(18) + b"\1"),
    ("VARIANT", VARIANT, (b"\1\0\0", b"\x0c\1", None), (b"\1\0\0", b"\x0c\2", None)),
    ("VARIANT", VARIANT, (b"\1\0\0", None, 2**62), (b"\1\0\0", None, 2**62 + 1)),
]


@case(*STEPS)
def smallest_step(kind: str, stored: pa.DataType, old: object, new: object, make: Make) -> Steps:
    inside = pa.struct({"x": stored})
    columns = {
        "plain": (kind, stored, lambda one: one),
        "inside": (f"STRUCT<x {kind}>", inside, lambda one: {"x": one}),
        "items": (f"ARRAY<STRUCT<x {kind}>>", pa.list_(inside), lambda one: [None, {"x": one}]),
        "pairs": (f"MAP<INT, {kind}>", pa.map_(pa.int32(), stored), lambda one: [(1, one)]),
    }

    def rows(value: object) -> dict[str, pa.Array]:
        """Each row has the value in another column, and the last row in none."""
        return {"id": pa.arange(0, 5)} | {
            name: pa.array([wrap(value if row == name else old) for row in [*columns, ""]], arrow)
            for name, (_, arrow, wrap) in columns.items()
        }

    definition = ", ".join(f"{name} {sql}" for name, (sql, *_) in columns.items())
    table = make(f"(id BIGINT, {definition}, nothing UNKNOWN)")
    table.overwrite(rows(old))
    yield None
    table.overwrite(rows(new))
    updates = {at: [name] for at, name in enumerate(columns)}
    yield Answer((4, 4), (), updates, ["console"] if kind == "VARIANT" else [])


STORED = {kind: stored for kind, stored, *_ in STEPS if kind != "VARIANT"} | {
    "DECIMAL(38, 30)": pa.decimal128(38, 30),
    "UNKNOWN": pa.null(),
}
# A value of each type. The values in one group are equal, and all others differ.
GROUPS = [
    {"BOOLEAN": True},
    dict.fromkeys(["INT", "BIGINT", "FLOAT", "DOUBLE", "DECIMAL(38, 2)", "DECIMAL(38, 30)"], 10),
    dict.fromkeys(["DATE", "TIMESTAMP", "TIMESTAMP_NS"], 0),
    dict.fromkeys(["TIMESTAMPTZ", "TIMESTAMPTZ_NS"], 0),
    {"TIME": 0},
    dict.fromkeys(["STRING", "VARBINARY", "FIXED(2)", "GEOMETRY('srid:4326')", "GEOGRAPHY"], b"ab"),
    {"UUID": bytes(16)},
    {"UNKNOWN": None},
]
VALUES = [(at, one) for at, group in enumerate(GROUPS) for one in group.items()]
PAIRS = [(*old, *new, a == b) for (a, old), (b, new) in product(VALUES, VALUES)]
# Two types with their values, and whether these are equal.
EDGES = [
    ("BIGINT", 2**60, "DOUBLE", 2.0**60, True),
    ("BIGINT", 2**60 + 1, "DOUBLE", 2.0**60, False),
    ("BIGINT", 1152921504606847000, "DOUBLE", 2.0**60, False),
    ("INT", 2**24 + 1, "FLOAT", 2.0**24, False),
    ("INT", 0, "DOUBLE", -0.0, False),
    ("INT", 0, "DOUBLE", math.nan, False),
    ("FLOAT", 0.1, "DOUBLE", 0.1, False),
    ("DOUBLE", -1.5e-7, "DECIMAL(38, 30)", Decimal("-1.5e-7"), True),
    ("DECIMAL(38, 2)", Decimal("0.1"), "DOUBLE", 0.1, True),
    ("DECIMAL(38, 30)", Decimal(f"0.1{1:020}"), "DOUBLE", 0.1, False),
    ("DECIMAL(38, 30)", Decimal("1e-30"), "DECIMAL(38, 2)", 0, False),
    ("TIMESTAMP", 1, "DATE", 0, False),
    ("TIMESTAMP_NS", 1000, "TIMESTAMP", 1, True),
    ("TIMESTAMPTZ_NS", 1001, "TIMESTAMPTZ", 1, False),
    ("INT", 7, "STRING", "7", True),
    ("STRING", "07", "INT", 7, False),
    ("DOUBLE", 7.0, "STRING", "7.0", True),
    ("DOUBLE", 1e-5, "STRING", "1e-05", True),
    ("DOUBLE", -math.inf, "STRING", "-inf", True),
    ("BOOLEAN", True, "STRING", "true", True),
    ("TIMESTAMPTZ", 500_000, "STRING", "1970-01-01 00:00:00.5+00", True),
    ("UUID", bytes(16), "STRING", str(UUID(int=0)), True),
    ("VARBINARY", b"a", "STRING", "0x61", False),
]


@case(("pairs", PAIRS), ("edges", EDGES), ("nested", EDGES))
def other_type(label: str, pairs: list[tuple[Any, ...]], make: Make) -> Steps:
    names = [f"{at} {one[0]} to {one[2]}" for at, one in enumerate(pairs)]

    def build(side: slice) -> HandTable:
        columns, row = [], {"id": [0]}
        for name, pair in zip(names, pairs, strict=True):
            kind, value = pair[side]
            stored = STORED[kind]
            if label == "nested":
                kind, value, stored = f"ARRAY<{kind}>", [value], pa.list_(stored)
            columns.append(f"`{name}` {kind}")
            row[name] = pa.array([value], stored)
        table = make(f"(id BIGINT, {', '.join(columns)})")
        table.overwrite(row)
        return table

    old = build(slice(0, 2))
    yield None
    old.drop()
    build(slice(2, 4))
    yield updated(*(name for name, one in zip(names, pairs, strict=True) if not one[4]), parts=None)


@case()
def other_nesting(make: Make) -> Steps:
    table = make("(id BIGINT, x STRUCT<a BIGINT>)")
    table.overwrite({"id": [0], "x": [{"a": 1}]})
    yield None
    table.drop()
    pairs = pa.array([{"a": 1}], pa.map_(pa.string(), pa.int64()))
    make("(id BIGINT, x MAP<STRING, BIGINT>)").overwrite({"id": [0], "x": pairs})
    yield Answer((1, 1), None, {0: ["x"]}, ["console"])


def maps(*pairs: tuple[str, int | None]) -> pa.Array:
    return pa.array([pairs], pa.map_(pa.string(), pa.int32()))


REWRITTEN = Answer(unseen="rows")
INT96 = {"use_deprecated_int96_timestamps": True}
FINE = [pa.array([NANOS + step], pa.timestamp("ns")) for step in (0, 1)]
LATE = [[datetime(9999, 1, 1, microsecond=step)] for step in (0, 1)]


@case(
    ("MAP<STRING, INT>", maps(("a", 1), ("b", None)), maps(("b", None), ("a", 1)), {}, REWRITTEN),
    ("DOUBLE", [math.nan], [-math.nan], {}, REWRITTEN),
    ("STRING", ["ab" * 99], ["ab" * 98], {"compression": "lz4"}, updated("x")),
    ("TIMESTAMP_NS", *FINE, INT96, updated("x")),
    (
        "ARRAY<TIMESTAMP_NS>",
        *(pa.ListArray.from_arrays([0, 1], it) for it in FINE),
        INT96,
        updated("x"),
    ),
    ("MAP<STRING, INT>", maps(("a", 1)), maps(("A", 1)), {}, updated("x")),
    ("MAP<STRING, INT>", maps(), maps(("a", None)), {}, updated("x")),
    ("ARRAY<BIGINT>", [[1, 2]], [[2, 1]], {}, updated("x")),
    ("ARRAY<ARRAY<BIGINT>>", [[[1], None]], [[[1], []]], {}, updated("x")),
    ("ARRAY<STRUCT<a BIGINT>>", [[{"a": 1}, None]], [[{"a": 1}, {}]], {}, updated("x")),
    ("BIGINT", [1], [2], {"entry": {"file_format": FileFormat.ORC}}, UNKNOWN),
    ("BIGINT", [1], [2], {"entry": {"file_format": FileFormat.AVRO}}, UNKNOWN),
    ("BIGINT", [1], [2], {"entry": {"key_metadata": b"k"}}, UNKNOWN),
    ("TIMESTAMP", *LATE, INT96, updated("x")),
    ("TIMESTAMP", *FINE, INT96, Answer((1, 1), (), {0: ["x"]}, ["python"])),
    ("FLOAT", pa.array([0.1], pa.float32()), [0.1], {}, UNKNOWN),
)
def stored_form(
    kind: str, old: object, new: object, options: dict[str, Any], answer: Answer, make: Make
) -> Steps:
    table = make(f"(id BIGINT, x {kind})")
    table.overwrite({"id": [0], "x": old}, **options)
    yield None
    table.overwrite({"id": [0], "x": new}, **options)
    yield answer


@case(
    ("BIGINT", 1, 2, {}, updated("x")),
    ("BIGINT", 1, 2, {"x": [1]}, UNKNOWN),
    ("DOUBLE", 0.1, math.nextafter(0.1, 1), {}, updated("x")),
    ("DOUBLE", 0.1, math.nextafter(0.1, 1), {"x": [0.1]}, UNKNOWN),
    ("DOUBLE", 0.0, -0.0, {}, updated("x")),
)
def other_partition(
    kind: str, old: float, new: float, stored: dict[str, Any], answer: Answer, make: Make
) -> Steps:
    table = make(f"(id BIGINT, x {kind}) PARTITION BY (x)")
    table.overwrite({"id": [0]} | stored, "hive", [old])
    yield None
    table.overwrite({"id": [0]} | stored, "hive", [new])
    yield answer


@case((1, Answer((0, 1))), (2, UNKNOWN))
def delete_without_bounds(partition: int, answer: Answer, make: Make) -> Steps:
    table = make("(id BIGINT, x BIGINT) PARTITION BY (x)")
    path = table.overwrite({"id": [0, 1]}, partition=[1])
    yield None
    table.delete_first_row(path, [partition])
    yield answer


@case(
    (0.1, {}, Answer((0, 1))),
    (math.nextafter(0.1, 1), {}, REWRITTEN),
    (0.1, {"file_format": FileFormat.AVRO}, UNKNOWN),
)
def equality_delete(partition: float, entry: dict[str, Any], answer: Answer, make: Make) -> Steps:
    table = make("(id BIGINT, x DOUBLE) PARTITION BY (x)")
    table.overwrite({"id": [2**62, 2**62 + 1]}, partition=[0.1])
    yield None
    table.delete_equal(pa.array([2**62]), [partition], **entry)
    yield answer


@case()
def equality_delete_of_a_nanosecond(make: Make) -> Steps:
    table = make("(id TIMESTAMP_NS)")
    table.overwrite({"id": pa.concat_arrays(FINE)}, **INT96)
    yield None
    table.delete_equal(FINE[0])
    yield Answer((0, 1))


@case(("positions", 2), ("vector", 3))
def one_more_deleted_row(_: str, version: int, make: Make) -> Steps:
    table = make("(id BIGINT)", version=version)
    table.state.duckdb.sql(f"INSERT INTO lake.{table.name} FROM range(3)")
    table.state.duckdb.sql(f"DELETE FROM lake.{table.name} WHERE id = 0")
    yield None
    table.state.duckdb.sql(f"DELETE FROM lake.{table.name} WHERE id = 1")
    yield Answer((0, 1))


@case(
    ([(5, 0)], [(5, 0)] * 2, Answer((1, 0))),
    ([(5, 0)] * 3, [(6, 0), (7, 0)], Answer((2, 3), (), {0: ["x"]}, pairs=2)),
    ([(5, 0)] * 2, [(6, 0)] * 3, Answer((3, 2), (), {0: ["x"]}, pairs=2)),
    # Only pairs in the order of the numbers leave `y` as it is.
    ([(10, 1), (9, 0)], [(11, 0), (12, 1)], Answer((2, 2), (), {0: ["x"]}, pairs=2)),
)
def repeated_key(old: list[Any], new: list[Any], answer: Answer, make: Make) -> Steps:
    table = make("(id BIGINT, x BIGINT, y BIGINT)")
    for rows, result in (old, None), (new, answer):
        table.overwrite(pa.Table.from_pylist([{"id": 0, "x": x, "y": y} for x, y in rows]))
        yield result


@case(([0, 1],), ([1],))
def file_written_again(ids: list[int], make: Make) -> Steps:
    table = make("(id BIGINT)")
    table.overwrite({"id": [0]}, "same", bounds={1: bytes(8)}, compression="none")
    yield None
    bounds = {1: ids[0].to_bytes(8, "little")}
    table.overwrite({"id": ids}, "same", bounds=bounds, compression="none")
    yield UNKNOWN


def adopted(make: Make) -> HandTable:
    table = make("(id BIGINT, x BIGINT, s STRUCT<a BIGINT, b BIGINT>)")
    table.overwrite({"id": [0], "x": [1], "s": [{"a": 2, "b": 3, "c": 4}], "unused": [5]})
    return table


def new(kind: object, default: object = None) -> dict[str, object]:
    column = {"id": 9, "name": "new", "type": kind, "required": False}
    return column if default is None else column | {"initial-default": default}


FILLED = updated("new", parts=["new"])
STRUCT = {"type": "struct", "fields": [new("int", 1) | {"id": 10}]}


@case(
    ("name", lambda all: all[1].update(name="X"), Answer(parts=["X"])),
    ("doc", lambda all: all[1].update(doc="."), Answer(parts=["x"])),
    ("default", lambda all: all[1].update({"write-default": 0}), Answer(parts=["x"])),
    ("attribute", lambda all: all[1].update(unit="m"), Answer(parts=["unit of column x"])),
    ("order", list.reverse, Answer(parts=["order of columns"])),
    (
        "order",
        lambda all: all[2]["type"]["fields"].reverse(),
        Answer(parts=["order of fields in s"]),
    ),
    ("dropped", lambda all: all.pop(1), Answer(parts=["x"])),
    ("again", lambda all: all[1].update(id=9), updated("x", parts=["x", "x"])),
    (
        "again",
        lambda all: all[2]["type"]["fields"][0].update(id=9),
        updated("s", parts=["s.a"] * 2),
    ),
    ("added", lambda all: all.append(new("int")), Answer(parts=["new"])),
    ("added", lambda all: all.append(new("int", 0)), FILLED),
    ("added", lambda all: all.append(new(STRUCT, {})), FILLED),
)
def other_field(_: str, edit: Callable[[Any], object], answer: Answer, make: Make) -> Steps:
    table = adopted(make)
    yield None
    table.edit_fields(edit)
    yield answer


@case(
    ("id", lambda all: all[0].update(required=False), {}),
    ("id", lambda all: all[0].update(type="long"), {}),
    ("d", lambda all: all[1].update(type="decimal(10, 2)"), {}),
    ("l.element", lambda all: all[2]["type"].update(element="long"), {}),
    ("m.value.a", lambda all: all[3]["type"]["value"]["fields"][0].update(doc="."), {}),
    ("order of fields in m.value", lambda all: all[3]["type"]["value"]["fields"].reverse(), {}),
    ("primary key", lambda all: None, {"identifier-field-ids": [1]}),
)
def other_schema(name: str, edit: Callable[[Any], object], members: Any, make: Make) -> Steps:
    table = make(
        "(id INT NOT NULL, d DECIMAL(9, 2), l ARRAY<INT>, m MAP<INT, STRUCT<a INT, b INT>>)"
    )
    yield None
    table.edit_fields(edit, **members)
    yield Answer(parts=[name])


@case((False,), (True,))
def kept_properties(is_replaced: bool, make: Make) -> Steps:
    table = make("(id BIGINT)")
    kept = {"rule.rows": "id > 0", "maintenance": "off"}
    kept["write.metadata.delete-after-commit.enabled"] = "true"
    table.update({"action": "set-properties", "updates": kept | {"owner": "a"}})
    yield None
    table.update({"action": "remove-properties", "removals": ["owner"]})
    if is_replaced:
        table.drop()
        make("(id BIGINT)")
    yield Answer(parts=["owner"])


@case((0.10000000149011612, ["x"]), (0.10000001, ["x", "new"]))
def default_of_a_float(later: float, parts: list[str], make: Make) -> Steps:
    table = adopted(make)
    table.edit_fields(lambda all: all.append(new("float", 0.1) | {"write-default": 0.1}))
    yield None
    defaults = {"initial-default": 0.10000000149011612, "write-default": later}
    table.edit_fields(lambda all: (all[1].update(doc="."), all[-1].update(defaults)))
    yield Answer(parts=parts)


@case((1,), (2,))
def other_format(version: int, make: Make) -> Steps:
    table = make("(id BIGINT)", version=version)
    yield None
    table.update({"action": "upgrade-format-version", "format-version": version + 1})
    yield Answer(parts=["format version"])


@case(("long", 2**62, 2**62 + 1), ("double", 0.0, -0.0))
def other_initial_default(kind: str, old: float, later: float, make: Make) -> Steps:
    table = adopted(make)
    table.edit_fields(lambda all: all.append(new(kind, old)))
    yield None
    # A commit that replaces the table may change the default. The old snapshot then comes back.
    replacing = {"action": "remove-snapshot-ref", "ref-name": "main"}
    table.edit_fields(lambda all: all[-1].update(new(kind, later)), replacing)
    table.update(ref("main", "branch", 1))
    yield FILLED


@case(
    (lambda all: all[1].update(names=["x", "y"]), Answer(parts=[MAPPING])),
    (lambda all: all[1].update(names=["unused"]), updated("x", parts=[MAPPING])),
    (lambda all: all[2]["fields"][0].update(names=["c"]), updated("s", parts=[MAPPING])),
    (lambda all: all.append(all[2]["fields"].pop()), UNKNOWN),
)
def other_mapping(edit: Callable[[Any], object], answer: Answer, make: Make) -> Steps:
    table = adopted(make)
    yield None
    edit(mapping := mapping_of(table.metadata()["schemas"][0]))
    table.map(mapping)
    yield answer


@case()
def empty_new_column_needs_no_file(make: Make) -> Steps:
    table = make("(id BIGINT)")
    Path(table.overwrite({"id": [0]}).removeprefix("file://")).unlink()
    yield None
    table.edit_fields(lambda all: all.append(new("long")))
    yield Answer(parts=["new"])


@case()
def new_column_that_was_mapped_before(make: Make) -> Steps:
    table = adopted(make)
    table.map([*mapping_of(table.metadata()["schemas"][0]), {"field-id": 9, "names": ["unused"]}])
    yield None
    table.edit_fields(lambda all: all.append(new("long")))
    yield FILLED


def partitioned(name: str, transform: str, id: int) -> list[object]:
    source = {"source-id": 1, "field-id": id, "name": name, "transform": transform}
    spec = {"action": "add-spec", "spec": {"spec-id": 1, "fields": [source]}}
    return [spec, {"action": "set-default-spec", "spec-id": -1}]


def ordered(nulls: str) -> list[object]:
    source = {"source-id": 1, "transform": "identity", "direction": "asc", "null-order": nulls}
    order = {"action": "add-sort-order", "sort-order": {"order-id": 1, "fields": [source]}}
    return [order, {"action": "set-default-sort-order", "sort-order-id": -1}]


TAG = ref("audit", "tag", 1)
KEY = {"key-id": "k", "encrypted-key-metadata": "AA=="}


@case(
    ("owner", [], [{"action": "set-properties", "updates": {"owner": ""}}]),
    ("tag audit", [TAG], [{"action": "remove-snapshot-ref", "ref-name": "audit"}]),
    ("tag audit", [TAG | {"max-ref-age-ms": 2**62}], [TAG | {"max-ref-age-ms": 2**62 + 1}]),
    ("branch main", [], [ref("main", "branch", 1) | {"min-snapshots-to-keep": 2}]),
    ("partitioning", partitioned("p", "bucket[2]", 1000), partitioned("q", "bucket[3]", 1001)),
    ("partition field 1000", *(partitioned(name, "bucket[2]", 1000) for name in "pq")),
    ("rule.no-drop", [], [{"action": "set-properties", "updates": {"rule.no-drop": "on"}}]),
    ("encryption-keys", [], [{"action": "add-encryption-key", "encryption-key": KEY}]),
    ("sort order", ordered("nulls-first"), ordered("nulls-last")),
)
def other_member(name: str, first: list[object], then: list[object], make: Make) -> Steps:
    table = adopted(make)
    table.update(*first)
    yield None
    table.update(*then)
    yield Answer(parts=[name])


@case(
    ("nothing", []),
    (
        "property",
        [
            {"action": "set-properties", "updates": {"a": "b"}},
            {"action": "remove-properties", "removals": ["a"]},
        ],
    ),
    ("tag", [TAG, {"action": "remove-snapshot-ref", "ref-name": "audit"}]),
    ("spec", partitioned("p", "bucket[2]", 1000)[:1]),
    ("order", ordered("nulls-first")[:1]),
)
def no_lasting_change(_: str, updates: list[object], make: Make) -> Steps:
    table = adopted(make)
    yield None
    for update in updates:
        table.update(update)
    yield Answer()


@case(
    ("partition-statistics", {}),
    ("statistics", {"file-footer-size-in-bytes": 1, "blob-metadata": []}),
)
def other_statistics(name: str, members: dict[str, object], make: Make) -> Steps:
    table = adopted(make)
    for result in None, Answer(parts=[name]):
        path = f"{table.metadata()['location']}/statistics"
        file = {"snapshot-id": 1, "statistics-path": path, "file-size-in-bytes": 9} | members
        table.update({"action": f"set-{name}", name: file})
        yield result


@case(
    ("query (trino)", lambda view: view["representations"][1].update(sql="SELECT * FROM u ")),
    ("default-namespace", lambda view: view["default-namespace"].append("b")),
    ("default-catalog", lambda view: view.update({"default-catalog": "other"})),
    ("comment", lambda view: view["properties"].update(comment="")),
    ("c1", lambda view: view["fields"][0].update(type="long")),
    ("unit of column c1", lambda view: view["fields"][0].update(unit="m")),
    ("order of columns", lambda view: view["fields"].reverse()),
)
def other_view(name: str, edit: Callable[[Any], object], make: Make) -> Steps:
    view = make("SELECT * FROM u", HandView)
    yield None
    view.edit(edit)
    yield Answer((None, None), [name])


@case()
def other_view_order(make: Make) -> Steps:
    """The catalog records another order of the queries only together with a further change."""
    view = make("SELECT * FROM u", HandView)
    yield None
    view.edit(lambda it: (it["representations"].reverse(), it["default-namespace"].append("b")))
    yield Answer((None, None), ["order of queries", "default-namespace"])

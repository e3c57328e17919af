//! The byte formats of those parts of the syntax tree that the catalog module logs and stores.
//!
//! The parts are encoded field by field instead of being printed as SQL. So the log and the state
//! stay readable when the parser changes, and reading them needs no parser.
//!
//! The tags and the order of the fields are part of the stored format. A new variant gets the next
//! free tag, and all older bytes stay readable. A new field changes the format of every record and
//! command that contains its struct. Rows that exist then need a decoder of the old format, as
//! [`quorate_wire::versioned!`] generates it.
//!
//! The parser limits the nesting of types and partition expressions to 64 levels. This bounds the
//! recursion of the decoders for all bytes that came from the parser.

mod partition_change;

use quorate_wire::codec;

use crate::{
    AggregateType, AlterAction, ColumnDef, ColumnPosition, CreateTable, CreateView, DataType,
    DatabaseName, DefaultValue, Distribution, DistributionMethod, Every, FieldPath, IcebergType,
    IndexDef, KeyKind, Literal, MaterializedAction, MaterializedLayout, NestedType, ObjectName,
    Partition, PartitionBy, PartitionItem, PartitionMethod, PartitionTerm, PartitionValue,
    PartitionValues, Property, Refresh, Rollup, StructField, TableKey, TimeUnit, ViewColumn,
};

codec!(enum Literal { 0 = String(text), 1 = Number(text), 2 = Boolean(value), 3 = Null });
codec!(struct Property { key, value });
codec!(struct ObjectName { catalog, database, name });
codec!(struct DatabaseName { catalog, name });

codec!(enum DataType {
    0 = Boolean, 1 = TinyInt, 2 = SmallInt, 3 = Int, 4 = BigInt, 5 = LargeInt, 6 = Float,
    7 = Double, 8 = Decimal { precision, scale }, 9 = Date, 10 = Datetime, 11 = Char(length),
    12 = Varchar(length), 13 = Varbinary(length), 14 = Json, 15 = Hll, 16 = Bitmap,
    17 = Percentile, 18 = Array(item), 19 = Map(key, value), 20 = Struct(fields),
    21 = Iceberg(own), 22 = Nested(nested),
});
codec!(enum IcebergType {
    0 = String, 1 = Time, 2 = Timestamptz, 3 = TimestampNs, 4 = TimestamptzNs, 5 = Uuid,
    6 = Fixed(length), 7 = Variant, 8 = Unknown, 9 = Geometry(system), 10 = Geography(system),
});
codec!(struct NestedType { data_type, required, default, comment });
codec!(struct StructField { name, data_type });

codec!(enum AggregateType {
    0 = Sum, 1 = Max, 2 = Min, 3 = Replace, 4 = ReplaceIfNotNull, 5 = HllUnion,
    6 = BitmapUnion, 7 = PercentileUnion,
});
codec!(enum DefaultValue {
    0 = Literal(value), 1 = CurrentTimestamp(digits), 2 = Expression(text),
    3 = WithInitial(value, initial),
});
codec!(struct ColumnDef {
    name,
    data_type,
    charset,
    key,
    aggregate,
    nullable,
    auto_increment,
    default,
    generated,
    comment,
});
codec!(struct IndexDef { name, columns, using, properties, comment });

codec!(enum KeyKind { 0 = Primary, 1 = Duplicate, 2 = Unique, 3 = Aggregate });
codec!(struct TableKey { kind, columns });
codec!(enum DistributionMethod { 0 = Hash(columns), 1 = Random });
codec!(struct Distribution { method, buckets });
codec!(struct Rollup { name, columns, duplicate_key, from, properties });

codec!(enum TimeUnit {
    0 = Year, 1 = Quarter, 2 = Month, 3 = Week, 4 = Day, 5 = Hour, 6 = Minute, 7 = Second,
});
codec!(struct Every { amount, unit });
codec!(enum PartitionTerm {
    0 = Column(name), 1 = Literal(value), 2 = Interval(every), 3 = Call { function, arguments },
});
codec!(enum PartitionMethod { 0 = Range, 1 = List, 2 = Expression });
codec!(struct PartitionBy { method, keys, partitions });
codec!(enum PartitionItem { 0 = One(partition), 1 = Batch { start, end, every } });
codec!(struct Partition { name, if_not_exists, values, properties });
codec!(enum PartitionValues { 0 = LessThan(bound), 1 = Range { lower, upper }, 2 = In(rows) });
codec!(enum PartitionValue { 0 = Literal(value), 1 = MaxValue });

codec!(struct CreateTable {
    name,
    external,
    if_not_exists,
    columns,
    indexes,
    engine,
    charset,
    collation,
    key,
    comment,
    partition,
    distribution,
    order_by,
    rollups,
    properties,
});
codec!(struct ViewColumn { name, comment });
codec!(struct CreateView { name, or_replace, if_not_exists, columns, comment, query });
codec!(struct Refresh { deferred, automatic, start, every });
codec!(struct MaterializedLayout {
    indexes, partition, distribution, order_by, refresh, properties,
});
codec!(enum MaterializedAction {
    0 = Rename(name), 1 = SwapWith(name), 2 = SetActive(active), 3 = SetRefresh(refresh),
    4 = SetProperties(properties),
});

codec!(enum ColumnPosition { 0 = First, 1 = After(column) });
codec!(struct FieldPath { column, parents, name });
codec!(enum AlterAction {
    0 = AddColumn { column, position },
    1 = AddColumns(columns),
    2 = DropColumn(name),
    3 = ModifyColumn { column, position },
    4 = ModifyColumnComment { name, comment },
    32 = AddField { field, data_type, position },
    33 = DropField(field),
    5 = RenameColumn { from, to },
    6 = OrderBy(columns),
    7 = Rename(name),
    8 = SwapWith(name),
    9 = SetProperties(properties),
    10 = SetComment(comment),
    11 = SetDistribution(distribution),
    12 = AddPartition { temporary, partition, distribution, properties },
    13 = DropPartition { temporary, if_exists, name, force },
    14 = RenamePartition { from, to },
    24 = Partitions(change),
    15 = AddIndex(index),
    16 = DropIndex(name),
    17 = AddRollup(rollup),
    34 = RenameRollup { from, to },
    18 = DropRollup(name),
});

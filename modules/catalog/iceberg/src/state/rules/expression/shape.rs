//! The types of the JSON of a change. An expression can name only these members.
//!
//! The type checker uses them when a rule is bound, and so finds a misspelt member at once. They
//! must match what `rules/json.rs` writes. A `Word` is a text with a fixed set of values.

use crate::format::cel::ObjectMembers;
use crate::format::cel::Shape::{self, Any, Bool, Int, List, Map, Object, Text, Word};
use crate::format::metadata::ALL_UPDATES;

/// The variables of an expression.
pub const CHANGE: ObjectMembers = &[
    ("operation", OPERATION),
    ("kind", Word(&["table", "view"])),
    ("before", SIDE),
    ("after", SIDE),
    ("changed", List(&PART)),
    ("user", Text),
    ("roles", List(&Text)),
    ("time", Text),
    ("catalog", Text),
    ("database", List(&Text)),
    ("name", Text),
    ("updates", List(&Word(&ALL_UPDATES))),
    ("refs", List(&REFERENCE)),
    ("lost-rows", Int),
    ("new-rows", NEW_ROWS),
    ("totals", Object(&[("before", TOTALS), ("after", TOTALS)])),
    ("dropped-columns", List(&Text)),
    ("renamed-columns", List(&Object(&[("from", Text), ("to", Text)]))),
    ("rollback", Bool),
    ("snapshots", List(&SNAPSHOT)),
    ("removed-snapshots", Int),
    ("omitted-snapshots", Int),
    ("partial", Bool),
    ("version", Int),
    ("via", Text),
    ("merge", Bool),
];

const OPERATION: Shape = Word(&[
    "create", "commit", "register", "rename", "drop", "erase", "recover", "restore", "check",
]);
const PART: Shape = Word(&[
    "database",
    "name",
    "location",
    "format-version",
    "properties",
    "schema",
    "partition",
    "order",
]);
/// A table or view before or after the change.
const SIDE: Shape = Object(&[
    ("properties", Map(&Text)),
    ("fields", List(&FIELD)),
    ("partition", List(&Object(&[("name", Text), ("source", Text), ("transform", Text)]))),
    ("order", List(&SORT_FIELD)),
    ("database", List(&Text)),
    ("name", Text),
    ("format-version", Int),
    ("location", Text),
    ("schema", Any),
    ("columns", List(&COLUMN)),
    ("omitted-properties", Int),
    ("omitted-columns", Int),
]);
const COLUMN: Shape = Object(&[("name", Text), ("type", Text), ("required", Bool), ("doc", Text)]);
const FIELD: Shape = Object(&[
    ("id", Int),
    ("path", Text),
    ("name", Text),
    ("type", Text),
    ("required", Bool),
    ("doc", Text),
]);
const SORT_FIELD: Shape = Object(&[
    ("source", Text),
    ("transform", Text),
    ("direction", Word(&["asc", "desc"])),
    ("null-order", Word(&["nulls-first", "nulls-last"])),
]);
const TOTALS: Shape = Object(&[
    ("rows", Int),
    ("files", Int),
    ("bytes", Int),
    ("position-deletes", Int),
    ("equality-deletes", Int),
]);
const NEW_ROWS: Shape = Object(&[
    ("files", Int),
    ("records", Int),
    ("complete", Bool),
    ("columns", Map(&Object(&[("nulls", Int), ("nans", Int), ("min", Any), ("max", Any)]))),
]);
const REFERENCE: Shape = Object(&[
    ("name", Text),
    ("type", Word(&["branch", "tag"])),
    ("action", Word(&["create", "advance", "move", "alter", "drop"])),
    ("from", Text),
    ("to", Text),
    ("rows-before", Int),
    ("rows-after", Int),
]);
const SNAPSHOT: Shape = Object(&[
    ("id", Text),
    ("parent", Text),
    ("operation", Word(&["append", "replace", "overwrite", "delete"])),
    ("summary", Map(&Text)),
]);

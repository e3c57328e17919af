//! The holds that the catalog gives to a clean, and their form in the rows of
//! `quorate.warehouse_holds`. The catalog and `quorate-lake` share this type.
//!
//! This crate is internal: any release may change its items. It uses no other crate of Quorate.

use anyhow::{Context, bail};

/// A reason for which files of a warehouse, table or view stay. Times are in milliseconds since
/// 1970, and places are URLs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Hold {
    /// Dead files of the table may go in this folder.
    Folder { url: String },
    /// This document stays with all its files.
    Document { url: String },
    /// The files of the removed snapshots in this document stay until they are old enough.
    Retired { document: String, used_ms: i64 },
    /// A streaming writer may still commit the files from a time on. Time alone does not end the
    /// hold of the last writer.
    Writer { location: String, name: String, pending_ms: i64, is_last: bool },
    /// A streaming writer that has not written since this time counts as ended.
    Pause { location: String, since_ms: i64 },
    /// The earlier owner of the warehouse may have made commits up to a time.
    TakeOver { warehouse: String, time_ms: i64 },
    /// The last document of a table that this cluster and the earlier owner share, and the document
    /// with which this cluster has continued.
    TakeOverBase { base: String, uuid: String, first: Option<String>, time_ms: i64 },
    /// A client has registered this document after the last [`TakeOverBase`](Self::TakeOverBase).
    Registered { document: String },
    /// The files of an incarnation of a branch stay. `root` is the folder of all branches.
    Incarnation { root: String, name: String, earlier_ms: i64 },
    /// The files of an incarnation have become garbage.
    EndedIncarnation { root: String, name: String, time_ms: i64 },
    /// The files that branches have of an erased or purged table have become garbage.
    Erasure { folder: String, number: u64, is_dropped: bool, time_ms: i64 },
    /// The list lacks the incarnations from a number on. Their files stay.
    LaterIncarnations { root: String, number: u64, earlier_ms: i64 },
}

/// The columns `Kind`, `Location`, `Detail` and `TimeMs` of a hold. Their values are released.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Columns {
    pub kind: String,
    pub location: String,
    pub detail: String,
    pub time_ms: i64,
}

impl Hold {
    /// Returns the columns that show the hold.
    pub fn encode(self) -> Columns {
        let none = String::new();
        let (kind, location, detail, time_ms) = match self {
            Self::Folder { url } => ("FOLDER", url, none, 0),
            Self::Document { url } => ("DOCUMENT", url, none, 0),
            Self::Retired { document, used_ms } => ("RETIRED", document, none, used_ms),
            Self::Writer { location, name, pending_ms, is_last } => {
                (if is_last { "LAST-WRITER" } else { "WRITER" }, location, name, pending_ms)
            }
            Self::Pause { location, since_ms } => ("PAUSE", location, none, since_ms),
            Self::TakeOver { warehouse, time_ms } => ("TAKE-OVER", warehouse, none, time_ms),
            Self::TakeOverBase { base, uuid, first, time_ms } => {
                ("FORK", base, format!("{uuid} {}", first.unwrap_or_default()), time_ms)
            }
            Self::Registered { document } => ("REGISTERED", document, none, 0),
            Self::Incarnation { root, name, earlier_ms } => ("BRANCH", root, name, earlier_ms),
            Self::EndedIncarnation { root, name, time_ms } => ("BRANCH-END", root, name, time_ms),
            Self::Erasure { folder, number, is_dropped, time_ms } => {
                let kind = if is_dropped { "BRANCH-PURGE" } else { "BRANCH-ERASURE" };
                (kind, folder, number.to_string(), time_ms)
            }
            Self::LaterIncarnations { root, number, earlier_ms } => {
                ("BRANCH-CUT", root, number.to_string(), earlier_ms)
            }
        };
        Columns { kind: kind.to_owned(), location, detail, time_ms }
    }

    /// Returns the hold that columns show.
    ///
    /// # Errors
    /// Fails for an unknown kind or a wrong number. A clean must then delete nothing.
    pub fn decode(Columns { kind, location, detail, time_ms }: Columns) -> anyhow::Result<Self> {
        let number = || detail.parse().context("the number of a branch");
        Ok(match kind.as_str() {
            "FOLDER" => Self::Folder { url: location },
            "DOCUMENT" => Self::Document { url: location },
            "RETIRED" => Self::Retired { document: location, used_ms: time_ms },
            "WRITER" | "LAST-WRITER" => {
                let is_last = kind == "LAST-WRITER";
                Self::Writer { location, name: detail, pending_ms: time_ms, is_last }
            }
            "PAUSE" => Self::Pause { location, since_ms: time_ms },
            "TAKE-OVER" => Self::TakeOver { warehouse: location, time_ms },
            "FORK" => {
                let (uuid, first) = detail.split_once(' ').unwrap_or((&detail, ""));
                let first = (!first.is_empty()).then(|| first.to_owned());
                Self::TakeOverBase { base: location, uuid: uuid.to_owned(), first, time_ms }
            }
            "REGISTERED" => Self::Registered { document: location },
            "BRANCH" => Self::Incarnation { root: location, name: detail, earlier_ms: time_ms },
            "BRANCH-END" => Self::EndedIncarnation { root: location, name: detail, time_ms },
            "BRANCH-ERASURE" | "BRANCH-PURGE" => {
                let is_dropped = kind == "BRANCH-PURGE";
                Self::Erasure { folder: location, number: number()?, is_dropped, time_ms }
            }
            "BRANCH-CUT" => {
                Self::LaterIncarnations { root: location, number: number()?, earlier_ms: time_ms }
            }
            _ => bail!("the catalog has the unknown pin '{kind}'; use a newer program"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn columns(kind: &str, detail: &str, time_ms: i64) -> Columns {
        Columns { kind: kind.into(), location: "s3://b/a b".into(), detail: detail.into(), time_ms }
    }

    #[test]
    fn each_released_row_is_a_hold_with_the_same_columns() {
        let plain = ["FOLDER", "DOCUMENT", "REGISTERED"].map(|kind| columns(kind, "", 0));
        let timed = ["RETIRED", "PAUSE", "TAKE-OVER"].map(|kind| columns(kind, "", 5));
        let detailed =
            "WRITER LAST-WRITER BRANCH BRANCH-END BRANCH-ERASURE BRANCH-PURGE BRANCH-CUT";
        let detailed = detailed.split(' ').map(|kind| columns(kind, "7", 5));
        let bases = ["uuid ", "uuid s3://b/a b/1.json"].map(|detail| columns("FORK", detail, 5));
        for row in plain.into_iter().chain(timed).chain(detailed).chain(bases) {
            assert_eq!(Hold::decode(row.clone()).ok().map(Hold::encode), Some(row));
        }
    }

    #[test]
    fn an_unknown_kind_or_a_wrong_number_is_no_hold() {
        for row in [columns("BRANCH-NEW", "7", 5), columns("BRANCH-CUT", "seven", 5)] {
            assert!(Hold::decode(row.clone()).is_err(), "{row:?}");
        }
    }
}

//! Prints the actions of `ALTER TABLE` that change several partitions.

use std::fmt::{self, Display, Formatter};

use crate::ast::{PartitionChange, PartitionChoice, RelativeTime};
use crate::display::{if_exists, joined, list, names, word};
use crate::quote::quote_string;

impl Display for PartitionChange {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            PartitionChange::Replace { replaced, temporary, properties } => {
                let (old, new) = (names(replaced), names(temporary));
                let properties = list(" PROPERTIES ", properties);
                write!(f, "REPLACE PARTITION ({old}) WITH TEMPORARY PARTITION ({new}){properties}")
            }
            PartitionChange::Modify { names: own, properties } => {
                let (all, properties) = (word(own.is_empty(), "*"), joined(properties));
                write!(f, "MODIFY PARTITION ({all}{}) SET ({properties})", names(own))
            }
            PartitionChange::Distribute { names: own, distribution } => {
                write!(f, "PARTITIONS ({}) {distribution}", names(own))
            }
            PartitionChange::Drop { temporary, if_exists: exists, choice, force } => {
                let (temporary, exists) = (word(*temporary, "TEMPORARY "), if_exists(*exists));
                write!(f, "DROP {temporary}PARTITIONS {exists}{choice}{}", word(*force, " FORCE"))
            }
            PartitionChange::DropTemporary => f.write_str("DROP ALL TEMPORARY PARTITIONS"),
            PartitionChange::Merge { key, between: None } => write!(f, "PARTITION BY {key}"),
            PartitionChange::Merge { key, between: Some((first, last)) } => {
                let (first, last) = (quote_string(first), quote_string(last));
                write!(f, "PARTITION BY {key} BETWEEN {first} AND {last}")
            }
        }
    }
}

impl Display for PartitionChoice {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            PartitionChoice::Named(own) => write!(f, "({})", names(own)),
            PartitionChoice::Batch { start, end, every } => {
                write!(f, "START ({start}) END ({end}) EVERY ({every})")
            }
            PartitionChoice::Where(filter) => write!(f, "WHERE {filter}"),
        }
    }
}

impl Display for RelativeTime {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(if self.today { "current_date()" } else { "now()" })?;
        let sign = |back: bool| if back { '-' } else { '+' };
        self.shifts.iter().try_for_each(|(back, every)| write!(f, " {} {every}", sign(*back)))
    }
}

//! Prints `ALTER TABLE`.

use std::fmt::{self, Display, Formatter};

use crate::ast::{AlterAction, AlterTable, ColumnPosition, FieldPath, PartitionItem};
use crate::display::{clause, if_exists, joined, list, names, word};
use crate::quote::{quote_double, quote_ident};

impl Display for AlterTable {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.actions.is_empty() {
            true => write!(f, "ALTER TABLE {} ENABLE KEYS", self.name),
            false => write!(f, "ALTER TABLE {} {}", self.name, joined(&self.actions)),
        }
    }
}

impl Display for AlterAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            AlterAction::AddColumn { column, position } => {
                write!(f, "ADD COLUMN {column}{}", clause(" ", position.as_ref()))
            }
            AlterAction::AddColumns(columns) => write!(f, "ADD COLUMN ({})", joined(columns)),
            AlterAction::DropColumn(name) => write!(f, "DROP COLUMN {}", quote_ident(name)),
            AlterAction::ModifyColumn { column, position } => {
                write!(f, "MODIFY COLUMN {column}{}", clause(" ", position.as_ref()))
            }
            AlterAction::ModifyColumnComment { name, comment } => {
                let comment = quote_double(comment);
                write!(f, "MODIFY COLUMN {} COMMENT {comment}", quote_ident(name))
            }
            AlterAction::AddField { field, data_type, position } => {
                let (column, position) =
                    (quote_ident(&field.column), clause(" ", position.as_ref()));
                write!(f, "MODIFY COLUMN {column} ADD FIELD {field} {data_type}{position}")
            }
            AlterAction::DropField(field) => {
                write!(f, "MODIFY COLUMN {} DROP FIELD {field}", quote_ident(&field.column))
            }
            AlterAction::RenameColumn { from, to } => {
                write!(f, "RENAME COLUMN {} TO {}", quote_ident(from), quote_ident(to))
            }
            AlterAction::OrderBy(columns) => write!(f, "ORDER BY ({})", names(columns)),
            AlterAction::Rename(name) => write!(f, "RENAME {}", quote_ident(name)),
            AlterAction::SwapWith(name) => write!(f, "SWAP WITH {}", quote_ident(name)),
            AlterAction::SetProperties(properties) => write!(f, "SET ({})", joined(properties)),
            AlterAction::SetComment(comment) => write!(f, "COMMENT = {}", quote_double(comment)),
            AlterAction::SetDistribution(distribution) => distribution.fmt(f),
            AlterAction::RenamePartition { from, to } => {
                write!(f, "RENAME PARTITION {} {}", quote_ident(from), quote_ident(to))
            }
            AlterAction::Partitions(change) => change.fmt(f),
            AlterAction::AddIndex(index) => write!(f, "ADD INDEX {index}"),
            AlterAction::DropIndex(name) => write!(f, "DROP INDEX {}", quote_ident(name)),
            AlterAction::AddRollup(rollup) => write!(f, "ADD ROLLUP {rollup}"),
            AlterAction::RenameRollup { from, to } => {
                write!(f, "RENAME ROLLUP {} {}", quote_ident(from), quote_ident(to))
            }
            AlterAction::DropRollup(name) => write!(f, "DROP ROLLUP {}", quote_ident(name)),
            AlterAction::AddPartition { temporary, partition, distribution, properties } => {
                let temporary = word(*temporary, "TEMPORARY ");
                let partition = match partition {
                    PartitionItem::One(partition) => partition.to_string(),
                    batch => format!("PARTITIONS {batch}"),
                };
                let distribution = clause(" ", distribution.as_ref());
                write!(f, "ADD {temporary}{partition}{distribution}{}", list(" ", properties))
            }
            AlterAction::DropPartition { temporary, if_exists: exists, name, force } => {
                let (temporary, exists) = (word(*temporary, "TEMPORARY "), if_exists(*exists));
                let (name, force) = (quote_ident(name), word(*force, " FORCE"));
                write!(f, "DROP {temporary}PARTITION {exists}{name}{force}")
            }
        }
    }
}

/// Prints the path without its column.
impl Display for FieldPath {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for parent in &self.parents {
            write!(f, "{}.", parent.as_deref().map_or_else(|| "[*]".to_owned(), quote_ident))?;
        }
        f.write_str(&quote_ident(&self.name))
    }
}

impl Display for ColumnPosition {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            ColumnPosition::First => f.write_str("FIRST"),
            ColumnPosition::After(column) => write!(f, "AFTER {}", quote_ident(column)),
        }
    }
}

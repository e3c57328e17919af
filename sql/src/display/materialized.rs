//! Prints statements about materialized views. SQLAlchemy's dialect finds the clauses of `SHOW
//! CREATE MATERIALIZED VIEW` by their first words, and the properties by their lines.

use std::fmt::{self, Display, Formatter};

use crate::ast::{MaterializedAction, MaterializedStatement, PartitionTerm, Refresh};
use crate::display::{
    clause, comment, if_exists, if_not_exists, joined, list, quoted, word, write_properties,
};
use crate::quote::{quote_double, quote_ident};

impl Display for MaterializedStatement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (view, layout) = match self {
            Self::Create { view, layout } => (view, layout),
            Self::Alter { name, action } => {
                return write!(f, "ALTER MATERIALIZED VIEW {name} {action}");
            }
            Self::Drop { name, if_exists: set } => {
                return write!(f, "DROP MATERIALIZED VIEW {}{name}", if_exists(*set));
            }
            Self::ShowCreate(name) => return write!(f, "SHOW CREATE MATERIALIZED VIEW {name}"),
        };
        write!(f, "CREATE MATERIALIZED VIEW {}{}", if_not_exists(view.if_not_exists), view.name)?;
        let indexes = layout.indexes.iter().map(|index| format!("INDEX {index}"));
        let items: Vec<_> = view.columns.iter().map(ToString::to_string).chain(indexes).collect();
        let key = |key: &PartitionTerm| match key {
            PartitionTerm::Column(name) => quote_ident(name),
            term => term.to_string(),
        };
        let keys: Vec<_> = layout.partition.iter().map(key).collect();
        write!(f, "{}{}", list(" ", &items), comment("\n", &view.comment))?;
        f.write_str(&list("\nPARTITION BY ", &keys))?;
        f.write_str(&clause("\n", layout.distribution.as_ref()))?;
        f.write_str(&list("\nORDER BY ", &quoted(&layout.order_by)))?;
        f.write_str(&clause("\n", layout.refresh.as_ref()))?;
        write_properties(f, &layout.properties)?;
        write!(f, "\nAS {}", view.query)
    }
}

impl Display for Refresh {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let kind = if self.automatic { "ASYNC" } else { "MANUAL" };
        write!(f, "REFRESH {}{kind}", word(self.deferred, "DEFERRED "))?;
        f.write_str(&list(" START", self.start.as_deref().map(quote_double).as_slice()))?;
        f.write_str(&list(" EVERY", self.every.as_slice()))
    }
}

impl Display for MaterializedAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rename(name) => write!(f, "RENAME {}", quote_ident(name)),
            Self::SwapWith(name) => write!(f, "SWAP WITH {}", quote_ident(name)),
            Self::SetActive(active) => f.write_str(if *active { "ACTIVE" } else { "INACTIVE" }),
            Self::SetRefresh(refresh) => refresh.fmt(f),
            Self::SetProperties(properties) => write!(f, "SET ({})", joined(properties)),
        }
    }
}

//! Prints the statements about tags, erasure and restores.

use std::fmt::{self, Display, Formatter};

use crate::ast::{MomentStatement, RestoreStatement, RestoreTarget};
use crate::display::{self, clause, word};
use crate::quote::{quote_ident, quote_string};

impl Display for MomentStatement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::CreateTag { name, if_not_exists, catalog, as_of } => {
                let (name, catalog) = (quote_ident(name), quote_ident(catalog));
                let if_not_exists = display::if_not_exists(*if_not_exists);
                let as_of = clause(" AS OF ", as_of.as_deref().map(quote_string));
                write!(f, "CREATE TAG {if_not_exists}{name} ON CATALOG {catalog}{as_of}")
            }
            Self::DropTag { name, if_exists, catalog } => {
                let (name, catalog) = (quote_ident(name), quote_ident(catalog));
                write!(f, "DROP TAG {}{name} ON CATALOG {catalog}", display::if_exists(*if_exists))
            }
            Self::ShowTags { catalog } => {
                write!(f, "SHOW TAGS{}", clause(" FROM ", catalog.as_deref().map(quote_ident)))
            }
            Self::EraseTable(name) => write!(f, "ERASE TABLE {name} FROM HISTORY"),
        }
    }
}

impl Display for RestoreStatement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Begin { target, moment, explain } => {
                let explain = word(*explain, "EXPLAIN ");
                write!(f, "{explain}RESTORE {target} TO {}", quote_string(moment))
            }
            Self::Resume(number) => write!(f, "RESUME RESTORE {number}"),
        }
    }
}

impl Display for RestoreTarget {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Table(name) => write!(f, "TABLE {name}"),
            Self::Database(name) => write!(f, "DATABASE {name}"),
            Self::Catalog(name) => write!(f, "CATALOG {}", quote_ident(name)),
        }
    }
}

//! Prints the statements about commit rules.

use std::fmt::{self, Display, Formatter};

use crate::ast::{RuleStatement, RuleTarget, RuleUse};
use crate::display::{self, clause, list, word};
use crate::quote::{quote_ident, quote_string};

impl Display for RuleStatement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Create { name, if_not_exists, using, warns } => {
                let (name, warn) = (quote_ident(name), word(*warns, " WARN"));
                let if_not_exists = display::if_not_exists(*if_not_exists);
                write!(f, "CREATE COMMIT RULE {if_not_exists}{name} {using}{warn}")
            }
            Self::Alter { name, rule, properties, warns } => {
                let rule = clause(" USING ", rule.as_deref().map(quote_string));
                let properties = list(" PROPERTIES ", properties);
                let warns = clause(" ", warns.map(|warns| if warns { "WARN" } else { "REFUSE" }));
                write!(f, "ALTER COMMIT RULE {}{rule}{properties}{warns}", quote_ident(name))
            }
            Self::Drop { name, if_exists } => {
                let if_exists = display::if_exists(*if_exists);
                write!(f, "DROP COMMIT RULE {if_exists}{}", quote_ident(name))
            }
            Self::Show { catalog } => {
                let from = clause(" FROM ", catalog.as_deref().map(quote_ident));
                write!(f, "SHOW COMMIT RULES{from}")
            }
            Self::Check { name, on } => {
                write!(f, "CHECK COMMIT RULE {}{}", quote_ident(name), clause(" ON ", on.as_ref()))
            }
            Self::Try(using) => write!(f, "CHECK COMMIT RULE {using}"),
        }
    }
}

impl Display for RuleUse {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (rule, properties) = (quote_string(&self.rule), list(" PROPERTIES ", &self.properties));
        write!(f, "USING {rule} ON {}{properties}", self.on)
    }
}

impl Display for RuleTarget {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Catalog(name) => write!(f, "CATALOG {}", quote_ident(name)),
            Self::Database(name) => write!(f, "DATABASE {name}"),
            Self::Table(name) => write!(f, "TABLE {name}"),
        }
    }
}

//! Prints `CREATE TABLE` and the statements that work on a whole table.

use std::fmt::{self, Display, Formatter};

use crate::ast::{
    AggregateType, ColumnDef, CreateTable, CreateTableLike, DefaultValue, DropTable, IndexDef,
    Rollup, TableKey, TruncateTable,
};
use crate::display::{
    clause, comment, if_exists, if_not_exists, list, names, quoted, word, write_charset,
    write_properties,
};
use crate::quote::{plain_or_quoted, quote_ident};

impl Display for CreateTable {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (external, if_not_exists) =
            (word(self.external, "EXTERNAL "), if_not_exists(self.if_not_exists));
        let columns = self.columns.iter().map(ColumnDef::to_string);
        let indexes = self.indexes.iter().map(|index| format!("INDEX {index}"));
        let items = columns.chain(indexes).collect::<Vec<_>>().join(",\n  ");
        write!(f, "CREATE {external}TABLE {if_not_exists}{} (\n  {items}\n)", self.name)?;
        if let Some(engine) = &self.engine {
            // StarRocks prints a space after the engine.
            write!(f, " ENGINE={} ", plain_or_quoted(engine))?;
        }
        write_charset(f, &self.charset, &self.collation)?;
        f.write_str(&clause("\n", self.key.as_ref()))?;
        f.write_str(&comment("\n", &self.comment))?;
        f.write_str(&clause("\n", self.partition.as_ref()))?;
        if let Some(distribution) = &self.distribution {
            // StarRocks prints a space after the number of buckets.
            write!(f, "\n{distribution}{}", word(distribution.buckets.is_some(), " "))?;
        }
        f.write_str(&list("\nORDER BY", &quoted(&self.order_by)))?;
        f.write_str(&list("\nROLLUP ", &self.rollups))?;
        write_properties(f, &self.properties)
    }
}

impl Display for CreateTableLike {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let external = word(self.external, "EXTERNAL ");
        let if_not_exists = if_not_exists(self.if_not_exists);
        write!(f, "CREATE {external}TABLE {if_not_exists}{} LIKE {}", self.name, self.source)
    }
}

impl Display for ColumnDef {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}{}", quote_ident(&self.name), self.data_type, self.attributes())?;
        f.write_str(&comment(" ", &self.comment))
    }
}

impl ColumnDef {
    /// Returns the text between the type and the comment.
    pub(super) fn attributes(&self) -> String {
        let nullable = match self.nullable {
            Some(true) => " NULL",
            Some(false) => " NOT NULL",
            None => "",
        };
        [
            clause(" CHARACTER SET ", self.charset.as_deref().map(plain_or_quoted)).as_str(),
            word(self.key, " KEY"),
            &clause(" ", self.aggregate.map(AggregateType::keyword)),
            nullable,
            word(self.auto_increment, " AUTO_INCREMENT"),
            &clause(" DEFAULT ", self.default.as_ref()),
            &clause(" AS ", self.generated.as_ref()),
        ]
        .concat()
    }
}

impl Display for DefaultValue {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            DefaultValue::Literal(literal) => literal.fmt(f),
            DefaultValue::CurrentTimestamp(None) => f.write_str("CURRENT_TIMESTAMP"),
            DefaultValue::CurrentTimestamp(Some(digits)) => {
                write!(f, "CURRENT_TIMESTAMP({digits})")
            }
            DefaultValue::Expression(expression) => write!(f, "({expression})"),
            DefaultValue::WithInitial(value, initial) => write!(f, "{value} INITIAL {initial}"),
        }
    }
}

impl Display for IndexDef {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", quote_ident(&self.name), names(&self.columns))?;
        f.write_str(&clause(" USING ", self.using.as_deref().map(plain_or_quoted)))?;
        write!(f, "{}{}", list(" ", &self.properties), comment(" ", &self.comment))
    }
}

impl Display for TableKey {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} KEY({})", self.kind.keyword(), names(&self.columns))
    }
}

impl Display for Rollup {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", quote_ident(&self.name), names(&self.columns))?;
        f.write_str(&list(" DUPLICATE KEY", &quoted(&self.duplicate_key)))?;
        f.write_str(&clause(" FROM ", self.from.as_deref().map(quote_ident)))?;
        f.write_str(&list(" PROPERTIES ", &self.properties))
    }
}

impl Display for DropTable {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (if_exists, force) = (if_exists(self.if_exists), word(self.force, " FORCE"));
        write!(f, "DROP TABLE {if_exists}{}{force}", self.name)
    }
}

impl Display for TruncateTable {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "TRUNCATE TABLE {}{}", self.name, list(" PARTITION ", &quoted(&self.partitions)))
    }
}

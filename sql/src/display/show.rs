//! Prints `SHOW`, `DESC` and their conditions.

use std::fmt::{self, Display, Formatter};

use crate::ast::{CreateOf, Describe, Filter, Limit, Operand, OrderBy, Show, ShowFilter, Tail};
use crate::display::{clause, joined, word};
use crate::quote::{quote_ident, quote_string};

impl Display for Show {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Show::Catalogs(filter) => write!(f, "SHOW CATALOGS{}", clause(" ", filter.as_ref())),
            Show::Databases { catalog, filter } => {
                let catalog = clause(" FROM ", catalog.as_deref().map(quote_ident));
                write!(f, "SHOW DATABASES{catalog}{}", clause(" ", filter.as_ref()))
            }
            Show::Tables(show) => {
                let (full, database) = (word(show.full, "FULL "), show.database.as_ref());
                let filter = clause(" ", show.filter.as_ref());
                write!(f, "SHOW {full}TABLES{}{filter}", clause(" FROM ", database))
            }
            Show::TableStatus { database, filter } => {
                let database = clause(" FROM ", database.as_ref());
                write!(f, "SHOW TABLE STATUS{database}{}", clause(" ", filter.as_ref()))
            }
            Show::Data(database) => write!(f, "SHOW DATA{}", clause(" IN ", database.as_ref())),
            Show::DataOf(table) => write!(f, "SHOW DATA FROM {table}"),
            Show::Materialized { database, tail } => {
                write!(f, "SHOW MATERIALIZED VIEWS{}{tail}", clause(" FROM ", database.as_ref()))
            }
            Show::Columns(show) => {
                let (full, filter) = (word(show.full, "FULL "), clause(" ", show.filter.as_ref()));
                write!(f, "SHOW {full}COLUMNS FROM {}{filter}", show.table)
            }
            Show::Create(CreateOf::Table(name)) => write!(f, "SHOW CREATE TABLE {name}"),
            Show::Create(CreateOf::View(name)) => write!(f, "SHOW CREATE VIEW {name}"),
            Show::Create(CreateOf::Database(name)) => write!(f, "SHOW CREATE DATABASE {name}"),
            Show::Create(CreateOf::DatabaseIfNotExists(name)) => {
                write!(f, "SHOW CREATE DATABASE IF NOT EXISTS {name}")
            }
            Show::Create(CreateOf::Catalog(name)) => {
                write!(f, "SHOW CREATE CATALOG {}", quote_ident(name))
            }
            Show::Index { table, filter } => {
                write!(f, "SHOW INDEX FROM {table}{}", clause(" ", filter.as_ref()))
            }
            Show::Partitions { temporary, table, tail } => {
                write!(f, "SHOW {}PARTITIONS FROM {table}{tail}", word(*temporary, "TEMPORARY "))
            }
            Show::DynamicPartitions(database) => {
                write!(f, "SHOW DYNAMIC PARTITION TABLES{}", clause(" FROM ", database.as_ref()))
            }
            Show::Alter { job, database, tail } => {
                let database = clause(" FROM ", database.as_ref());
                write!(f, "SHOW ALTER TABLE {}{database}{tail}", job.keyword())
            }
            Show::RecycleBin(filter) => {
                write!(f, "SHOW CATALOG RECYCLE BIN{}", clause(" ", filter.as_ref()))
            }
            Show::Nothing(list) => f.write_str(&list.statement),
        }
    }
}

impl Display for Describe {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let column = clause(" ", self.column.as_deref().map(quote_ident));
        write!(f, "DESC {}{}{column}", self.table, word(self.all, " ALL"))
    }
}

impl Display for ShowFilter {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            ShowFilter::Like(pattern) => write!(f, "LIKE {}", quote_string(pattern)),
            ShowFilter::Where(filter) => write!(f, "WHERE {filter}"),
        }
    }
}

impl Display for Tail {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&clause(" WHERE ", self.filter.as_ref()))?;
        if !self.order_by.is_empty() {
            write!(f, " ORDER BY {}", joined(&self.order_by))?;
        }
        match self.limit {
            Some(Limit { offset: 0, count }) => write!(f, " LIMIT {count}"),
            Some(Limit { offset, count }) => write!(f, " LIMIT {offset}, {count}"),
            None => Ok(()),
        }
    }
}

impl Display for OrderBy {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", quote_ident(&self.column), word(self.descending, " DESC"))
    }
}

impl Display for Filter {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Filter::Compare { left, comparison, right } => {
                write!(f, "{left} {} {right}", comparison.keyword())
            }
            Filter::Like { operand, negated, pattern } => {
                write!(f, "{operand} {}LIKE {}", not(*negated), quote_string(pattern))
            }
            Filter::In { operand, negated, list } => {
                write!(f, "{operand} {}IN ({})", not(*negated), joined(list))
            }
            Filter::IsNull { operand, negated } => write!(f, "{operand} IS {}NULL", not(*negated)),
            Filter::And(parts) => f.write_str(&parts_text(parts).join(" AND ")),
            Filter::Or(parts) => f.write_str(&parts_text(parts).join(" OR ")),
            Filter::Not(inner) => write!(f, "NOT {}", part_text(inner)),
        }
    }
}

fn not(negated: bool) -> &'static str {
    word(negated, "NOT ")
}

fn parts_text(parts: &[Filter]) -> Vec<String> {
    parts.iter().map(part_text).collect()
}

/// Returns a condition as text, in parentheses if it is a conjunction or disjunction.
fn part_text(part: &Filter) -> String {
    match part {
        Filter::And(_) | Filter::Or(_) => format!("({part})"),
        _ => part.to_string(),
    }
}

impl Display for Operand {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Operand::Column(name) => f.write_str(&quote_ident(name)),
            Operand::Literal(literal) => literal.fmt(f),
            Operand::Time(time) => time.fmt(f),
        }
    }
}

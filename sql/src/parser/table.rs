//! Parses `CREATE TABLE` and the statements that work on a whole table.

use crate::ast::{
    CatalogStatement, CreateTable, CreateTableLike, DropTable, IcebergTable, KeyKind,
    PartitionColumn, Rollup, SortColumn, TableKey, TruncateTable,
};
use crate::parser::{Parser, Result};

/// The clauses after the columns, for the error about a clause in the wrong place.
const CLAUSES: &str = "ENGINE, the key, COMMENT, PARTITION BY, DISTRIBUTED BY, ORDER BY, ROLLUP, \
                       PROPERTIES, in this order";

impl Parser<'_> {
    /// Parses the rest of `CREATE [EXTERNAL] TABLE`.
    pub(super) fn create_table(&mut self, external: bool) -> Result<CatalogStatement> {
        let if_not_exists = self.if_not_exists()?;
        let name = self.defined_table()?;
        if self.accept("LIKE") {
            let source = self.object_name("a table name")?;
            let like = CreateTableLike { name, external, if_not_exists, source };
            return Ok(CatalogStatement::CreateTableLike(Box::new(like)));
        }
        if self.is_outside(&["AS", "SELECT"]) {
            return Err(self.unsupported("CREATE TABLE AS SELECT"));
        }
        if self.is_outside(&["LIKE"]) {
            return Err(self.unsupported("CREATE TABLE with clauses before LIKE"));
        }
        if !self.is_symbol(0, "(") {
            return Err(self.expected("'(' and columns, or LIKE"));
        }
        let mut table = CreateTable { name, external, if_not_exists, ..CreateTable::default() };
        let at = self.at;
        self.parenthesised(|p| p.column_or_index(&mut table))?;
        if table.columns.is_empty() {
            return Err(self.invalid(at, "a table must have at least 1 column".to_owned()));
        }
        let (partition, order_by) = self.table_clauses(&mut table)?;
        if self.are_words(&["BROKER", "PROPERTIES"]) {
            return Err(self.unsupported("BROKER PROPERTIES"));
        }
        self.finish(CLAUSES)?;
        Ok(match self.iceberg {
            true => CatalogStatement::CreateIcebergTable(Box::new(IcebergTable {
                table,
                partition,
                order_by,
            })),
            false => CatalogStatement::CreateTable(Box::new(table)),
        })
    }

    /// Returns whether one of these keywords occurs in the rest of the statement, outside of
    /// parentheses.
    fn is_outside(&self, words: &[&str]) -> bool {
        let mut open = 0_usize;
        for token in &self.tokens[self.at..] {
            match token.text {
                "(" => open += 1,
                ")" => open = open.saturating_sub(1),
                ";" => return false,
                _ if open == 0 && token.is_any(words) => return true,
                _ => {}
            }
        }
        false
    }

    fn column_or_index(&mut self, table: &mut CreateTable) -> Result<()> {
        if let Some(index) = self.optional("INDEX", Self::index_def)? {
            table.indexes.push(index);
        } else if KeyKind::ALL.iter().any(|kind| self.are_words(&[kind.keyword(), "KEY"])) {
            return Err(self.expected("a column; the key goes behind the list of columns"));
        } else {
            table.columns.push(self.column_def()?);
        }
        Ok(())
    }

    /// Parses the clauses after the columns. Returns those that [`IcebergTable`] has itself.
    fn table_clauses(
        &mut self,
        table: &mut CreateTable,
    ) -> Result<(Vec<PartitionColumn>, Vec<SortColumn>)> {
        let (mut partition, mut order_by) = (Vec::new(), Vec::new());
        table.engine = self.optional("ENGINE", |p| p.option_value("an engine"))?;
        table.charset = self.charset()?;
        table.collation = self.collation()?;
        table.key = self.table_key()?;
        table.comment = self.comment()?;
        self.spark_clauses(table, &mut partition)?;
        if partition.is_empty() && self.accept("PARTITION") {
            self.expect("BY")?;
            let has_bounds = self.peek(0).is_any(&["RANGE", "LIST"]) && self.is_symbol(1, "(");
            match self.iceberg && !has_bounds {
                true => partition = self.partition_columns()?,
                false => table.partition = Some(self.partition_by()?),
            }
        }
        table.distribution = self.distribution()?;
        if self.accept("ORDER") {
            self.expect("BY")?;
            match self.iceberg {
                true => order_by = self.parenthesised(Self::iceberg_sort_column)?,
                false => table.order_by = self.parenthesised(Self::sort_column)?,
            }
        }
        if self.accept("ROLLUP") {
            table.rollups = self.parenthesised(Self::rollup)?;
        }
        table.properties.extend(self.properties_clause()?);
        self.spark_clauses(table, &mut partition)?;
        Ok((partition, order_by))
    }

    /// Parses `name [ASC] [NULLS FIRST]`. Tables can only be sorted in this order.
    pub(super) fn sort_column(&mut self) -> Result<String> {
        let name = self.identifier("a column name")?;
        self.accept("ASC");
        self.accept_words(&["NULLS", "FIRST"]);
        match self.peek(0).is_any(&["DESC", "NULLS"]) {
            true => Err(self.unsupported("another order than ASC NULLS FIRST in a table")),
            false => Ok(name),
        }
    }

    fn table_key(&mut self) -> Result<Option<TableKey>> {
        let Some(kind) = KeyKind::ALL.into_iter().find(|kind| self.accept(kind.keyword())) else {
            return Ok(None);
        };
        self.expect("KEY")?;
        Ok(Some(TableKey { kind, columns: self.parenthesised(Self::column_path)? }))
    }

    /// Parses `name (columns) [DUPLICATE KEY (..)] [FROM rollup] [PROPERTIES (..)]`.
    pub(super) fn rollup(&mut self) -> Result<Rollup> {
        let name = self.identifier("a rollup name")?;
        let columns = self.identifiers("a column name")?;
        let duplicate_key = match self.accept_words(&["DUPLICATE", "KEY"]) {
            true => self.identifiers("a column name")?,
            false => Vec::new(),
        };
        let from = self.optional("FROM", |p| p.identifier("a rollup name"))?;
        let properties = self.properties_clause()?;
        Ok(Rollup { name, columns, duplicate_key, from, properties })
    }

    /// Parses the rest of `DROP TABLE`.
    pub(super) fn drop_table(&mut self) -> Result<CatalogStatement> {
        Ok(CatalogStatement::DropTable(DropTable {
            if_exists: self.if_exists()?,
            name: self.object_name("a table name")?,
            force: self.accept_any(&["FORCE", "PURGE"]).is_some(),
        }))
    }

    /// Parses the rest of `TRUNCATE`.
    pub(super) fn truncate_table(&mut self) -> Result<CatalogStatement> {
        self.expect("TABLE")?;
        let name = self.object_name("a table name")?;
        let partitions = match self.accept_any(&["PARTITION", "PARTITIONS"]) {
            Some(_) if self.is_symbol(0, "(") => self.identifiers("a partition name")?,
            Some(_) => vec![self.identifier("a partition name")?],
            None => Vec::new(),
        };
        Ok(CatalogStatement::TruncateTable(TruncateTable { name, partitions }))
    }
}

//! Parses statements that manage views.

use crate::ast::{AlterView, CatalogStatement, CreateView, DropView, ViewColumn};
use crate::parser::{Parser, Result};
use crate::split::QUERY_STARTS;

impl Parser<'_> {
    /// Parses `[ALGORITHM = ..] [DEFINER = ..] [SQL SECURITY ..]`, which dumps of MySQL have before
    /// `VIEW`. They concern the reading of rows, and are not kept. Returns whether there are any.
    pub(super) fn view_attributes(&mut self) -> Result<bool> {
        let start = self.at;
        if self.accept("ALGORITHM") {
            self.expect_symbol("=")?;
            self.expect_any(&["UNDEFINED", "MERGE", "TEMPTABLE"])?;
        }
        if self.accept("DEFINER") {
            self.expect_symbol("=")?;
            if !self.accept("CURRENT_USER") {
                self.account()?;
            } else if self.accept_symbol("(") {
                self.expect_symbol(")")?;
            }
        }
        if self.accept_words(&["SQL", "SECURITY"])
            && self.expect_any(&["DEFINER", "INVOKER"])? == "INVOKER"
        {
            return Err(self.unsupported("CREATE VIEW .. SECURITY INVOKER"));
        }
        Ok(self.at > start)
    }

    /// Parses the rest of `CREATE [OR REPLACE] VIEW`.
    pub(super) fn create_view(&mut self, or_replace: bool) -> Result<CatalogStatement> {
        let if_not_exists = self.if_not_exists()?;
        let name = self.object_name("a view name")?;
        let columns = self.view_columns()?;
        let comment = self.comment()?;
        // `SECURITY NONE` is the default.
        if self.accept("SECURITY") && !self.accept("NONE") {
            return Err(self.unsupported("CREATE VIEW .. SECURITY INVOKER"));
        }
        self.expect("AS")?;
        let query = self.query_text()?;
        let view = CreateView { name, or_replace, if_not_exists, columns, comment, query };
        Ok(CatalogStatement::CreateView(Box::new(view)))
    }

    /// Parses the rest of `ALTER VIEW`.
    pub(super) fn alter_view(&mut self) -> Result<CatalogStatement> {
        let name = self.object_name("a view name")?;
        let columns = self.view_columns()?;
        self.expect("AS")?;
        let query = self.query_text()?;
        Ok(CatalogStatement::AlterView(AlterView { name, columns, query }))
    }

    /// Parses the rest of `DROP VIEW`.
    pub(super) fn drop_view(&mut self) -> Result<CatalogStatement> {
        Ok(CatalogStatement::DropView(DropView {
            if_exists: self.if_exists()?,
            name: self.object_name("a view name")?,
        }))
    }

    fn view_columns(&mut self) -> Result<Vec<ViewColumn>> {
        if !self.is_symbol(0, "(") {
            return Ok(Vec::new());
        }
        self.parenthesised(Self::view_column)
    }

    pub(super) fn view_column(&mut self) -> Result<ViewColumn> {
        Ok(ViewColumn { name: self.identifier("a column name")?, comment: self.comment()? })
    }

    /// Returns the rest of the statement as written. It must begin like a query.
    pub(super) fn query_text(&mut self) -> Result<String> {
        if !self.peek(0).is_any(QUERY_STARTS) && !self.is_symbol(0, "(") {
            return Err(self.expected("a query"));
        }
        let from = self.at;
        self.skip_rest();
        self.text_since(from, "a query")
    }
}

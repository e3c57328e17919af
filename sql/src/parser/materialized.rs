//! Parses statements about materialized views.

use crate::ast::{
    CreateView, Filter, MaterializedAction, MaterializedLayout, MaterializedStatement, Operand,
    PartitionMethod, Refresh, Show, ShowFilter, ViewColumn,
};
use crate::parser::{Parser, Result};

impl Parser<'_> {
    /// Parses a statement about one materialized view, if the text is one.
    pub(super) fn materialized_statement(&mut self) -> Result<Option<MaterializedStatement>> {
        const NAME: &str = "the name of a materialized view";
        let statement = if self.accept_words(&["CREATE", "MATERIALIZED", "VIEW"]) {
            let if_not_exists = self.if_not_exists()?;
            let name = self.object_name(NAME)?;
            let mut layout = Box::<MaterializedLayout>::default();
            let columns = self.columns_and_indexes(&mut layout)?;
            let comment = self.comment()?;
            self.layout(&mut layout)?;
            let query = self.query_text()?;
            let view =
                CreateView { name, or_replace: false, if_not_exists, columns, comment, query };
            MaterializedStatement::Create { view, layout }
        } else if self.accept_words(&["ALTER", "MATERIALIZED", "VIEW"]) {
            let name = self.object_name(NAME)?;
            MaterializedStatement::Alter { name, action: self.materialized_action()? }
        } else if self.accept_words(&["DROP", "MATERIALIZED", "VIEW"]) {
            let (if_exists, name) = (self.if_exists()?, self.object_name(NAME)?);
            // A materialized view is never kept for recovery.
            self.accept("FORCE");
            MaterializedStatement::Drop { name, if_exists }
        } else if self.accept_words(&["SHOW", "CREATE", "MATERIALIZED", "VIEW"]) {
            MaterializedStatement::ShowCreate(self.object_name(NAME)?)
        } else {
            return Ok(None);
        };
        Ok(Some(statement))
    }

    /// Parses the rest of `SHOW MATERIALIZED VIEWS`. `LIKE` becomes a condition on the name.
    pub(super) fn show_materialized(&mut self) -> Result<Show> {
        let database = self.in_database()?;
        let like = if self.is_word(0, "LIKE") { self.show_filter()? } else { None };
        if like.is_some() && self.is_word(0, "WHERE") {
            return Err(self.expected("either LIKE or WHERE"));
        }
        let mut tail = self.tail()?;
        if let Some(ShowFilter::Like(pattern)) = like {
            let operand = Operand::Column("name".to_owned());
            tail.filter = Some(Filter::Like { operand, negated: false, pattern });
        }
        Ok(Show::Materialized { database, tail })
    }

    /// Parses `[(column, .. [, INDEX ..])]`.
    fn columns_and_indexes(&mut self, layout: &mut MaterializedLayout) -> Result<Vec<ViewColumn>> {
        let mut columns = Vec::new();
        if self.is_symbol(0, "(") {
            self.parenthesised(|p| {
                match !columns.is_empty() && p.accept("INDEX") {
                    true => layout.indexes.push(p.index_def()?),
                    false => columns.push(p.view_column()?),
                }
                Ok(())
            })?;
        }
        Ok(columns)
    }

    /// Parses the clauses up to and including `AS`. They may have any order.
    fn layout(&mut self, layout: &mut MaterializedLayout) -> Result<()> {
        let clauses = ["PARTITION", "DISTRIBUTED", "ORDER", "REFRESH", "PROPERTIES", "AS"];
        let mut seen = Vec::new();
        // Each clause is parsed at most once.
        loop {
            let found = clauses.into_iter().find(|clause| self.is_word(0, clause));
            let clause = found.ok_or_else(|| self.expected(&clauses.join(", ")))?;
            if seen.contains(&clause) {
                return Err(self.twice(clause));
            }
            seen.push(clause);
            match clause {
                "PARTITION" => {
                    self.expect_words(&["PARTITION", "BY"])?;
                    let (at, by) = (self.at, self.partition_by()?);
                    if by.method != PartitionMethod::Expression || !by.partitions.is_empty() {
                        let reason = "a materialized view gets its partitions from its tables: \
                                      name only columns or expressions";
                        return Err(self.invalid(at, reason.to_owned()));
                    }
                    layout.partition = by.keys;
                }
                "DISTRIBUTED" => layout.distribution = self.distribution()?,
                "ORDER" => {
                    self.expect_words(&["ORDER", "BY"])?;
                    layout.order_by = match self.is_symbol(0, "(") {
                        true => self.parenthesised(Self::sort_column)?,
                        false => self.list(Self::sort_column)?,
                    };
                }
                "REFRESH" => layout.refresh = self.optional("REFRESH", Self::refresh)?,
                "PROPERTIES" => layout.properties = self.properties_clause()?,
                _ => return self.expect("AS"),
            }
        }
    }

    /// Parses the rest of the clause `REFRESH`.
    fn refresh(&mut self) -> Result<Refresh> {
        let deferred = self.accept_any(&["IMMEDIATE", "DEFERRED"]) == Some("DEFERRED");
        if self.is_word(0, "INCREMENTAL") {
            return Err(self.unsupported("REFRESH INCREMENTAL"));
        }
        let automatic = self.expect_any(&["MANUAL", "ASYNC", "SCHEDULE"])? != "MANUAL";
        let mut refresh = Refresh { deferred, automatic, start: None, every: None };
        if automatic && self.peek(0).is_any(&["START", "EVERY"]) {
            refresh.start = self.optional("START", |p| p.enclosed(|p| p.string("a time")))?;
            self.expect("EVERY")?;
            refresh.every = Some(self.enclosed(Self::interval)?);
        }
        Ok(refresh)
    }

    fn materialized_action(&mut self) -> Result<MaterializedAction> {
        let name = |p: &mut Self| p.identifier("the name of a materialized view");
        Ok(match self.expect_any(&["RENAME", "SWAP", "ACTIVE", "INACTIVE", "REFRESH", "SET"])? {
            "RENAME" => MaterializedAction::Rename(name(self)?),
            "SWAP" => MaterializedAction::SwapWith(self.expect("WITH").and_then(|()| name(self))?),
            "REFRESH" => MaterializedAction::SetRefresh(self.refresh()?),
            "SET" => MaterializedAction::SetProperties(self.properties()?),
            state => MaterializedAction::SetActive(state == "ACTIVE"),
        })
    }
}

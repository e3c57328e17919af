//! The `FROM` clause: tables, subqueries, table functions, joins and `PIVOT`.

use quorate_sql::{DataType, ObjectName, TokenKind};

use super::scope::key;
use super::select::renamed;
use super::{Analyser, Found, Result, Shape, Type};
use crate::shared::names::fold;
use crate::shared::refusal;

/// The words before `JOIN`.
const JOINS: &[&str] =
    &["INNER", "CROSS", "LEFT", "RIGHT", "FULL", "OUTER", "SEMI", "ANTI", "ASOF", "NULL", "AWARE"];
/// The kinds of time by which a query reads an earlier version of a table.
const PERIODS: &[&str] = &["SYSTEM_TIME", "TIMESTAMP", "VERSION"];

impl Analyser<'_> {
    /// Reads the rest of `FROM`, and adds its tables to the innermost scope.
    pub(super) fn tables(&mut self) -> Result<()> {
        if self.accept("DUAL") {
            return Ok(());
        }
        self.list(&mut Self::joins)?;
        self.scope().joined = 0;
        match self.accept_all(&["PIVOT", "("]) {
            true => self.pivot(),
            false => Ok(()),
        }
    }

    /// Reads a table and those that are joined to it.
    fn joins(&mut self) -> Result<()> {
        let first = self.scope().tables.len();
        self.table()?;
        // Each round consumes a table.
        loop {
            let words = (0..).take_while(|ahead| self.is_any(*ahead, JOINS)).count();
            let has = |word: &str| (0..words).any(|ahead| self.is(ahead, word));
            let (is_right, filters) = (has("RIGHT"), has("SEMI") || has("ANTI"));
            let needs_condition = is_right || has("LEFT") || has("FULL");
            if !self.is(words, "JOIN") && !has("CROSS") {
                return Ok(());
            }
            self.at += words;
            self.accept("JOIN");
            self.skip("[");
            let right = self.scope().tables.len();
            self.table()?;
            let end = self.scope().tables.len();
            self.scope().joined = first;
            if self.accept("ON") {
                self.expression()?;
            } else if self.accept("USING") {
                for name in self.names()? {
                    self.merge(&name, [first, right, end], !filters)?;
                }
            } else if needs_condition {
                return Err(self.expected("ON or USING"));
            }
            if filters {
                let gone = if is_right { first..right } else { right..end };
                self.scope().tables[gone].iter_mut().for_each(|table| table.is_gone = true);
            }
        }
    }

    /// Checks a column of `USING` on both sides of a join, and may hide that of the right side.
    fn merge(&mut self, name: &String, [first, right, end]: [usize; 3], hides: bool) -> Result<()> {
        let level = self.scopes.len() - 1;
        self.spend(self.scopes[level].namesakes(name).saturating_mul(name.len()))?;
        for (tables, hides) in [(first..right, false), (right..end, hides)] {
            for field in self.scope().within(tables, name)? {
                self.use_field(level, field);
                self.scope().fields[field].is_hidden |= hides;
            }
        }
        Ok(())
    }

    /// Reads a table, subquery or table function with its alias, or joins in parentheses.
    fn table(&mut self) -> Result<()> {
        let is_lateral = self.accept("LATERAL");
        if self.is_query(1) {
            self.accept("ASSERT_ROWS");
        }
        let shape = if self.is_query(0) {
            let neighbours = if is_lateral { None } else { self.scopes.pop() };
            let shape = self.subquery(false)?;
            self.scopes.extend(neighbours);
            shape
        } else if self.accept("(") {
            self.nested(|this| this.list(&mut Self::joins))?;
            return self.expect(")");
        } else if self.accept_all(&["TABLE", "("]) {
            let shape = self.table_function()?;
            self.expect(")").map(|()| shape)?
        } else {
            let dots = (0..).take_while(|part| self.is(2 * part + 1, ".")).count();
            if !self.is(2 * dots + 1, "(") {
                return self.named_table();
            }
            let function = self.peek(2 * dots).value();
            let shape = self.table_function()?;
            return self.derived(shape, function);
        };
        self.derived(shape, String::new())
    }

    /// Reads `[[AS] alias [(columns)]]`, and adds the table. Without an alias it is called `name`,
    /// unless an earlier one is.
    fn derived(&mut self, shape: Shape, name: String) -> Result<()> {
        let alias = self.alias(false)?;
        let names = if alias.is_some() && self.is(0, "(") { self.names()? } else { Vec::new() };
        let is_free = !self.scope().tables.iter().any(|table| table.name == name);
        let name = alias.or(is_free.then_some(name)).unwrap_or_default();
        self.add_table(name, Found::of(renamed(shape, names)?))
    }

    /// Reads `function(arguments)`.
    fn table_function(&mut self) -> Result<Shape> {
        let name = fold(&self.path("a function")?.join("."));
        let mut types = Vec::new();
        self.expect("(")?;
        if !self.is(0, ")") {
            self.list(&mut |this| {
                if this.is_name(0) && this.is(1, "=") {
                    this.at += 2;
                    this.accept(">");
                }
                this.expression().map(|value| types.push(value.data_type))
            })?;
        }
        self.expect(")")?;
        let columns = match name.as_str() {
            "unnest" => types.iter().map(|array| (name.clone(), array.element())).collect(),
            "generate_series" => vec![(name, Type::common_of(&types))],
            "json_each" => vec![
                ("key".to_owned(), DataType::STRING.into()),
                ("value".to_owned(), DataType::Json.into()),
            ],
            _ => return Ok(Shape::unknown()),
        };
        Ok(Shape { columns, open: false })
    }

    /// Reads the name of a table or view, the clauses that choose a part of it, and its alias.
    pub(super) fn named_table(&mut self) -> Result<()> {
        let start = self.at;
        let mut path = self.path("a table name")?;
        let (name, database) = (path.pop().unwrap_or_default(), path.pop());
        let name = ObjectName { catalog: path.pop(), database, name };
        if !path.is_empty() {
            self.at = start;
            return Err(self.expected("a name with at most three parts"));
        }
        self.spend(self.common.len())?;
        let end = self.at;
        let is_earlier = self.period()?;
        self.parts();
        let is_whole = self.at == end;
        let alias = self.alias(false)?;
        let is_rollup = self.is(1, "_SYNC_MV_");
        let has_hints = self.skip("[");
        if self.peek(1).kind == TokenKind::String && self.accept("BEFORE") {
            self.take();
        }
        let is_plain = self.selects == 1
            && self.depth == 1
            && is_whole
            && !has_hints
            && ["FROM", "JOIN", ","]
                .iter()
                .any(|w| self.tokens[start - 1].text.eq_ignore_ascii_case(w));
        let is_common =
            |(common, _): &&(String, _)| name.database.is_none() && *common == name.name;
        let mut found = match self.common.iter().rev().find(is_common) {
            Some((_, shape)) => Found::of(shape.clone()),
            None if is_rollup && has_hints => {
                self.rollups.push(name.clone());
                Found::of(Shape::unknown())
            }
            None if self.is_outline && !is_plain => Found::of(Shape::unknown()),
            None => (self.find)(&name)?,
        };
        if !found.qualifier.is_empty() {
            let at = self.tokens[start].start;
            self.edits.push((at, at, std::mem::take(&mut found.qualifier)));
        }
        // An earlier version may have had other columns.
        found.shape.open |= is_earlier;
        if alias.is_some() {
            found.database = None;
        }
        self.add_table(alias.unwrap_or(name.name), found)
    }

    /// Reads `[[FOR] VERSION AS OF ..]` and its like. Returns whether it is there.
    fn period(&mut self) -> Result<bool> {
        let at = usize::from(self.is(0, "FOR"));
        let follows = self.is_any(at + 1, &["BETWEEN", "FROM", "ALL"]) || self.is(at + 2, "OF");
        if !self.is_any(at, PERIODS) || !follows {
            return Ok(false);
        }
        self.at += at + 1;
        if self.accept_all(&["AS", "OF"]) || self.accept_any(&["BETWEEN", "FROM"]) {
            self.expression()?;
            if self.accept("TO") {
                self.expression()?;
            }
        } else {
            self.expect("ALL")?;
        }
        Ok(true)
    }

    /// Skips the clauses that choose partitions, tablets, replicas or a sample.
    fn parts(&mut self) {
        if self.is_any(1, &["PARTITION", "PARTITIONS"]) {
            self.accept("TEMPORARY");
        }
        for words in [&["PARTITION", "PARTITIONS"][..], &["TABLET", "TABLETS"], &["REPLICA"]] {
            let is_value = matches!(self.peek(1).kind, TokenKind::String | TokenKind::Number);
            let follows = self.is(1, "(") || self.is_name(1) || is_value;
            if follows && self.accept_any(words) && !self.skip("(") {
                self.take();
                while self.accept(",") && !self.take().is_empty() {}
            }
        }
        if self.is(0, "SAMPLE") && (self.is_any(1, &["(", "AS"]) || self.is_name(1)) {
            self.at += 1;
            self.skip("(");
        }
    }

    /// Reads the rest of `PIVOT (aggregate, .. FOR columns IN (value, ..))`. The columns that it
    /// consumes give way to one for each value and aggregate.
    fn pivot(&mut self) -> Result<()> {
        let (start, mut aggregates) = (self.at, Vec::new());
        self.list(&mut |this| {
            let value = this.expression()?;
            this.alias(true).map(|alias| aggregates.push((alias, value.data_type)))
        })?;
        self.expect("FOR")?;
        for name in if self.is(0, "(") { self.names()? } else { vec![self.name("a column")?] } {
            self.column(&[name])?;
        }
        let consumed: std::collections::BTreeSet<_> = (start..self.at)
            .filter(|at| self.tokens[at + 1..].first().is_none_or(|next| next.text != "("))
            .map(|at| key(&self.tokens[at].value()))
            .collect();
        let mut columns = Vec::new();
        self.expect("IN")?;
        self.expect("(")?;
        self.list(&mut |this| {
            let start = this.at;
            this.expression()?;
            let values = this.tokens[start..this.at].iter().filter(|t| t.kind != TokenKind::Symbol);
            let values: Vec<_> = values.map(quorate_sql::Token::value).collect();
            let value = this.alias(true)?.unwrap_or_else(|| values.join("_"));
            this.count(aggregates.len())?;
            for (alias, data_type) in &aggregates {
                let name = alias.as_ref().map_or(value.clone(), |alias| format!("{value}_{alias}"));
                this.spend(name.len() + data_type.weight())?;
                columns.push((name, data_type.clone()));
            }
            Ok(())
        })?;
        if !self.accept_all(&[")", ")"]) {
            return Err(refusal::invalid("PIVOT must end with its list of values"));
        }
        for field in &mut self.scope().fields {
            field.is_hidden |= consumed.contains(&key(&field.name));
        }
        // Releases of StarRocks differ in the names of aggregates without an alias.
        let open = aggregates.len() > 1 && aggregates.iter().any(|(alias, _)| alias.is_none());
        columns.retain(|_| !open);
        self.add_table(String::new(), Found::of(Shape { columns, open }))
    }
}

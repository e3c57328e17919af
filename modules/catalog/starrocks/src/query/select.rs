//! Queries: `WITH`, set operations, `SELECT` and its clauses.

use quorate_sql::{TokenKind, quote_ident};

use super::cursor::SETS;
use super::scope::{Scope, key, unresolved};
use super::{Analyser, Result, Shape, Type};
use crate::shared::refusal;

impl Analyser<'_> {
    /// Reads a query. `is_result` is true if its columns are those of the view.
    pub(super) fn query(&mut self, is_result: bool) -> Result<Shape> {
        self.nested(|this| {
            let (common, scopes) = (this.common.len(), this.scopes.len());
            if this.accept("WITH") {
                let is_recursive = this.is_name(1) && this.accept("RECURSIVE");
                this.list(&mut |this| this.common_table(is_recursive))?;
            }
            let mut shape = this.operand_of_set(is_result)?;
            while this.accept_any(SETS) {
                this.accept_any(&["ALL", "DISTINCT"]);
                this.scopes.truncate(scopes);
                shape = united(shape, this.operand_of_set(is_result)?)?;
                this.scopes.truncate(scopes);
                if this.is(0, "ORDER") {
                    this.push_columns(&shape);
                }
            }
            this.order_and_limit(&shape)?;
            this.scopes.truncate(scopes);
            this.common.truncate(common);
            Ok(shape)
        })
    }

    /// Reads `(query)`.
    pub(super) fn subquery(&mut self, is_result: bool) -> Result<Shape> {
        self.expect("(")?;
        let shape = self.query(is_result)?;
        self.expect(")").map(|()| shape)
    }

    /// Reads `name [(columns)] AS (query)`.
    fn common_table(&mut self, is_recursive: bool) -> Result<()> {
        let name = self.name("a name for the subquery")?;
        let names = if self.is(0, "(") { self.names()? } else { Vec::new() };
        self.expect("AS")?;
        if is_recursive {
            self.common.push((name.clone(), Shape::unknown()));
        }
        let shape = renamed(self.subquery(false)?, names)?;
        self.skip("[");
        self.common.push((name, shape));
        Ok(())
    }

    /// Reads a query without `WITH` and set operations. Leaves the scope of its `ORDER BY`.
    fn operand_of_set(&mut self, is_result: bool) -> Result<Shape> {
        self.selects += 1;
        if self.accept("SELECT") {
            return self.select(is_result);
        }
        let shape = if self.accept("VALUES") {
            self.rows()?
        } else if self.accept("TABLE") {
            self.scopes.push(Scope::default());
            self.named_table()?;
            return self.star(&[], &[]).map(|(shape, _)| shape);
        } else if self.is(0, "(") {
            self.subquery(is_result)?
        } else {
            return Err(self.expected("SELECT"));
        };
        // The order may use the tables inside the parentheses.
        self.push_columns(&Shape::unknown());
        Ok(shape)
    }

    /// Reads the rest of `VALUES (..), ..`.
    fn rows(&mut self) -> Result<Shape> {
        let mut shape = Shape::unknown();
        self.list(&mut |this| {
            this.accept("ROW");
            this.expect("(")?;
            let types = this.expressions()?.into_iter().enumerate();
            let columns = types.map(|(at, of)| (format!("column_{at}"), of)).collect();
            let row = Shape { columns, open: false };
            shape = if shape.open { row } else { united(std::mem::take(&mut shape), row)? };
            this.expect(")")
        })?;
        Ok(shape)
    }

    /// Reads the rest of `SELECT`.
    fn select(&mut self, is_result: bool) -> Result<Shape> {
        self.accept_any(&["ALL", "DISTINCT"]);
        self.scopes.push(Scope::default());
        let (items, from) = (self.at, self.find_from());
        if let Some(from) = from {
            self.at = from + 1;
            self.tables()?;
        }
        let rest = std::mem::replace(&mut self.at, items);
        let mut shape = Shape::default();
        self.list(&mut |this| this.item(&mut shape, is_result))?;
        match from {
            Some(from) if from != self.at => return Err(self.expected("FROM")),
            Some(_) => self.at = rest,
            None => {}
        }
        if self.accept("WHERE") {
            let aliases = std::mem::take(&mut self.scope().aliases);
            self.expression()?;
            self.scope().aliases = aliases;
        }
        if self.accept_all(&["GROUP", "BY"]) && !self.accept("ALL") {
            // The sets then read like a row of rows, and `ROLLUP` and `CUBE` like functions.
            self.accept_all(&["GROUPING", "SETS"]);
            self.list(&mut |this| this.key(&shape, "GROUP BY"))?;
        }
        if self.accept("HAVING") {
            self.is_simple = false;
            self.expression()?;
        }
        if self.accept("QUALIFY") {
            self.expression()?;
            if self.alias(true)?.is_some() && self.accept_any(&["=", "<", "<=", ">", ">="]) {
                self.expression()?;
            }
        }
        Ok(shape)
    }

    /// Returns the index of the `FROM` after the select list that begins here.
    fn find_from(&self) -> Option<usize> {
        let mut ahead = 0;
        while !self.is_any(ahead, &["", ")", "SELECT"]) {
            if self.is(ahead, "FROM") {
                return Some(self.at + ahead);
            }
            ahead = self.after(ahead + usize::from(self.is(ahead, ".")));
        }
        None
    }

    /// Reads an item of the select list and adds its columns.
    fn item(&mut self, shape: &mut Shape, is_result: bool) -> Result<()> {
        let (start, known) = (self.at, shape.columns.len());
        let mut ahead = 0;
        while self.is(ahead + 1, ".") {
            ahead += 2;
        }
        if self.is(ahead, "*") {
            let qualifiers = if ahead > 0 { self.path("a table name")? } else { Vec::new() };
            self.accept(".");
            self.expect("*")?;
            let excludes = self.is(1, "(") && self.is_name(2);
            let excludes = excludes && self.accept_any(&["EXCLUDE", "EXCEPT"]);
            let excluded = if excludes { self.names()? } else { Vec::new() };
            let (all, text) = self.star(&qualifiers, &excluded)?;
            if let Some(text) = text.filter(|_| is_result && !all.open) {
                let bytes = self.since(start);
                // The star may touch the words around it, as in `SELECT*FROM`.
                let touches = start > 0 && self.tokens[start - 1].end() == bytes.start;
                let blank = if touches { " " } else { "" };
                self.edits.push((bytes.start, bytes.end, format!("{blank}{text}")));
            }
            shape.open |= all.open;
            shape.columns.extend(all.columns);
        } else {
            let value = self.expression()?;
            let written = &self.text[self.since(start)];
            let name = self.alias(true)?.or(value.name).unwrap_or_else(|| name_of(written));
            self.spend(name.len())?;
            shape.columns.push((name, value.data_type));
        }
        self.scope().add_aliases(&shape.columns[known..]);
        self.count(shape.columns.len() - known)
    }

    /// Returns the columns of `[table.]* [EXCLUDE (..)]` and, if each has a unique name, the select
    /// list with the same meaning.
    fn star(
        &mut self,
        qualifiers: &[String],
        excluded: &[String],
    ) -> Result<(Shape, Option<String>)> {
        let level = self.scopes.len() - 1;
        let scope = &self.scopes[level];
        self.spend(scope.tables.len() + scope.fields.len())?;
        excluded.iter().try_for_each(|name| self.spend(scope.namesakes(name)))?;
        let tables: Vec<_> = scope.tables.iter().map(|table| table.answers(qualifiers)).collect();
        if !tables.contains(&true) {
            return Err(refusal::invalid(match qualifiers.last() {
                Some(name) => format!("Unknown table '{name}' before '.*'"),
                None => "SELECT * not allowed in queries without FROM clause".to_owned(),
            }));
        }
        let is_exact = |at: usize| qualifiers.last() == Some(&scope.tables[at].name);
        let has_exact = (0..tables.len()).any(is_exact);
        let is_meant = |at: usize| tables[at] && (!has_exact || is_exact(at));
        let open = (0..tables.len()).any(|at| is_meant(at) && scope.tables[at].open);
        let is_unknown = |name: &&String| !open && scope.matches(qualifiers, name).is_empty();
        if let Some(name) = excluded.iter().find(is_unknown) {
            return Err(unresolved(std::slice::from_ref(name)));
        }
        let excluded: std::collections::BTreeSet<_> = excluded.iter().map(|n| key(n)).collect();
        let (mut fields, mut items, mut is_unique) = (Vec::new(), Vec::new(), true);
        for (at, field) in scope.fields.iter().enumerate() {
            let is_hidden = field.is_hidden && qualifiers.is_empty();
            if !is_meant(field.table) || is_hidden {
                continue;
            }
            self.spend(field.name.len() + field.data_type.weight())?;
            if excluded.contains(&key(&field.name)) {
                continue;
            }
            fields.push((field.name.clone(), at));
            // Each look-up passes all columns with the name, so it must not follow the first twin.
            if !is_unique {
                continue;
            }
            // A column that `USING` has merged belongs to neither table.
            let is_merged = qualifiers.is_empty()
                && scope.within(0..tables.len(), &field.name)?.len()
                    > scope.matches(&[], &field.name).len();
            let table = &scope.tables[field.table].name;
            self.spend(table.len() + scope.namesakes(&field.name))?;
            let is_plain = tables.len() == 1 || table.is_empty() || is_merged;
            let table = if is_plain { &[] } else { std::slice::from_ref(table) };
            is_unique &= scope.matches(table, &field.name) == [at];
            let parts = table.iter().chain([&field.name]).map(|part| quote_ident(part));
            items.push(parts.collect::<Vec<_>>().join("."));
        }
        if fields.is_empty() && !open {
            return Err(refusal::invalid("EXCLUDE removes all columns"));
        }
        let columns =
            fields.into_iter().map(|(name, at)| (name, self.use_field(level, at).clone()));
        Ok((Shape { columns: columns.collect(), open }, is_unique.then(|| items.join(", "))))
    }

    /// Reads an expression by which rows are grouped or sorted. A number names a column.
    fn key(&mut self, shape: &Shape, clause: &str) -> Result<()> {
        let (start, position) = (self.at, self.peek(0).text.parse::<usize>());
        self.expression()?;
        match position {
            Ok(at) if self.at == start + 1 && !shape.open && at > shape.columns.len() => {
                Err(refusal::invalid(format!("{clause} position {at} is not in select list")))
            }
            _ => Ok(()),
        }
    }

    /// Reads `[ORDER BY ..]`. Its numbers name columns of `shape`.
    pub(super) fn order(&mut self, shape: &Shape) -> Result<()> {
        if !self.accept_all(&["ORDER", "BY"]) {
            return Ok(());
        }
        self.list(&mut |this| {
            if !this.accept("ALL") {
                this.key(shape, "ORDER BY")?;
            }
            this.accept_any(&["ASC", "DESC"]);
            match this.accept("NULLS") && !this.accept("FIRST") {
                true => this.expect("LAST"),
                false => Ok(()),
            }
        })
    }

    fn order_and_limit(&mut self, shape: &Shape) -> Result<()> {
        self.order(shape)?;
        if self.accept("LIMIT") {
            self.is_simple = false;
            self.number_of_rows()?;
            if self.accept_any(&[",", "OFFSET"]) {
                self.number_of_rows()?;
            }
        }
        Ok(())
    }

    fn number_of_rows(&mut self) -> Result<()> {
        match self.peek(0).kind == TokenKind::Number || self.is(0, "@") {
            true => self.expression().map(drop),
            false => Err(self.expected("a number")),
        }
    }
}

/// Returns the columns of a set operation.
fn united(mut left: Shape, right: Shape) -> Result<Shape> {
    let is_known = !left.open && !right.open;
    if is_known && left.columns.len() != right.columns.len() {
        return Err(refusal::invalid("Operands have unequal number of columns"));
    }
    let mut others = right.columns.into_iter().filter(|_| is_known);
    for (_, data_type) in &mut left.columns {
        *data_type = others.next().map_or(Type::Unknown, |(_, other)| data_type.common(&other));
    }
    Ok(left)
}

/// Returns the columns with other names, if there are any.
pub(super) fn renamed(shape: Shape, names: Vec<String>) -> Result<Shape> {
    let (has, named) = (shape.columns.len(), names.len());
    if named == 0 {
        return Ok(shape);
    }
    shape.named(names).ok_or_else(|| {
        refusal::invalid(format!("The subquery has {has} columns, but {named} names are given"))
    })
}

impl Shape {
    /// Returns the columns with other names, or `None` if their number is wrong.
    pub fn named(self, names: Vec<String>) -> Option<Self> {
        if !self.open && self.columns.len() != names.len() {
            return None;
        }
        let mut types = self.columns.into_iter().filter(|_| !self.open);
        let typed = |name| (name, types.next().map_or(Type::Unknown, |(_, data_type)| data_type));
        Some(Self { columns: names.into_iter().map(typed).collect(), open: false })
    }
}

/// Returns the name of a column without an alias: its expression, as a dump passes it on.
fn name_of(written: &str) -> String {
    match quorate_sql::survives_dump(written) {
        true => written.to_owned(),
        false => {
            quorate_sql::for_script(written).as_deref().unwrap_or(written).replace("\r\n", "\n")
        }
    }
}

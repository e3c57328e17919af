//! Parses `LIKE`, `WHERE`, `ORDER BY` and `LIMIT` after a `SHOW`.

use crate::ast::{Comparison, Filter, Limit, Operand, OrderBy, ShowFilter, Tail};
use crate::error::ErrorKind;
use crate::limits::{LIST_ITEMS_MAX, PATTERN_CHARS_MAX};
use crate::parser::{Parser, Result};

impl Parser<'_> {
    /// Parses `[LIKE pattern | WHERE condition]`.
    pub(super) fn show_filter(&mut self) -> Result<Option<ShowFilter>> {
        if self.accept("LIKE") {
            return Ok(Some(ShowFilter::Like(self.pattern()?)));
        }
        Ok(self.optional("WHERE", Self::condition)?.map(ShowFilter::Where))
    }

    /// Parses the pattern of a `LIKE`.
    fn pattern(&mut self) -> Result<String> {
        let pattern = self.string("a pattern")?;
        if pattern.chars().count() > PATTERN_CHARS_MAX {
            let reason = format!("a pattern has at most {PATTERN_CHARS_MAX} characters");
            return Err(self.error(ErrorKind::Limit, reason));
        }
        Ok(pattern)
    }

    /// Parses `[WHERE ..] [ORDER BY ..] [LIMIT ..]`.
    pub(super) fn tail(&mut self) -> Result<Tail> {
        let filter = self.optional("WHERE", Self::condition)?;
        let order_by = self.optional("ORDER", |p| {
            p.expect("BY")?;
            p.list(Self::order_by)
        })?;
        Ok(Tail { filter, order_by: order_by.unwrap_or_default(), limit: self.limit()? })
    }

    fn order_by(&mut self) -> Result<OrderBy> {
        let column = self.identifier("a column name")?;
        let descending = self.accept_any(&["ASC", "DESC"]) == Some("DESC");
        Ok(OrderBy { column, descending })
    }

    /// Parses `[LIMIT ..]`.
    pub(super) fn limit(&mut self) -> Result<Option<Limit>> {
        if !self.accept("LIMIT") {
            return Ok(None);
        }
        let first = self.integer("a number of rows")?;
        if self.accept_symbol(",") {
            let count = self.integer("a number of rows")?;
            return Ok(Some(Limit { offset: first, count }));
        }
        let offset = self.optional("OFFSET", |p| p.integer("a number of rows"))?;
        Ok(Some(Limit { offset: offset.unwrap_or(0), count: first }))
    }

    /// Parses a condition. `NOT` has the highest precedence, then `AND`, then `OR`.
    pub(super) fn condition(&mut self) -> Result<Filter> {
        self.nested(|p| {
            let all = p.chain("OR", Self::conjunction)?;
            if p.is_symbol(0, "||") {
                // The meaning of `||` depends on the session's SQL mode (PIPES_AS_CONCAT), which
                // the parser does not know.
                let reason = "'||' is not supported in SHOW .. WHERE, use OR".to_owned();
                return Err(p.error(ErrorKind::Unsupported, reason));
            }
            Ok(joined(all, Filter::Or))
        })
    }

    fn conjunction(&mut self) -> Result<Filter> {
        let all = self.chain("AND", Self::negation)?;
        Ok(joined(all, Filter::And))
    }

    /// Parses `item [operator item ..]`. `&&` is another form of AND.
    fn chain(
        &mut self,
        operator: &str,
        item: impl Fn(&mut Self) -> Result<Filter>,
    ) -> Result<Vec<Filter>> {
        let mut items = vec![item(self)?];
        while self.accept(operator) || (operator == "AND" && self.accept_symbol("&&")) {
            if items.len() >= LIST_ITEMS_MAX {
                let reason = format!("a condition has at most {LIST_ITEMS_MAX} parts");
                return Err(self.error(ErrorKind::Limit, reason));
            }
            items.push(item(self)?);
        }
        Ok(items)
    }

    fn negation(&mut self) -> Result<Filter> {
        if self.accept("NOT") || self.accept_symbol("!") {
            return self.nested(|p| Ok(Filter::Not(Box::new(p.negation()?))));
        }
        if self.is_symbol(0, "(") {
            return self.enclosed(Self::condition);
        }
        self.predicate()
    }

    fn predicate(&mut self) -> Result<Filter> {
        let left = self.operand()?;
        if self.accept("IS") {
            let negated = self.accept("NOT");
            self.expect("NULL")?;
            return Ok(Filter::IsNull { operand: left, negated });
        }
        let negated = self.accept("NOT");
        if self.accept("LIKE") {
            return Ok(Filter::Like { operand: left, negated, pattern: self.pattern()? });
        }
        if self.accept("IN") {
            let list = self.parenthesised(|p| p.literal("a value"))?;
            return Ok(Filter::In { operand: left, negated, list });
        }
        if self.accept("BETWEEN") {
            let between = self.between(left)?;
            return Ok(match negated {
                true => Filter::Not(Box::new(between)),
                false => between,
            });
        }
        if negated {
            return Err(self.expected("LIKE, IN or BETWEEN"));
        }
        let comparison = self.comparison()?;
        Ok(Filter::Compare { left, comparison, right: self.operand()? })
    }

    fn between(&mut self, operand: Operand) -> Result<Filter> {
        let low = self.operand()?;
        self.expect("AND")?;
        let high = self.operand()?;
        let compare = |left, comparison, right| Filter::Compare { left, comparison, right };
        Ok(Filter::And(vec![
            compare(operand.clone(), Comparison::GreaterOrEqual, low),
            compare(operand, Comparison::LessOrEqual, high),
        ]))
    }

    fn comparison(&mut self) -> Result<Comparison> {
        if self.accept_symbol("!=") {
            return Ok(Comparison::NotEqual);
        }
        let found = Comparison::ALL.into_iter().find(|one| self.accept_symbol(one.keyword()));
        found.ok_or_else(|| self.expected("a comparison"))
    }

    fn operand(&mut self) -> Result<Operand> {
        if self.times {
            return self.partition_operand();
        }
        if let Some(literal) = self.accept_literal()? {
            return Ok(Operand::Literal(literal));
        }
        // StarRocks' own answers have columns with these names, for example `Key` and `Default`.
        let reserved = self.accept_any(&["KEY", "DEFAULT", "DATABASE", "TABLE", "INDEX"]);
        if let Some(word) = reserved {
            return Ok(Operand::Column(word.to_owned()));
        }
        Ok(Operand::Column(self.object_name("a column or a value")?.name))
    }
}

/// Joins the items, or returns the only item itself.
fn joined(mut items: Vec<Filter>, join: fn(Vec<Filter>) -> Filter) -> Filter {
    match (items.len(), items.pop()) {
        (1, Some(only)) => only,
        (_, last) => {
            items.extend(last);
            join(items)
        }
    }
}

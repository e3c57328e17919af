//! Parses the actions of `ALTER TABLE` that change several partitions.

use crate::ast::{Operand, PartitionChange, PartitionChoice, PartitionItem, RelativeTime};
use crate::parser::{Parser, Result};
use crate::token::TokenKind;

const NAME: &str = "a partition name";
const PARTITIONS: [&str; 2] = ["PARTITION", "PARTITIONS"];

impl Parser<'_> {
    /// Parses a change of several partitions, if one begins here.
    pub(super) fn partition_change(&mut self) -> Result<Option<PartitionChange>> {
        let change = if self.accept("REPLACE") {
            let replaced = self.partition_names()?;
            self.expect_words(&["WITH", "TEMPORARY"])?;
            let temporary = self.partition_names()?;
            PartitionChange::Replace { replaced, temporary, properties: self.properties_clause()? }
        } else if self.accept_words(&["MODIFY", "PARTITION"]) {
            self.modify_partitions()?
        } else if self.accept_words(&["DROP", "ALL", "TEMPORARY", "PARTITIONS"]) {
            // Temporary partitions are never kept for `RECOVER`.
            self.accept("FORCE");
            PartitionChange::DropTemporary
        } else if self.accept_words(&["DROP", "PARTITIONS"]) {
            self.drop_partitions(false)?
        } else if self.accept_words(&["DROP", "TEMPORARY", "PARTITIONS"]) {
            self.drop_partitions(true)?
        } else if self.accept_words(&["PARTITION", "BY"]) {
            self.merge_partitions()?
        } else if self.peek(0).is_any(&PARTITIONS) {
            let names = self.partition_names()?;
            let what = "to change more than the buckets of single partitions";
            let distribution = match self.distribution()? {
                Some(distribution) => distribution,
                None if self.is_end() => return Err(self.expected("DISTRIBUTED BY")),
                None => return Err(self.unsupported(what)),
            };
            PartitionChange::Distribute { names, distribution }
        } else {
            return Ok(None);
        };
        Ok(Some(change))
    }

    /// Parses `PARTITION[S] name` or `PARTITION[S] (name, ..)`.
    fn partition_names(&mut self) -> Result<Vec<String>> {
        self.expect_any(&PARTITIONS)?;
        self.one_or_more_partitions()
    }

    fn one_or_more_partitions(&mut self) -> Result<Vec<String>> {
        match self.is_symbol(0, "(") {
            true => self.parenthesised(|p| p.identifier_or_string(NAME)),
            false => Ok(vec![self.identifier_or_string(NAME)?]),
        }
    }

    fn modify_partitions(&mut self) -> Result<PartitionChange> {
        if self.are_words(&["DISTRIBUTED", "BY"]) {
            return Err(self.unsupported("MODIFY PARTITION before DISTRIBUTED BY"));
        }
        let names = match self.is_symbol(1, "*") {
            true => self.enclosed(|p| p.expect_symbol("*")).map(|()| Vec::new())?,
            false => self.one_or_more_partitions()?,
        };
        self.expect("SET")?;
        Ok(PartitionChange::Modify { names, properties: self.properties()? })
    }

    fn drop_partitions(&mut self, temporary: bool) -> Result<PartitionChange> {
        let if_exists = self.if_exists()?;
        let choice = if self.accept("WHERE") {
            self.times = true;
            PartitionChoice::Where(self.condition()?)
        } else if self.is_symbol(0, "(") {
            PartitionChoice::Named(self.identifiers(NAME)?)
        } else if self.is_word(0, "START")
            && let PartitionItem::Batch { start, end, every } = self.partition_batch()?
        {
            PartitionChoice::Batch { start, end, every }
        } else {
            return Err(self.expected("'(', START or WHERE"));
        };
        Ok(PartitionChange::Drop { temporary, if_exists, choice, force: self.accept("FORCE") })
    }

    /// Parses the rest of `PARTITION BY`.
    fn merge_partitions(&mut self) -> Result<PartitionChange> {
        let other = "a table keeps its partitioning, so PARTITION BY with more than date_trunc(..)";
        if !self.is_word(0, "date_trunc") {
            self.partition_by()?;
            return Err(self.unsupported(other));
        }
        let key = self.partition_key()?;
        if self.accept("WHERE") {
            let at = self.at;
            let column = self.identifier("the partition column")?;
            if !key.columns().iter().any(|own| own.eq_ignore_ascii_case(&column)) {
                return Err(self.invalid(at, format!("'{column}' is not the partition column")));
            }
            if !self.is_word(0, "BETWEEN") {
                return Err(self.expected("BETWEEN"));
            }
        }
        let between = self.optional("BETWEEN", |p| {
            let first = p.string("a date")?;
            p.expect("AND")?;
            Ok((first, p.string("a date")?))
        })?;
        if self.is_symbol(0, "(") || self.peek(0).is_any(&["ORDER", "DISTRIBUTED"]) {
            return Err(self.unsupported(other));
        }
        Ok(PartitionChange::Merge { key, between })
    }

    /// Parses an operand in the condition of `DROP PARTITIONS`.
    pub(super) fn partition_operand(&mut self) -> Result<Operand> {
        let operand = match self.relative_time()? {
            Some(time) => Operand::Time(time),
            None => match self.accept_literal()? {
                Some(literal) => Operand::Literal(literal),
                None => Operand::Column(self.object_name("a column or a value")?.name),
            },
        };
        match ["(", "+", "-", "*", "/", "%"].iter().any(|symbol| self.is_symbol(0, symbol)) {
            true => Err(self.calculation()),
            false => Ok(operand),
        }
    }

    fn relative_time(&mut self) -> Result<Option<RelativeTime>> {
        let is_call = self.peek(0).kind == TokenKind::Word && self.is_symbol(1, "(");
        let today = self.peek(0).is_any(&["CURRENT_DATE", "CURDATE"]);
        let mut time = if self.peek(0).is_any(&["CURRENT_DATE", "CURRENT_TIMESTAMP"])
            || is_call && (today || self.is_word(0, "NOW"))
        {
            self.at += 1;
            if is_call {
                self.enclosed(|_| Ok(()))?;
            }
            RelativeTime { today, shifts: Vec::new() }
        } else if is_call && let Some(function) = self.accept_any(&["DATE_SUB", "DATE_ADD"]) {
            self.enclosed(|p| {
                let mut time = p.nested(Self::relative_time)?.ok_or_else(|| p.calculation())?;
                p.expect_symbol(",")?;
                if !p.is_word(0, "INTERVAL") {
                    return Err(p.calculation());
                }
                time.shifts.push((function == "DATE_SUB", p.interval()?));
                Ok(time)
            })?
        } else if is_call {
            return Err(self.calculation());
        } else {
            return Ok(None);
        };
        // The number of tokens bounds this loop.
        while self.is_word(1, "INTERVAL") && (self.is_symbol(0, "-") || self.is_symbol(0, "+")) {
            let back = self.is_symbol(0, "-");
            self.at += 1;
            time.shifts.push((back, self.interval()?));
        }
        Ok(Some(time))
    }

    fn calculation(&self) -> crate::ParseError {
        self.unsupported(
            "in DROP PARTITIONS, another calculation than current_date() or now() with INTERVAL",
        )
    }
}

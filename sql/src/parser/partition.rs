//! Parses `PARTITION BY`, partitions and `DISTRIBUTED BY`.

use crate::ast::{
    Distribution, DistributionMethod, Every, Literal, Partition, PartitionBy, PartitionItem,
    PartitionMethod, PartitionTerm, PartitionValue, PartitionValues, TimeUnit,
};
use crate::parser::{Parser, Result};
use crate::token::TokenKind;

impl Parser<'_> {
    /// Parses the rest of `PARTITION BY`.
    pub(super) fn partition_by(&mut self) -> Result<PartitionBy> {
        let method = match self.is_symbol(1, "(") {
            true if self.accept("RANGE") => PartitionMethod::Range,
            true if self.accept("LIST") => PartitionMethod::List,
            _ => PartitionMethod::Expression,
        };
        let keys = match method == PartitionMethod::Expression && !self.is_symbol(0, "(") {
            true => self.list(Self::partition_key)?,
            false => self.parenthesised(Self::partition_key)?,
        };
        Ok(PartitionBy { method, keys, partitions: self.partition_items()? })
    }

    /// Parses a column or an expression. A constant alone is refused.
    pub(super) fn partition_key(&mut self) -> Result<PartitionTerm> {
        let at = self.at;
        let key = self.partition_term()?;
        if matches!(self.peek(0).text, "+" | "-" | "*" | "/" | "%") {
            return Err(self.unsupported("arithmetic in PARTITION BY"));
        }
        match key {
            PartitionTerm::Literal(_) | PartitionTerm::Interval(_) => {
                self.at = at;
                Err(self.expected("a column or a function"))
            }
            key => Ok(key),
        }
    }

    fn partition_term(&mut self) -> Result<PartitionTerm> {
        self.nested(|p| {
            let token = p.peek(0);
            if p.is_word(0, "CAST") && p.is_symbol(1, "(") {
                return Err(p.unsupported("CAST in PARTITION BY"));
            }
            if token.kind == TokenKind::Word && p.is_symbol(1, "(") && !p.is_partition_list(2) {
                p.at += 1;
                let arguments = p.enclosed(|p| match p.is_symbol(0, ")") {
                    true => Ok(Vec::new()),
                    false => p.list(Self::partition_term),
                })?;
                return Ok(PartitionTerm::Call { function: token.text.to_owned(), arguments });
            }
            if p.is_word(0, "INTERVAL")
                && matches!(p.peek(1).kind, TokenKind::Number | TokenKind::String)
            {
                return Ok(PartitionTerm::Interval(p.interval()?));
            }
            match p.accept_literal()? {
                Some(literal) => Ok(PartitionTerm::Literal(literal)),
                None => Ok(PartitionTerm::Column(p.identifier("a column or a function")?)),
            }
        })
    }

    /// Returns whether the first item of a list of partitions begins at `ahead`. The word before
    /// the list is then a column, not a function.
    fn is_partition_list(&self, ahead: usize) -> bool {
        self.peek(ahead).is_any(&["PARTITION", "START"])
    }

    /// Parses `[(partition, ..)]`.
    fn partition_items(&mut self) -> Result<Vec<PartitionItem>> {
        if !self.accept_symbol("(") || self.accept_symbol(")") {
            return Ok(Vec::new());
        }
        let items = self.list(Self::partition_item)?;
        self.expect_symbol(")")?;
        Ok(items)
    }

    /// Parses `PARTITION name VALUES ..` or a batch of partitions.
    pub(super) fn partition_item(&mut self) -> Result<PartitionItem> {
        if self.is_word(0, "START") {
            return self.partition_batch();
        }
        self.expect("PARTITION")?;
        self.partition().map(PartitionItem::One)
    }

    /// Parses `START (..) END (..) EVERY (..)`.
    pub(super) fn partition_batch(&mut self) -> Result<PartitionItem> {
        self.expect("START")?;
        let start = self.enclosed(|p| p.literal("a bound"))?;
        self.expect("END")?;
        let end = self.enclosed(|p| p.literal("a bound"))?;
        self.expect("EVERY")?;
        let every = self.enclosed(|p| match p.is_word(0, "INTERVAL") {
            true => p.interval(),
            false => Ok(Every { amount: p.integer("INTERVAL or a number")?, unit: None }),
        })?;
        Ok(PartitionItem::Batch { start, end, every })
    }

    /// Parses `INTERVAL amount unit`.
    pub(super) fn interval(&mut self) -> Result<Every> {
        self.expect("INTERVAL")?;
        let at = self.at;
        let amount = match self.accept_string() {
            Some(text) => text.parse().map_err(|_| {
                self.invalid(at, "the amount after INTERVAL must be a number".to_owned())
            })?,
            None => self.integer("a number")?,
        };
        let unit = TimeUnit::ALL.into_iter().find(|unit| self.accept(unit.keyword()));
        match unit {
            Some(_) => Ok(Every { amount, unit }),
            None => Err(self.expected("a unit of time")),
        }
    }

    /// Parses `[IF NOT EXISTS] name VALUES .. [(properties)]`.
    pub(super) fn partition(&mut self) -> Result<Partition> {
        let if_not_exists = self.if_not_exists()?;
        let name = self.identifier("a partition name")?;
        self.expect("VALUES")?;
        let values = if self.accept("LESS") {
            self.expect("THAN")?;
            match self.accept("MAXVALUE") {
                true => PartitionValues::LessThan(vec![PartitionValue::MaxValue]),
                false => PartitionValues::LessThan(self.partition_bounds()?),
            }
        } else if self.accept("IN") {
            PartitionValues::In(self.parenthesised(Self::list_row)?)
        } else if self.accept_symbol("[") {
            let lower = self.partition_bounds()?;
            self.expect_symbol(",")?;
            let upper = self.partition_bounds()?;
            self.expect_symbol(")")?;
            PartitionValues::Range { lower, upper }
        } else {
            return Err(self.expected("LESS THAN, IN or '['"));
        };
        Ok(Partition { name, if_not_exists, values, properties: self.bare_properties()? })
    }

    fn partition_bounds(&mut self) -> Result<Vec<PartitionValue>> {
        self.parenthesised(|p| match p.accept("MAXVALUE") {
            true => Ok(PartitionValue::MaxValue),
            false => Ok(PartitionValue::Literal(p.literal("a value or MAXVALUE")?)),
        })
    }

    /// Parses `value` or `(value, ..)`.
    fn list_row(&mut self) -> Result<Vec<Literal>> {
        match self.is_symbol(0, "(") {
            true => self.parenthesised(|p| p.literal("a value")),
            false => Ok(vec![self.literal("a value")?]),
        }
    }

    /// Parses `DISTRIBUTED BY ..`, which is optional.
    pub(super) fn distribution(&mut self) -> Result<Option<Distribution>> {
        if !self.accept("DISTRIBUTED") {
            return Ok(None);
        }
        self.expect("BY")?;
        let method = match self.expect_any(&["HASH", "RANDOM"])? {
            "HASH" => DistributionMethod::Hash(self.identifiers("a column name")?),
            _ => DistributionMethod::Random,
        };
        let buckets = self.optional("BUCKETS", Self::buckets)?.flatten();
        Ok(Some(Distribution { method, buckets }))
    }

    /// Parses the number of buckets. `AUTO` means the same as no number.
    fn buckets(&mut self) -> Result<Option<u32>> {
        match self.accept("AUTO") {
            true => Ok(None),
            false => self.integer_in("number of buckets", 1..=u32::MAX).map(Some),
        }
    }
}

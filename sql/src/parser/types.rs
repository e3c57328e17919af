//! Parses column types and checks their arguments.

use crate::ast::{DataType, StructField};
use crate::error::ParseError;
use crate::parser::{Parser, Result};
use crate::token::TokenKind;

/// The precision and scale of `DECIMAL` without arguments.
const DECIMAL_DEFAULT: (u8, u8) = (10, 0);

/// The length of `CHAR` and `VARCHAR` without an argument, as in StarRocks.
const LENGTH_DEFAULT: u32 = 1;

/// The types of StarRocks that are not supported.
const UNSUPPORTED: &[&str] = &["DECIMAL256", "SIGNED", "TIME", "VARIANT"];

/// The maximum number of fractional digits in `DATETIME(n)`. The number is accepted but not kept.
const FRACTION_DIGITS_MAX: u64 = 6;

/// Parses the type of a column, for example `array<int>`.
///
/// # Errors
/// Fails if the text is not a type that StarRocks has and this crate knows.
pub fn data_type(text: &str) -> std::result::Result<DataType, ParseError> {
    Parser::whole(text, Parser::data_type)
}

impl Parser<'_> {
    /// Parses a column type.
    pub(super) fn data_type(&mut self) -> Result<DataType> {
        self.nested(Self::data_type_unchecked)
    }

    fn data_type_unchecked(&mut self) -> Result<DataType> {
        if let Some(own) = self.iceberg_type()? {
            return Ok(DataType::Iceberg(own));
        }
        if let Some(found) = self.spark_type() {
            return Ok(found);
        }
        let at = self.at;
        let token = self.peek(0);
        if token.kind != TokenKind::Word {
            return Err(self.expected("a column type"));
        }
        let word = token.text.to_ascii_uppercase();
        self.at += 1;
        let data_type = match word.as_str() {
            "BOOLEAN" | "BOOL" => DataType::Boolean,
            "TINYINT" => self.with_width(DataType::TinyInt)?,
            "SMALLINT" => self.with_width(DataType::SmallInt)?,
            "INT" | "INTEGER" => self.with_width(DataType::Int)?,
            "BIGINT" => self.with_width(DataType::BigInt)?,
            "LARGEINT" => self.with_width(DataType::LargeInt)?,
            "FLOAT" => self.with_digits(DataType::Float)?,
            "DOUBLE" => {
                self.accept("PRECISION");
                self.with_digits(DataType::Double)?
            }
            "DECIMAL" | "NUMERIC" | "NUMBER" | "DECIMAL128" => {
                self.decimal(DataType::DECIMAL_PRECISION_MAX)?
            }
            "DECIMAL32" => self.decimal(9)?,
            "DECIMAL64" => self.decimal(18)?,
            "DECIMALV2" => self.decimal(27)?,
            "DATE" => DataType::Date,
            "DATETIME" | "TIMESTAMP" => self.datetime()?,
            "CHAR" => DataType::Char(self.length("CHAR", DataType::CHAR_BYTES_MAX)?),
            "VARCHAR" => DataType::Varchar(self.length("VARCHAR", DataType::VARCHAR_BYTES_MAX)?),
            "STRING" | "TEXT" => self.with_width(DataType::STRING)?,
            "BINARY" | "VARBINARY" => self.binary()?,
            "JSON" => DataType::Json,
            "HLL" => DataType::Hll,
            "BITMAP" => DataType::Bitmap,
            "PERCENTILE" => DataType::Percentile,
            "ARRAY" => DataType::Array(Box::new(self.element()?)),
            "MAP" => self.map()?,
            "STRUCT" => self.structure()?,
            word if UNSUPPORTED.contains(&word) => {
                self.at = at;
                return Err(self.unsupported(&format!("the type {word}")));
            }
            _ if self.is_symbol(0, "(") && self.peek(1).kind == TokenKind::Word => {
                self.at = at;
                return Err(self.unsupported("a column that holds the state of an aggregate"));
            }
            _ => {
                self.at = at;
                return Err(self.expected("a column type"));
            }
        };
        if self.is_word(0, "UNSIGNED") {
            return Err(self.unsupported("UNSIGNED"));
        }
        Ok(data_type)
    }

    /// Skips a display width such as `(11)`.
    fn with_width(&mut self, data_type: DataType) -> Result<DataType> {
        if self.accept_symbol("(") {
            self.integer("a display width")?;
            self.expect_symbol(")")?;
        }
        Ok(data_type)
    }

    /// Skips a display width with decimal places such as `(7, 2)`.
    fn with_digits(&mut self, data_type: DataType) -> Result<DataType> {
        if self.accept_symbol("(") {
            self.integer("a display width")?;
            if self.accept_symbol(",") {
                self.integer("a number of digits")?;
            }
            self.expect_symbol(")")?;
        }
        Ok(data_type)
    }

    fn decimal(&mut self, precision_max: u8) -> Result<DataType> {
        let (mut precision, mut scale) = DECIMAL_DEFAULT;
        precision = precision.min(precision_max);
        if self.accept_symbol("(") {
            precision = self.integer_in("DECIMAL precision", 1..=precision_max)?;
            if self.accept_symbol(",") {
                scale = self.integer_in("DECIMAL scale", 0..=precision)?;
            }
            self.expect_symbol(")")?;
        }
        Ok(DataType::Decimal { precision, scale })
    }

    fn datetime(&mut self) -> Result<DataType> {
        if self.is_symbol(0, "(") {
            self.enclosed(|p| p.integer_in("DATETIME digits", 0..=FRACTION_DIGITS_MAX))?;
        }
        Ok(DataType::Datetime)
    }

    /// Parses `[(length)]`. In `VARCHAR(*)`, the star stands for the maximum length.
    fn length(&mut self, name: &str, max: u32) -> Result<u32> {
        if !self.is_symbol(0, "(") {
            return Ok(LENGTH_DEFAULT);
        }
        self.enclosed(|p| match name == "VARCHAR" && p.accept_symbol("*") {
            true => Ok(max),
            false => p.integer_in(&format!("{name} length"), 1..=max),
        })
    }

    fn binary(&mut self) -> Result<DataType> {
        let length = match self.is_symbol(0, "(") {
            true => Some(self.length("VARBINARY", DataType::VARCHAR_BYTES_MAX)?),
            false => None,
        };
        Ok(DataType::Varbinary(length))
    }

    /// Parses `<type>`.
    fn element(&mut self) -> Result<DataType> {
        self.expect_symbol("<")?;
        let element = self.inner_type(false)?;
        self.expect_symbol(">")?;
        Ok(element)
    }

    fn map(&mut self) -> Result<DataType> {
        self.expect_symbol("<")?;
        let at = self.at;
        let key = self.data_type()?;
        if !self.iceberg && !key.may_be_key() {
            return Err(self.invalid(at, format!("{} cannot be the key of a MAP", key.data_type())));
        }
        self.expect_symbol(",")?;
        let value = self.inner_type(false)?;
        self.expect_symbol(">")?;
        Ok(DataType::Map(Box::new(key), Box::new(value)))
    }

    fn structure(&mut self) -> Result<DataType> {
        self.expect_symbol("<")?;
        let fields = self.list(|p| {
            let name = p.identifier("a field name")?;
            p.accept_symbol(":");
            Ok(StructField { name, data_type: p.inner_type(true)? })
        })?;
        self.expect_symbol(">")?;
        Ok(DataType::Struct(fields))
    }
}

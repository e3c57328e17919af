//! Parses statements about commit rules.

use crate::ast::{Property, RuleStatement, RuleTarget, RuleUse};
use crate::parser::{Parser, Result};

/// The words for a rule and for its binding in errors.
const RULE: &str = "the name and version of a rule";
const NAME: &str = "the name of a commit rule";
/// The words after `ON`.
const PLACES: [&str; 5] = ["CATALOG", "DATABASE", "SCHEMA", "TABLE", "VIEW"];

impl Parser<'_> {
    /// Parses a statement about commit rules, if one begins here.
    pub(super) fn rule_statement(&mut self) -> Result<Option<RuleStatement>> {
        let verbs = ["CREATE", "ALTER", "DROP", "SHOW", "CHECK"];
        let verb = if self.is_word(1, "COMMIT") { self.accept_any(&verbs) } else { None };
        let Some(verb) = verb else { return Ok(None) };
        self.expect_words(&["COMMIT", if verb == "SHOW" { "RULES" } else { "RULE" }])?;
        Ok(Some(match verb {
            "CREATE" => RuleStatement::Create {
                if_not_exists: self.if_not_exists()?,
                name: self.rule_name()?,
                using: self.rule_use()?,
                warns: self.warns() == Some(true),
            },
            "ALTER" => self.alter_rule()?,
            "DROP" => RuleStatement::Drop { if_exists: self.if_exists()?, name: self.rule_name()? },
            "SHOW" => {
                let named = self.accept_any(&["FROM", "IN"]).is_some();
                RuleStatement::Show { catalog: named.then(|| self.catalog_name()).transpose()? }
            }
            _ => self.check_rule()?,
        }))
    }

    fn check_rule(&mut self) -> Result<RuleStatement> {
        let is_place = self.is_word(0, "ON") && self.peek(1).is_any(&PLACES);
        let name =
            (!is_place && !self.is_word(0, "USING")).then(|| self.rule_name()).transpose()?;
        let Some(name) = name.filter(|_| !self.is_word(0, "USING")) else {
            return self.rule_use().map(RuleStatement::Try);
        };
        match self.optional("ON", Self::rule_target)? {
            Some(on) if self.is_word(0, "CHECK") => self.expression_use(on).map(RuleStatement::Try),
            on => Ok(RuleStatement::Check { name, on }),
        }
    }

    fn alter_rule(&mut self) -> Result<RuleStatement> {
        let (name, of_expression) = (self.rule_name()?, self.expression_settings()?);
        let (rule, properties) = match of_expression.is_empty() {
            true => (self.optional("USING", |p| p.string(RULE))?, self.rule_properties()?),
            false => (Some(RuleUse::CEL.to_owned()), of_expression),
        };
        let warns = self.warns();
        if rule.is_none() && properties.is_empty() && warns.is_none() {
            return Err(self.expected("CHECK, MESSAGE, USING, PROPERTIES, WARN or REFUSE"));
        }
        Ok(RuleStatement::Alter { name, rule, properties, warns })
    }

    fn rule_name(&mut self) -> Result<String> {
        let first = self.identifier_or_string(NAME)?;
        self.dotted(first, NAME)
    }

    fn rule_use(&mut self) -> Result<RuleUse> {
        if self.expect_any(&["USING", "ON"])? == "ON" {
            let on = self.rule_target()?;
            return self.expression_use(on);
        }
        let rule = self.string(RULE)?;
        self.expect("ON")?;
        Ok(RuleUse { rule, on: self.rule_target()?, properties: self.rule_properties()? })
    }

    fn expression_use(&mut self, on: RuleTarget) -> Result<RuleUse> {
        if !self.is_word(0, "CHECK") {
            return Err(self.expected("USING before ON, or CHECK (expression)"));
        }
        Ok(RuleUse { rule: RuleUse::CEL.to_owned(), on, properties: self.expression_settings()? })
    }

    /// Parses `[CHECK (expression)] [MESSAGE '..']`. The catalog reads the expression.
    fn expression_settings(&mut self) -> Result<Vec<Property>> {
        let check = self.optional("CHECK", |p| p.enclosed(|p| p.raw("an expression", &[])))?;
        let message = self.optional("MESSAGE", |p| p.string("a message"))?;
        let setting =
            |(key, value): (&str, Option<_>)| Some(Property { key: key.into(), value: value? });
        Ok([(RuleUse::CHECK, check), (RuleUse::MESSAGE, message)]
            .into_iter()
            .filter_map(setting)
            .collect())
    }

    fn rule_target(&mut self) -> Result<RuleTarget> {
        Ok(match self.expect_any(&PLACES)? {
            "CATALOG" => RuleTarget::Catalog(self.catalog_name()?),
            "TABLE" | "VIEW" => RuleTarget::Table(self.object_name("a table name")?),
            _ => RuleTarget::Database(self.database_name()?),
        })
    }

    fn rule_properties(&mut self) -> Result<Vec<Property>> {
        Ok(self.optional("PROPERTIES", Self::properties)?.unwrap_or_default())
    }

    fn warns(&mut self) -> Option<bool> {
        self.accept_any(&["WARN", "REFUSE"]).map(|word| word == "WARN")
    }
}

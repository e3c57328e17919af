//! Parses statements about commit rules.

use crate::ast::{Property, RuleStatement, RuleTarget, RuleUse};
use crate::parser::{Parser, Result};

/// The words for a rule and for its binding in errors.
const RULE: &str = "the name and version of a rule";
const NAME: &str = "the name of a commit rule";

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
            _ => {
                let name = (!self.is_word(0, "USING")).then(|| self.rule_name()).transpose()?;
                match name.filter(|_| !self.is_word(0, "USING")) {
                    Some(name) => {
                        RuleStatement::Check { name, on: self.optional("ON", Self::rule_target)? }
                    }
                    None => RuleStatement::Try(self.rule_use()?),
                }
            }
        }))
    }

    fn alter_rule(&mut self) -> Result<RuleStatement> {
        let (name, rule) = (self.rule_name()?, self.optional("USING", |p| p.string(RULE))?);
        let (properties, warns) = (self.rule_properties()?, self.warns());
        if rule.is_none() && properties.is_empty() && warns.is_none() {
            return Err(self.expected("USING, PROPERTIES, WARN or REFUSE"));
        }
        Ok(RuleStatement::Alter { name, rule, properties, warns })
    }

    fn rule_name(&mut self) -> Result<String> {
        let first = self.identifier_or_string(NAME)?;
        self.dotted(first, NAME)
    }

    fn rule_use(&mut self) -> Result<RuleUse> {
        self.expect("USING")?;
        let rule = self.string(RULE)?;
        self.expect("ON")?;
        Ok(RuleUse { rule, on: self.rule_target()?, properties: self.rule_properties()? })
    }

    fn rule_target(&mut self) -> Result<RuleTarget> {
        Ok(match self.expect_any(&["CATALOG", "DATABASE", "SCHEMA", "TABLE", "VIEW"])? {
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

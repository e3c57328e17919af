//! Reads the condition at the end of a statement that replaces or removes a rule. The main grammar
//! lacks both clauses:
//!
//! ```sql
//! DROP COMMIT RULE owner IF VERSION '4711';
//! ALTER TABLE t SET ('rule.rows' = 'a > 0 AND b > 0') IF ('rule.rows' = 'a > 0');
//! ```

use quorate_guest::{Failure, Tokens};
use quorate_sql::{CatalogStatement, RuleStatement, RuleTarget, catalog_statement_in};

use super::admission::explained;
use super::statements::{find, key, qualified};
use crate::shared::refusal::invalid;
use crate::shared::sql::Scope;
use crate::state::model::Properties;
use crate::state::rules::PREFIX;
use crate::state::rules::condition::RuleCondition;

/// The beginnings of the statements that take `IF VERSION`, and of those that take `IF (..)`.
const OF_BINDINGS: [&str; 3] =
    ["ALTER COMMIT RULE", "DROP COMMIT RULE", "EXPLAIN ALTER COMMIT RULE"];
const OF_SWITCHES: [&str; 4] = ["ALTER CATALOG", "ALTER DATABASE", "ALTER SCHEMA", "ALTER TABLE"];

/// Returns a statement without its condition, and the condition, if it has one.
pub fn split(text: &str) -> Option<(&str, &str)> {
    let mut start = Tokens::new(text);
    let is_of_binding = OF_BINDINGS.iter().any(|words| start.accept(words));
    if !is_of_binding && !OF_SWITCHES.iter().any(|words| start.accept(words)) {
        return None;
    }

    // The function `if` in the expression of a column never follows a closing bracket.
    let tokens = quorate_sql::tokens(text).ok()?;
    let clause = tokens.windows(3).find(|near| {
        let fits = match is_of_binding {
            true => near[2].is_word("VERSION"),
            false => near[0].text == ")" && near[2].text == "(",
        };
        fits && near[1].is_word("IF")
    })?;
    Some(text.split_at(clause[1].start))
}

/// Returns the condition for the two parts from [`split`].
///
/// # Errors
/// Fails if the clause is malformed, or if the statement is about no rule of a main catalog.
pub fn read(scope: &Scope<'_>, statement: &str, clause: &str) -> Result<RuleCondition, Failure> {
    let statement = explained(statement).unwrap_or(statement);
    let target = match catalog_statement_in(scope.current().catalog_name(), statement) {
        Ok(CatalogStatement::Rule(rule)) => match *rule {
            RuleStatement::Alter { name, .. } | RuleStatement::Drop { name, .. } => {
                return of_binding(&name, clause);
            }
            _ => return Err(only_rules()),
        },
        Ok(CatalogStatement::AlterCatalog(alter)) => RuleTarget::Catalog(alter.name),
        Ok(CatalogStatement::AlterDatabase(alter)) => RuleTarget::Database(alter.name),
        Ok(CatalogStatement::AlterTable(alter)) => RuleTarget::Table(alter.name),
        Ok(CatalogStatement::UnsetProperties(unset)) => RuleTarget::Table(unset.table),
        _ => return Err(only_rules()),
    };
    let (_, place) = find(&scope.access(), &qualified(scope, target)?)?;

    let mut tokens = Tokens::new(clause);
    tokens.expect("IF (")?;
    let mut expected = Properties::new();
    while expected.is_empty() || tokens.accept(",") {
        let name = tokens.string()?;
        tokens.expect("=")?;
        // Other properties may be hidden from the caller, and the state has only their beginnings.
        if !name.starts_with(PREFIX) {
            return Err(only_rules());
        }
        expected.insert(name, tokens.string()?);
    }
    tokens.expect(")")?;
    tokens.end()?;
    Ok(RuleCondition::Switches { place, expected })
}

fn of_binding(name: &str, clause: &str) -> Result<RuleCondition, Failure> {
    let mut tokens = Tokens::new(clause);
    tokens.expect("IF VERSION")?;
    let version = tokens.string()?.trim().parse::<u64>();
    let version =
        version.map_err(|_| invalid("IF VERSION takes the column Version of SHOW COMMIT RULES"))?;
    tokens.end()?;
    Ok(RuleCondition::Binding { name: key(name)?, version })
}

fn only_rules() -> Failure {
    invalid("IF compares only the properties of rules, as in SET (..) IF ('rule.rows' = 'id > 0')")
}

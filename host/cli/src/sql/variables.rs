//! Follows the variables of a script, each of whose statements runs in a session of its own.
//!
//! A dump saves settings in user variables, changes them, and puts them back. No change outlasts
//! its statement here, so there is nothing to put back.

use std::collections::BTreeMap;

use anyhow::{bail, ensure};
use quorate_sql::{
    Assignment, HostStatement, Scope, SessionStatement, SetValue, Token, host_statement, tokens,
};

/// Maximum number of user variables of a script, as of a session.
const VARIABLES_MAX: usize = 1024;
/// The settings that this command keeps from one statement to the next.
const LASTING: [&str; 2] = ["module", "catalog"];

/// The user variables that a script has set, each with the setting that it has saved.
#[derive(Default)]
pub struct Variables(BTreeMap<String, Option<String>>);

impl Variables {
    /// Notes a statement. Returns false if it only puts settings back, and so must be left out.
    ///
    /// # Errors
    /// If it needs the value that an earlier statement has given to a variable.
    pub fn follow(&mut self, text: &str) -> anyhow::Result<bool> {
        if !text.contains('@') {
            return Ok(true);
        }
        let Ok(Some(HostStatement::Session(SessionStatement::Set(all)))) = host_statement(text)
        else {
            return refuse(&self.read(text)).map(|()| true);
        };
        let (mut puts_back, mut lasts, mut own) = (Vec::new(), false, Vec::new());
        for assignment in all {
            let (Assignment::Variable { value, .. } | Assignment::User { value, .. }) = &assignment
            else {
                continue;
            };
            let mut read = match value {
                SetValue::User(name) => vec![name.to_lowercase()],
                SetValue::Expression(text) => self.read(text),
                _ => Vec::new(),
            };
            read.retain(|name| self.0.contains_key(name) && !own.contains(name));
            match &assignment {
                Assignment::Variable { scope: Scope::Session, name, .. }
                    if !LASTING.contains(&name.to_lowercase().as_str()) =>
                {
                    let saved = Some(name.to_lowercase());
                    puts_back
                        .extend(read.extract_if(.., |it| self.0.get(it.as_str()) == Some(&saved)));
                }
                Assignment::User { name, .. } => {
                    let saved = match value {
                        SetValue::Variable { name, .. } => Some(name.to_lowercase()),
                        _ => None,
                    };
                    own.push(name.to_lowercase());
                    self.0.insert(name.to_lowercase(), saved);
                }
                _ => lasts = true,
            }
            refuse(&read)?;
        }
        ensure!(self.0.len() <= VARIABLES_MAX, "a script has at most {VARIABLES_MAX} variables");
        if lasts {
            refuse(&puts_back)?;
        }
        Ok(puts_back.is_empty())
    }

    /// Returns the variables in a text that the script has set.
    fn read(&self, text: &str) -> Vec<String> {
        let all = tokens(text).unwrap_or_default();
        // An account or a branch has its @ directly after a name, and a setting has two.
        let follows_name = |sign: &Token<'_>| {
            text[..sign.start].ends_with(|c: char| c.is_alphanumeric() || "_'\"`@".contains(c))
        };
        let pairs = all.windows(2).filter(|pair| pair[0].text == "@" && !follows_name(&pair[0]));
        let names = pairs.map(|pair| pair[1].value().to_lowercase());
        names.filter(|name| self.0.contains_key(name)).collect()
    }
}

fn refuse(read: &[String]) -> anyhow::Result<()> {
    let Some(name) = read.first() else { return Ok(()) };
    bail!(
        "@{name} has lost its value, because each statement runs in a session of its own; this \
             script needs a MySQL client"
    )
}

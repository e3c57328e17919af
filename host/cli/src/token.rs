//! `quorate token`: tokens with which programs log in instead of a password.

use std::time::Duration;

use anyhow::Context;
use clap::{Args, Subcommand};
use quorate_sql::quote_string;

use super::client::{Endpoints, execute, rows};
use super::interval::{DAYS, HOURS, MINUTES};
use super::{Exit, interval, table};

/// Time limit for one statement.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    endpoints: Endpoints,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Create a token and print it; nobody can read it later
    Create(Create),
    /// List the tokens
    List,
    /// Revoke a token; programs can no longer log in with it
    Revoke {
        /// Number of the token, as in the list
        number: u64,
    },
}

#[derive(Args, Default)]
struct Create {
    /// User for whom the program works, as NAME or NAME@HOST (default: the one who logs in)
    #[arg(long = "for", value_name = "USER")]
    of: Option<String>,
    /// Role that is active after a login with the token; may be repeated (default: the default
    /// roles of the user)
    #[arg(long = "role", value_name = "ROLE")]
    roles: Vec<String>,
    /// Time after which the token is invalid, such as 90d, 12h or 30m
    #[arg(long, value_name = "TIME")]
    expires_in: Option<String>,
    /// Note that the list shows, such as the name of the program
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { endpoints, verb } = arguments;
    let statement = match &verb {
        Verb::Create(create) => create.statement().map_err(Exit::usage)?,
        Verb::List => "SHOW TOKENS".to_owned(),
        Verb::Revoke { number } => format!("DROP TOKEN {number}"),
    };
    let mut client = endpoints.connect().await?;
    match verb {
        Verb::Create(_) => {
            let created = rows(&mut client, &statement, TIMEOUT).await?;
            let token = created.rows.first().and_then(|row| table::cell(&created, row, "Token"));
            // Only the token itself goes to standard output, so that scripts can store it.
            table::print(&token.context("the frontend sent no token")?)?;
        }
        Verb::List => table::print_rows(&rows(&mut client, &statement, TIMEOUT).await?)?,
        Verb::Revoke { .. } => {
            let response = execute(&mut client, &statement, TIMEOUT).await?;
            table::print(&format!("revoked at LSN {}", response.lsn))?;
        }
    }
    Ok(())
}

impl Create {
    fn statement(&self) -> anyhow::Result<String> {
        let mut statement = "CREATE TOKEN".to_owned();
        if let Some(user) = &self.of {
            let (name, host) = user.rsplit_once('@').unwrap_or((user.as_str(), "%"));
            statement += &format!(" FOR {}@{}", quote_string(name), quote_string(host));
        }
        if !self.roles.is_empty() {
            let roles: Vec<_> = self.roles.iter().map(|role| quote_string(role)).collect();
            statement += &format!(" ROLE {}", roles.join(", "));
        }
        if let Some(time) = &self.expires_in {
            let time = interval::to_sql(time, &[MINUTES, HOURS, DAYS])?;
            statement += &format!(" EXPIRES IN {time}");
        }
        if let Some(comment) = &self.comment {
            statement += &format!(" COMMENT {}", quote_string(comment));
        }
        Ok(statement)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn the_statement_names_what_the_arguments_name() {
        assert_eq!(Create::default().statement().unwrap(), "CREATE TOKEN");
        let create = Create {
            of: Some("etl@10.1.%".to_owned()),
            roles: vec!["writer".to_owned(), "o'hara".to_owned()],
            expires_in: Some("12h".to_owned()),
            comment: Some("nightly".to_owned()),
        };
        let statement = create.statement().unwrap();
        assert!(matches!(quorate_sql::host_statement(&statement), Ok(Some(_))), "{statement}");
        assert!(statement.starts_with("CREATE TOKEN FOR 'etl'@'10.1.%' ROLE 'writer', "));
        assert!(statement.ends_with(" EXPIRES IN 12 HOURS COMMENT 'nightly'"));
    }
}

//! `quorate branch`, `tag`, `merge` and `restore`: the versions of a catalog, for scripts. Each
//! command sends one statement.

use std::time::Duration;

use anyhow::anyhow;
use clap::{ArgGroup, Args, Subcommand};
use quorate::proto::client::execute_response::Body;
use quorate::proto::client::{Consistency, ExecuteRequest, ExecuteResponse, execute_request};
use quorate_sql::{quote_ident, quote_string};

use super::client::{Endpoints, result_set};
use super::sql::{Format, send};
use super::{Exit, exit, table};

/// The options that all four commands have.
#[derive(Args)]
struct Target {
    /// Name of the Iceberg catalog
    #[arg(long, global = true, default_value = "lake", value_name = "NAME")]
    catalog: String,
    /// Print the rows of the result as one line of JSON
    #[arg(long, global = true)]
    json: bool,
    /// Time limit, in seconds
    #[arg(long, global = true, default_value_t = 3600)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    timeout: u32,
    #[command(flatten)]
    endpoints: Endpoints,
}

impl Target {
    fn catalog(&self) -> String {
        quote_ident(&self.catalog)
    }

    /// Returns the words that name a branch or a tag.
    fn own(&self, name: &str) -> String {
        format!("{} ON CATALOG {}", quote_ident(name), self.catalog())
    }

    /// Runs a statement and prints its answer. The statement sees all that the earlier steps of a
    /// script have written, also through other frontends.
    async fn run(&self, statement: &str) -> Result<ExecuteResponse, Exit> {
        let request = ExecuteRequest {
            request: Some(execute_request::Request::Statement(statement.to_owned())),
            consistency: Consistency::Linearizable.into(),
            ..ExecuteRequest::default()
        };
        let format = if self.json { Format::Json } else { Format::Table };
        let mut client = self.endpoints.connect().await?;
        let timeout = Duration::from_secs(self.timeout.into());
        let response = send(&mut client, request, timeout, format).await?;
        // A script can parse the output of every command in the same way.
        if self.json && matches!(response.body, Some(Body::Affected(_)) | None) {
            table::print("[]").map_err(anyhow::Error::from)?;
        }
        Ok(response)
    }

    /// Runs a merge or a restore. A dry run only prints the plan, and fails unless each change has
    /// passed without a warning.
    async fn change(&self, statement: &str, is_dry_run: bool) -> Result<(), Exit> {
        if !is_dry_run {
            return self.run(statement).await.map(drop);
        }
        // Other commands succeed if their output is closed early. A gate must not.
        let plain = |exit: Exit| Exit::new(exit.code, anyhow!("{:#}", exit.error));
        let plan = self.run(&format!("EXPLAIN {statement}")).await.map_err(plain)?;
        if !plan.warnings.is_empty() {
            let error = anyhow!("the dry run has warnings: read them above. Nothing was changed");
            return Err(Exit::new(exit::NOT_CLEAN, error));
        }
        // The plan of a large change has no warning, and no verdict in its rows.
        let rows = result_set(plan, statement)?;
        let has = |row, column, value| table::cell(&rows, row, column).as_deref() == Some(value);
        let is_open = |row: &_| !has(*row, "Change", "none") && !has(*row, "Rules", "passed");
        match rows.rows.iter().filter(is_open).count() {
            0 => Ok(()),
            open => {
                let error = anyhow!(
                    "{open} of the changes have a conflict or a warning, or were not checked: the \
                     column Rules does not say passed. Nothing was changed"
                );
                Err(Exit::new(exit::NOT_CLEAN, error))
            }
        }
    }
}

#[derive(Args)]
pub struct Branch {
    #[command(flatten)]
    target: Target,
    #[command(subcommand)]
    verb: BranchVerb,
}

#[derive(Subcommand)]
enum BranchVerb {
    /// Create a branch; engines write to it as the warehouse CATALOG@NAME
    Create {
        #[command(flatten)]
        new: New,
        /// Drop the branch so long after its last write, such as 12h or never (default: 7d)
        #[arg(long, value_name = "TIME")]
        expire_after: Option<String>,
        /// First drop the branch that has this name, and discard its unmerged changes
        #[arg(long)]
        replace: bool,
    },
    /// List the branches
    List,
    /// Drop a branch, and discard its unmerged changes
    Drop(Old),
}

#[derive(Args)]
pub struct Tag {
    #[command(flatten)]
    target: Target,
    #[command(subcommand)]
    verb: TagVerb,
}

#[derive(Subcommand)]
enum TagVerb {
    /// Keep a point in time of all tables; engines read it as the warehouse CATALOG@NAME
    Create(New),
    /// List the tags
    List,
    /// Drop a tag; maintenance may then delete the files that only this tag has kept
    Drop(Old),
}

#[derive(Args)]
struct New {
    /// Name to give
    name: String,
    /// Point in time: a tag, a time, or a catalog version such as 1:4711 (default: now)
    #[arg(long, value_name = "POINT")]
    at: Option<String>,
}

impl New {
    fn statement(&self, kind: &str, target: &Target) -> String {
        let at = self.at.as_deref().map(|at| format!(" AS OF {}", quote_string(at)));
        format!("CREATE {kind} {}{}", target.own(&self.name), at.unwrap_or_default())
    }
}

#[derive(Args)]
struct Old {
    /// Name, as in the list
    name: String,
    /// Succeed also if nothing has this name
    #[arg(long)]
    if_exists: bool,
}

impl Old {
    fn statement(&self, kind: &str, target: &Target) -> String {
        let condition = if self.if_exists { " IF EXISTS" } else { "" };
        format!("DROP {kind}{condition} {}", target.own(&self.name))
    }
}

pub async fn branch(Branch { target, verb }: Branch) -> Result<(), Exit> {
    let statement = match verb {
        BranchVerb::Create { new, expire_after, replace } => {
            let property = |time| format!(" PROPERTIES ('expire-after' = {})", quote_string(time));
            let properties = expire_after.as_deref().map(property).unwrap_or_default();
            new.statement(if replace { "OR REPLACE BRANCH" } else { "BRANCH" }, &target)
                + &properties
        }
        BranchVerb::List => format!("SHOW BRANCHES FROM {}", target.catalog()),
        BranchVerb::Drop(old) => old.statement("BRANCH", &target),
    };
    target.run(&statement).await.map(drop)
}

pub async fn tag(Tag { target, verb }: Tag) -> Result<(), Exit> {
    let statement = match verb {
        TagVerb::Create(new) => new.statement("TAG", &target),
        TagVerb::List => format!("SHOW TAGS FROM {}", target.catalog()),
        TagVerb::Drop(old) => old.statement("TAG", &target),
    };
    target.run(&statement).await.map(drop)
}

#[derive(Args)]
pub struct Merge {
    /// Name of the branch
    branch: String,
    /// Rebase the branch's appends onto tables that have changed in the main catalog
    #[arg(long)]
    with_appends: bool,
    /// Only list the changes; exit with 4 unless each change passes without a warning
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
}

pub async fn merge(Merge { branch, with_appends, dry_run, target }: Merge) -> Result<(), Exit> {
    let (branch, appends) = (quote_ident(&branch), if with_appends { " WITH APPENDS" } else { "" });
    let statement = format!("MERGE BRANCH {branch} INTO {}{appends}", target.catalog());
    target.change(&statement, dry_run).await
}

#[derive(Args)]
#[command(group(ArgGroup::new("reach").required(true).multiple(true)))]
pub struct Restore {
    /// Point in time: a tag, a time, or a catalog version such as 1:4711
    point: String,
    /// Restore one table, given as DATABASE.TABLE, or by its own name together with --database
    #[arg(long, group = "reach", value_name = "NAME")]
    table: Option<String>,
    /// Restore one database, and drop the tables that were created in it since
    #[arg(long, group = "reach", value_name = "NAME")]
    database: Option<String>,
    /// Restore the whole catalog, and drop the tables that were created since
    #[arg(long, group = "reach", conflicts_with_all = ["table", "database"])]
    all: bool,
    /// Only list the changes; exit with 4 unless each change passes without a warning
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
}

pub async fn restore(arguments: Restore) -> Result<(), Exit> {
    let Restore { point, table, database, dry_run, target, .. } = &arguments;
    let (kind, parts) = match (database.as_deref(), table.as_deref()) {
        (Some(database), Some(table)) => ("TABLE", vec![database, table]),
        (Some(database), None) => ("DATABASE", vec![database]),
        (None, Some(table)) => {
            let error = || Exit::usage(anyhow!("name the database too: --table DATABASE.{table}"));
            let (database, table) = table.rsplit_once('.').ok_or_else(error)?;
            ("TABLE", vec![database, table])
        }
        (None, None) => {
            assert!(arguments.all, "the parser requires one of the three options");
            ("CATALOG", Vec::new())
        }
    };
    let parts: String = parts.iter().map(|part| format!(".{}", quote_ident(part))).collect();
    let statement =
        format!("RESTORE {kind} {}{parts} TO {}", target.catalog(), quote_string(point));
    target.change(&statement, *dry_run).await
}

//! `quorate branch`, `tag`, `merge` and `restore`: the versions of a catalog, for scripts. Each
//! command sends one statement.

use std::time::Duration;

use anyhow::anyhow;
use clap::{ArgGroup, Args, Subcommand};
use quorate::proto::client::execute_response::Body;
use quorate::proto::client::{Consistency, ExecuteRequest, ExecuteResponse, execute_request};
use quorate_refusal::failure_in;
use quorate_sql::{quote_ident, quote_string};

use crate::client::{Endpoints, latest_rows, result_set};
use crate::sql::{Format, send};
use crate::{Exit, exit, lasting, table};

mod merged_branch;
mod verdict;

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

    /// Returns the name of a branch or a point in time, which may be given as `CATALOG@NAME`.
    fn version<'n>(&self, name: &'n str) -> &'n str {
        name.strip_prefix(&format!("{}@", self.catalog)).unwrap_or(name)
    }

    /// Returns the name of a database, which may be given as `CATALOG.NAME`. A database whose own
    /// name begins like that goes first, now or at the point in time.
    async fn database<'n>(&self, name: &'n str, point: &str) -> Result<&'n str, Exit> {
        let Some(rest) = name.strip_prefix(&format!("{}.", self.catalog)) else { return Ok(name) };
        let mut client = self.endpoints.connect().await?;
        for state in [self.catalog.clone(), format!("{}@{point}", self.catalog)] {
            let statement = format!("SHOW DATABASES FROM {}", quote_ident(&state));
            let all = latest_rows(&mut client, &statement, self.time_limit()).await?;
            if all.rows.iter().flat_map(|row| &row.values).any(|it| table::text(it) == name) {
                return Ok(name);
            }
        }
        Ok(rest)
    }

    fn time_limit(&self) -> Duration {
        Duration::from_secs(self.timeout.into())
    }

    /// Creates a branch, and prints only its pinned name.
    async fn pin(&self, creation: &str) -> Result<(), Exit> {
        let mut client = self.endpoints.connect().await?;
        let statement = format!("{creation} RETURNING VERSION");
        let rows = latest_rows(&mut client, &statement, self.time_limit()).await?;
        let name = rows.rows.first().and_then(|row| table::cell(&rows, row, "PinnedName"));
        let name = name.ok_or_else(|| anyhow!("the catalog has named no branch"))?;
        Ok(table::print(&name).map_err(anyhow::Error::from)?)
    }

    /// Returns the words that name a branch or a tag.
    fn own(&self, name: &str) -> String {
        format!("{} ON CATALOG {}", quote_ident(self.version(name)), self.catalog())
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
        let response = send(&mut client, request, self.time_limit(), format).await;
        if let Some(why) = response.as_ref().err().and_then(failure_in).filter(|_| self.json) {
            let error = serde_json::json!({ "code": why.code, "message": why.message });
            // The exit code must be that of the statement, also if the output is closed.
            _ = table::print(&error.to_string());
        }
        let response = match response {
            Ok(response) => response,
            Err(error) => return Err(super::explain_refusal(&mut client, error).await.into()),
        };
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
        let has_warnings = !plan.warnings.is_empty();
        let rows = result_set(plan, statement)?;
        verdict::check(&rows)?;
        if has_warnings {
            let error = anyhow!("the dry run has warnings: read them above. Nothing was changed");
            return Err(Exit::new(exit::NOT_CLEAN, error));
        }
        // The plan of a large restore has no warning, and no verdict in its rows.
        let has = |row, column, value| table::cell(&rows, row, column).as_deref() == Some(value);
        let is_open = |row: &_| !has(*row, "Change", "none") && !has(*row, "Rules", "passed");
        match rows.rows.iter().filter(is_open).count() {
            0 => {
                verdict::tell_success(&rows);
                Ok(())
            }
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
        /// Drop the branch so long after its last write, even with unmerged changes, such as 12h
        #[arg(long, value_name = "TIME")]
        expire_after: Option<String>,
        /// First drop the branch that has this name, and discard its unmerged changes
        #[arg(long)]
        replace: bool,
        /// Print a name such as nightly~4711, which never means a later branch of the same name
        #[arg(long, conflicts_with = "json")]
        pin: bool,
    },
    #[command(external_subcommand)]
    Other(Vec<String>),
    /// List the branches
    List,
    /// Drop a branch, and discard its unmerged changes
    Drop {
        #[command(flatten)]
        old: Old,
        #[command(flatten)]
        condition: Condition,
    },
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
    #[command(external_subcommand)]
    Other(Vec<String>),
    /// List the tags
    List,
    /// Drop a tag; maintenance may then delete the files that only this tag has kept
    Drop(Old),
}

#[derive(Args)]
struct Condition {
    /// Fail unless the branch still has this version, from `diff --gate` or `merge --dry-run`. A
    /// merge also fails if main would get other changes than the diff of that version has
    #[arg(long, value_name = "VERSION")]
    if_version: Option<String>,
}

impl Condition {
    /// Returns the version without the blanks that a file adds.
    fn version(&self) -> Option<&str> {
        self.if_version.as_deref().map(str::trim)
    }

    fn clause(&self) -> String {
        let version = self.version().map(quote_string);
        version.map(|it| format!(" IF VERSION {it}")).unwrap_or_default()
    }
}

/// Answers a command whose first word is no verb, such as `quorate tag v2`.
fn without_verb(kind: &str, words: &[String]) -> Exit {
    let word = words.first().map_or("", String::as_str);
    Exit::usage(anyhow!(
        "'{word}' is none of create, list and drop; for a new {kind}, run: quorate {kind} create {word}"
    ))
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
        let at =
            self.at.as_deref().map(|at| format!(" AS OF {}", quote_string(target.version(at))));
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
    let note = match &verb {
        BranchVerb::Create { replace: true, .. } => {
            Some("any earlier branch of this name is discarded, with its unmerged changes")
        }
        BranchVerb::Drop { .. } => Some("any unmerged changes of the branch are discarded"),
        _ => None,
    };
    run_branch(&target, verb).await?;
    note.inspect(|note| lasting::tell(note));
    Ok(())
}

async fn run_branch(target: &Target, verb: BranchVerb) -> Result<(), Exit> {
    let statement = match verb {
        BranchVerb::Create { new, expire_after, replace, pin } => {
            let property = |time| format!(" PROPERTIES ('expire-after' = {})", quote_string(time));
            let properties = expire_after.as_deref().map(property).unwrap_or_default();
            let kind = if replace { "OR REPLACE BRANCH" } else { "BRANCH" };
            let creation = new.statement(kind, target) + &properties;
            if pin {
                return target.pin(&creation).await;
            }
            creation
        }
        BranchVerb::List => format!("SHOW BRANCHES FROM {}", target.catalog()),
        BranchVerb::Drop { old, condition } => {
            old.statement("BRANCH", target) + &condition.clause()
        }
        BranchVerb::Other(words) => return Err(without_verb("branch", &words)),
    };
    target.run(&statement).await.map(drop)
}

pub async fn tag(Tag { target, verb }: Tag) -> Result<(), Exit> {
    let statement = match verb {
        TagVerb::Create(new) => new.statement("TAG", &target),
        TagVerb::List => format!("SHOW TAGS FROM {}", target.catalog()),
        TagVerb::Drop(old) => {
            target.run(&old.statement("TAG", &target)).await?;
            lasting::tell("maintenance may now delete the files that only this tag has kept");
            return Ok(());
        }
        TagVerb::Other(words) => return Err(without_verb("tag", &words)),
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
    #[command(flatten)]
    condition: Condition,
    /// Only list the changes; exit with 4 unless each change passes without a warning
    #[arg(long)]
    dry_run: bool,
    /// Drop the merged branch, unless it has changed again. If the drop fails, only warn
    #[arg(long, conflicts_with = "dry_run")]
    drop: bool,
    #[command(flatten)]
    target: Target,
}

pub async fn merge(
    Merge { branch, with_appends, condition, dry_run, drop, target }: Merge,
) -> Result<(), Exit> {
    let branch = target.version(&branch);
    let (name, appends) = (quote_ident(branch), if with_appends { " WITH APPENDS" } else { "" });
    let statement =
        format!("MERGE BRANCH {name} INTO {}{appends}{}", target.catalog(), condition.clause());
    if !drop {
        return target.change(&statement, dry_run).await;
    }

    // Without a condition too, a write that follows the merge must not go with the branch.
    let version = match condition.version() {
        Some(reviewed) => Some(reviewed.to_owned()),
        None => merged_branch::present_version(&target, branch).await?,
    };
    target.run(&statement).await?;

    // A scheduler would repeat a job that fails here, and so publish its rows twice.
    if let Err(exit) = merged_branch::drop(&target, branch, version.as_deref()).await {
        let why = exit.error;
        table::print_error(&format!("warning: {branch} is merged, but not dropped: {why:#}"));
    }
    Ok(())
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
    /// Fail if the restore would overwrite a change made after this version, from `--dry-run`
    #[arg(long, value_name = "VERSION")]
    if_version: Option<String>,
    /// Only list the changes; exit with 4 unless each change passes without a warning
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
}

pub async fn restore(arguments: Restore) -> Result<(), Exit> {
    let Restore { point, table, database, dry_run, target, .. } = &arguments;
    let point = target.version(point);
    let (kind, mut parts) = match (database.as_deref(), table.as_deref()) {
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
    if let Some(database) = parts.first_mut() {
        *database = target.database(database, point).await?;
    }
    let parts: String = parts.iter().map(|part| format!(".{}", quote_ident(part))).collect();
    let (catalog, point) = (target.catalog(), quote_string(point));
    let condition = Condition { if_version: arguments.if_version.clone() }.clause();
    let statement = format!("RESTORE {kind} {catalog}{parts} TO {point}{condition}");
    target.change(&statement, *dry_run).await
}

//! `quorate diff`: the changes on a branch, or between two points in time.
//!
//! This program links no query engine. It reads the login, finds the console's address, and then
//! replaces itself with the wheel's script `quorate-diff`, which `python/quorate/_diff/command.py`
//! implements. So the output, the signals and the exit code are those of the script.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::{ArgGroup, Args};

use super::script;
use crate::Exit;
use crate::client::{Connector, Endpoints, port};
use crate::login::{Credentials, PASSWORD, TOKEN};

const SCRIPT: &str = "quorate-diff";
/// Time limit for the question about the console's port.
const TIMEOUT: Duration = Duration::from_secs(30);

const EXAMPLES: &str = "Examples:
  quorate diff --branch nightly --key shop.products=product_id
  quorate diff last_week --table shop.orders --json
  version=$(quorate diff --branch nightly --gate) &&
    quorate merge nightly --if-version $version --drop

The exit code is 1 if a table could not be compared in full.";

#[derive(Args)]
#[command(group(ArgGroup::new("compared").required(true)), after_help = EXAMPLES)]
pub struct Arguments {
    /// Earlier point in time: a tag, a time, or a catalog version such as 1:4711
    #[arg(group = "compared")]
    since: Option<String>,
    /// Later point in time (default: now)
    until: Option<String>,
    /// Show the changes on this branch since it left main
    #[arg(long, group = "compared", value_name = "NAME")]
    branch: Option<String>,
    /// Compare only this table or view, given as DATABASE.TABLE; can be repeated
    #[arg(long, value_name = "NAME")]
    table: Vec<String>,
    /// Compare only this database, with the databases within it
    #[arg(long, value_name = "NAME")]
    database: Option<String>,
    /// Pair the old and new rows of a table by these columns, separated by commas; can be repeated
    /// (default: the table's primary key)
    #[arg(long, value_name = "TABLE=COLUMNS")]
    key: Vec<String>,
    /// Change a limit, as in sample=50 or bytes=10GiB; can be repeated. The limits are tables,
    /// sample, files, bytes, rows, listed_files, memory_bytes and disk_bytes
    #[arg(long, value_name = "NAME=NUMBER")]
    limit: Vec<String>,
    /// Exit with 4 if there are differences
    #[arg(long)]
    exit_code: bool,
    /// Exit with 4 unless the diff is complete, no table loses all rows, and the merge would pass.
    /// Print the diff to standard error, and the reviewed version for `merge --if-version`
    #[arg(long, conflicts_with_all = ["since", "table", "database", "exit_code", "json"])]
    gate: bool,
    /// Let the gate pass although this table is emptied or dropped; can be repeated
    #[arg(long, requires = "gate", value_name = "TABLE")]
    may_empty: Vec<String>,
    /// Let the gate pass although the merge would warn
    #[arg(long, requires = "gate")]
    allow_warnings: bool,
    /// Let the gate try the merge as `merge --with-appends` runs it
    #[arg(long, requires = "gate")]
    with_appends: bool,
    /// Name of the Iceberg catalog
    #[arg(long, default_value = "lake", value_name = "NAME")]
    catalog: String,
    /// Print the diff as one line of JSON
    #[arg(long)]
    json: bool,
    /// Address of the console, such as https://fe1:8030, to use instead of --endpoints (default:
    /// ask a frontend for it)
    #[arg(long, env = "QUORATE_CONSOLE", hide_env_values = true, value_name = "URL")]
    console: Option<String>,
    #[command(flatten)]
    endpoints: Endpoints,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Some(script) = script::candidates(SCRIPT).into_iter().next() else {
        return Err(Exit::usage(anyhow!(
            "a diff needs the script {SCRIPT}, beside this program or in PATH; install the wheel \
             of Quorate with its extra: pip install 'FILE.whl[clients]'"
        )));
    };
    let connector = arguments.endpoints.connector().await?;
    let console = match arguments.console.clone().filter(|url| !url.is_empty()) {
        // Other users of the machine could read it among the arguments of the script.
        Some(url) if url.contains('@') => {
            let error = anyhow!("the console's address has a login; use --user or --token-file");
            return Err(Exit::usage(error));
        }
        Some(url) => url,
        None => ask_for_console(&arguments.endpoints, &connector).await?,
    };
    let mut command = Command::new(&script);
    command.arg(format!("--console={console}")).stdin(Stdio::null());
    pass_login(&mut command, connector.credentials());
    // The CA of a frontend on this machine must not be forced on a console without TLS.
    let ca_file = if console.starts_with("https://") { connector.ca_file() } else { None };
    arguments.pass(&mut command, arguments.endpoints.login.ca_file.as_deref().or(ca_file));
    let error = command.exec();
    Err(Exit::usage(anyhow!("cannot start {}: {error}; install the wheel again", script.display())))
}

/// Returns the address of the console of the first frontend that answers.
async fn ask_for_console(endpoints: &Endpoints, connector: &Connector) -> Result<String, Exit> {
    let mut client = endpoints.reach(connector).await?;
    let found = port(&mut client, "http_port", TIMEOUT).await?;
    let address = client.address();
    let found = found.with_context(|| format!("{address} names no http_port; use --console"))?;
    let (url, _) = connector.http(address, found)?;
    Ok(url)
}

/// Gives the script the chosen login and no other. The secret goes into the environment, which
/// other users cannot read.
fn pass_login(command: &mut Command, credentials: &Credentials) {
    command.env_remove(PASSWORD).env_remove(TOKEN);
    match credentials {
        Credentials::None => {}
        Credentials::Password { user, password } => {
            command.arg(format!("--user={user}")).env(PASSWORD, password);
        }
        Credentials::Token(token) => {
            command.env(TOKEN, token);
        }
    }
}

impl Arguments {
    /// Adds the remaining arguments, in a form in which no value can be taken for an option.
    fn pass(&self, command: &mut Command, ca_file: Option<&Path>) {
        command.arg(format!("--catalog={}", self.catalog));
        command.args(self.branch.iter().map(|branch| format!("--branch={branch}")));
        command.args(self.database.iter().map(|database| format!("--database={database}")));
        for (name, values) in [("table", &self.table), ("key", &self.key), ("limit", &self.limit)] {
            command.args(values.iter().map(|value| format!("--{name}={value}")));
        }
        let cert_file = self.endpoints.login.cert_file.as_deref();
        for (option, file) in [("--ca-file=", ca_file), ("--cert-file=", cert_file)] {
            if let Some(file) = file {
                let mut argument = OsString::from(option);
                argument.push(file);
                command.arg(argument);
            }
        }
        command.args(self.json.then_some("--json")).args(self.exit_code.then_some("--exit-code"));
        command.args(self.gate.then_some("--gate"));
        command.args(self.may_empty.iter().map(|table| format!("--may-empty={table}")));
        command.args(self.allow_warnings.then_some("--allow-warnings"));
        command.args(self.with_appends.then_some("--with-appends"));
        if let Some(since) = &self.since {
            command.arg("--").arg(since).args(&self.until);
        }
    }
}

//! The standard `mariadb` command line client.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use crate::Frontend;

/// The row that follows the answer to a statement of a [`Connection`].
const MARK: &str = "the answer ends here";

/// Runs statements on one frontend. Each call opens a new connection.
#[derive(Clone)]
pub struct Mariadb {
    host: String,
    port: u16,
    user: String,
    password: String,
    /// More arguments of the client.
    arguments: Vec<String>,
}

/// A connection that stays open between its statements.
pub struct Connection {
    client: Child,
    /// `None` after the last statement.
    input: Option<ChildStdin>,
    output: BufReader<ChildStdout>,
}

/// The output of the client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output {
    /// Rows of the result sets, each after a line of column names. Columns are separated by tabs.
    pub text: String,
}

impl Mariadb {
    /// Creates a client for a MySQL port of 127.0.0.1.
    pub fn new(port: u16) -> Self {
        Self::at("127.0.0.1", port)
    }

    /// Creates a client for a host and a MySQL port. It logs in as `root` without a password.
    pub fn at(host: &str, port: u16) -> Self {
        let (user, password) = ("root".to_owned(), String::new());
        Self { host: host.to_owned(), port, user, password, arguments: Vec::new() }
    }

    /// Returns a client for the same frontend that logs in as another user.
    #[must_use]
    pub fn login(&self, user: &str, password: &str) -> Self {
        let (user, password) = (user.to_owned(), password.to_owned());
        Self { user, password, ..self.clone() }
    }

    /// Adds arguments of the client, such as `--ssl-ca=..`.
    #[must_use]
    pub fn with(mut self, arguments: &[String]) -> Self {
        self.arguments.extend_from_slice(arguments);
        self
    }

    /// Returns the client program with the arguments for the connection.
    fn command(&self) -> Command {
        let mut command = Command::new("mariadb");
        command.args(["--no-defaults", "-h", &self.host, "-P", &self.port.to_string()]);
        command.args(["-u", &self.user, "--batch", "--raw", "--connect-timeout=5"]);
        command.args(&self.arguments);
        if !self.password.is_empty() {
            command.arg(format!("--password={}", self.password));
        }
        command
    }

    /// Opens a connection for several statements.
    ///
    /// # Panics
    /// If the `mariadb` client is not installed.
    pub fn open(&self) -> Connection {
        let client = self.command();
        // The shell sends errors the same way as rows, so that they stay in order.
        let mut shell = Command::new("sh");
        shell.args(["-c", "exec \"$0\" \"$@\" 2>&1"]).arg(client.get_program());
        shell.args(client.get_args()).args(["--force", "--unbuffered", "--skip-reconnect"]);
        let client = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut client = client.expect("there is a shell");
        let input = client.stdin.take();
        let output = BufReader::new(client.stdout.take().expect("the output is piped"));
        Connection { client, input, output }
    }

    /// Runs statements and returns their rows.
    ///
    /// # Errors
    /// The client's standard error, if a statement fails.
    ///
    /// # Panics
    /// If the `mariadb` client is not installed.
    pub fn run(&self, statements: &str) -> Result<Output, String> {
        let output = self.command().args(["-e", statements]).output();
        let output = output.expect("the mariadb client is installed: `make setup` does it");
        if output.status.success() {
            Ok(Output { text: String::from_utf8_lossy(&output.stdout).into_owned() })
        } else {
            Err(String::from_utf8_lossy(&output.stderr).trim().to_owned())
        }
    }

    /// Returns the output of `mysqldump` with these arguments, without comments.
    ///
    /// # Panics
    /// If it fails or complains.
    #[track_caller]
    pub fn dump(&self, arguments: &[&str]) -> String {
        self.run_tool("mysqldump", &[&["--skip-comments"][..], arguments].concat())
    }

    /// Returns the output of `mariadb-show` with these arguments.
    ///
    /// # Panics
    /// If it fails or complains.
    #[track_caller]
    pub fn show(&self, arguments: &[&str]) -> String {
        self.run_tool("mariadb-show", arguments)
    }

    #[track_caller]
    fn run_tool(&self, program: &str, arguments: &[&str]) -> String {
        let mut command = Command::new(program);
        command.args(["--no-defaults", "-h", &self.host, "-P", &self.port.to_string()]);
        command.args(["-u", &self.user]).args(arguments);
        if !self.password.is_empty() {
            command.arg(format!("--password={}", self.password));
        }
        let output = command.output().expect("the tool is installed: `make setup` does it");
        let complaint = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && complaint.is_empty(), "{arguments:?}: {complaint}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Runs a script as `mariadb < script` does, and returns its rows.
    ///
    /// # Panics
    /// If a statement fails.
    #[track_caller]
    pub fn load(&self, script: &str) -> Output {
        let file = tempfile::NamedTempFile::new().expect("a test may create files");
        std::fs::write(file.path(), script).expect("a test may write files");
        let output = self.command().stdin(file.reopen().expect("the file exists")).output();
        let output = output.expect("the mariadb client is installed: `make setup` does it");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Output { text: String::from_utf8_lossy(&output.stdout).into_owned() }
    }

    /// Runs statements that must succeed.
    ///
    /// # Panics
    /// If a statement fails.
    #[track_caller]
    pub fn ok(&self, statements: &str) -> Output {
        self.run(statements).unwrap_or_else(|error| panic!("{statements}: {error}"))
    }

    /// Runs statements of which one must fail. The error text must contain `expected`. Returns the
    /// error text, without the statement that the client prints before it.
    ///
    /// # Panics
    /// If all statements succeed, or the error is another one.
    #[track_caller]
    pub fn error(&self, statements: &str, expected: &str) -> String {
        match self.run(statements) {
            Ok(output) => panic!("{statements} succeeded: {}", output.text),
            Err(printed) => {
                let error = printed.rfind("\nERROR ").map_or(&*printed, |at| &printed[at + 1..]);
                assert!(error.contains(expected), "{statements}: '{expected}' is not in: {error}");
                error.to_owned()
            }
        }
    }

    /// Returns the databases whose names match `pattern`, by a linearizable read.
    ///
    /// # Panics
    /// If the frontend cannot answer the read.
    #[track_caller]
    pub fn databases(&self, pattern: &str) -> Vec<String> {
        let read = "SET read_consistency = 'linearizable'; SHOW DATABASES LIKE";
        let shown = self.ok(&format!("{read} '{pattern}'"));
        shown.rows().iter().map(|row| row[0].to_owned()).collect()
    }
}

impl Connection {
    /// Runs a statement. Returns its rows, after a line of column names, or its error.
    ///
    /// # Panics
    /// If the connection ends.
    pub fn run(&mut self, statement: &str) -> String {
        self.write(&format!("{statement};\nSELECT '{MARK}' AS mark;\n"));
        let mut text = String::new();
        while !text.ends_with(&format!("mark\n{MARK}\n")) {
            let read = self.output.read_line(&mut text).expect("the output is text");
            assert!(read > 0, "the connection ended: {text}");
        }
        text.truncate(text.len() - "mark\n\n".len() - MARK.len());
        text
    }

    /// Runs a last statement. Returns everything that the client prints until it ends.
    ///
    /// # Panics
    /// If the client does not read the statement.
    pub fn finish(mut self, statement: &str) -> String {
        self.write(&format!("{statement};\n"));
        drop(self.input.take());
        let mut text = String::new();
        self.output.read_to_string(&mut text).expect("the output is text");
        text
    }

    fn write(&mut self, statements: &str) {
        let input = self.input.as_mut().expect("there was no last statement");
        input.write_all(statements.as_bytes()).expect("the client reads statements");
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let _ = self.client.kill();
        let _ = self.client.wait();
    }
}

impl Output {
    /// Returns the rows without the line of column names.
    pub fn rows(&self) -> Vec<Vec<&str>> {
        self.text.lines().skip(1).map(|line| line.split('\t').collect()).collect()
    }

    /// Returns one column of all rows. The client prints no column names if there are no rows.
    ///
    /// # Panics
    /// If there is no column with this name.
    pub fn column(&self, name: &str) -> Vec<&str> {
        let mut lines = self.text.lines();
        let Some(names) = lines.next() else { return Vec::new() };
        let names: Vec<_> = names.split('\t').collect();
        let at = names.iter().position(|known| *known == name);
        let at = at.unwrap_or_else(|| panic!("no column {name} in {names:?}"));
        lines.filter_map(|line| line.split('\t').nth(at)).collect()
    }

    /// Returns the value of `column` in the first row that has `value` in the column `key`.
    ///
    /// # Panics
    /// If there is no column with one of these names.
    pub fn cell(&self, (key, value): (&str, &str), column: &str) -> Option<&str> {
        let at = self.column(key).iter().position(|found| *found == value)?;
        Some(self.column(column)[at])
    }

    /// Returns the value of `column` in the row of a frontend, from the output of `SHOW FRONTENDS`,
    /// or `None` if the frontend is not shown.
    ///
    /// # Panics
    /// If there is no column with this name.
    pub fn of_frontend(&self, frontend: &Frontend, column: &str) -> Option<&str> {
        self.cell(("EditLogPort", &frontend.edit_log_port().to_string()), column)
    }

    /// Returns the applied LSN and the state digest in the first row of `SHOW FRONTENDS`.
    ///
    /// # Panics
    /// If the first frontend has not applied any entry, or does not answer.
    pub fn position(&self) -> (u64, String) {
        let lsn = self.column("AppliedLsn")[0].parse().expect("the applied LSN is a number");
        (lsn, self.column("StateDigest")[0].to_owned())
    }
}

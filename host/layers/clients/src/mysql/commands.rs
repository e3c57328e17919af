//! Execution of the client's commands.

use std::collections::btree_map::Entry;

use mysql_common::constants::{CapabilityFlags, StatusFlags};
use quorate_sql::{like_match, split};
use quorate_wire::{Body, Codec, Column, ColumnType, Failure, Reply, Rows, Value, errors};

use crate::mysql::channel::Broken;
use crate::mysql::column::{put_definition, put_text};
use crate::mysql::command::Command;
use crate::mysql::connection::{Connection, End};
use crate::mysql::handshake;
use crate::mysql::reply::OK;
use crate::mysql::resultset::{Encoding, put_columns, put_rows};
use crate::mysql::statement::Binding;
use crate::session::{Description, unknown_statement};

impl Connection {
    /// Executes a command and adds the reply to the output buffer.
    pub async fn handle(&mut self, command: Command<'_>) -> Result<(), End> {
        match command {
            Command::Query(text) => self.query(text).await?,
            Command::Prepare(text) => self.prepare(text).await?,
            Command::Execute(id, payload) => self.execute(id, payload).await?,
            Command::SendLongData(id, parameter, piece) => {
                // This command has no reply, not even for an unknown statement.
                if let Some(binding) = self.bindings.get_mut(&id) {
                    binding.append(parameter, piece, self.session.memory());
                }
            }
            Command::Close(id) => {
                self.bindings.remove(&id);
                self.session.close_prepared(id);
            }
            Command::ResetStatement(id) => match self.bindings.get_mut(&id) {
                Some(binding) => {
                    binding.reset();
                    self.put_ok();
                }
                None => self.put_error(&unknown_statement(id, "mysql_stmt_reset")),
            },
            Command::Ping => self.put_ok(),
            Command::Quit => return Err(End::Silent),
            Command::InitDb(name) => {
                let result = self.channel.while_open(self.session.use_database(name)).await?;
                self.answer(result, Encoding::Text, StatusFlags::empty(), None).await?;
            }
            Command::FieldList(table, pattern) => self.list_fields(table, pattern).await?,
            Command::Statistics => {
                let line = self.session.sessions().statistics();
                self.channel.put(|out| out.extend_from_slice(line.as_bytes()));
            }
            Command::ProcessKill(id) => self.query(&format!("KILL {id}")).await?,
            Command::ChangeUser(payload) => {
                let credentials = handshake::change_user(payload, self.capabilities);
                self.authenticate(credentials.map_err(End::Farewell)?).await?;
                self.put_ok();
            }
            Command::ResetConnection => {
                self.session.reset();
                self.bindings.clear();
                self.put_ok();
            }
            Command::SetMultiStatements(on) => {
                self.capabilities.set(CapabilityFlags::CLIENT_MULTI_STATEMENTS, on);
                self.put_end();
            }
        }
        Ok(())
    }

    /// Runs the statements of a text in order and stops after the first that fails. Cancels the
    /// running statement if the client disconnects.
    async fn query(&mut self, text: &str) -> Result<(), Broken> {
        let several = self.capabilities.contains(CapabilityFlags::CLIENT_MULTI_STATEMENTS);
        // If the text cannot be split, it is run as one statement. The component that runs it then
        // reports the syntax error.
        let statements = match split(text) {
            Ok(statements) if several && !statements.is_empty() => statements,
            _ => vec![text],
        };
        let last = statements.len() - 1;
        for (index, statement) in statements.into_iter().enumerate() {
            let result = match is_local_load(statement) {
                true => {
                    Err(Failure::of(errors::LOCAL_LOAD_DISABLED, "Loading local data is disabled"))
                }
                false => self.channel.while_open(self.session.execute(statement)).await?,
            };
            let more = match index < last {
                true => StatusFlags::SERVER_MORE_RESULTS_EXISTS,
                false => StatusFlags::empty(),
            };
            let failed = result.is_err();
            self.answer(result, Encoding::Text, more, Some(statement)).await?;
            if failed || self.session.killed().is_cancelled() {
                break;
            }
        }
        Ok(())
    }

    /// Lists the columns of a table, with which the `mariadb` client completes names.
    async fn list_fields(&mut self, table: &str, pattern: &str) -> Result<(), Broken> {
        let columns = match self.channel.while_open(self.session.table_columns(table)).await? {
            Ok(columns) => columns,
            Err(failure) => {
                self.put_error(&failure);
                return Ok(());
            }
        };
        let is_wanted = |it: &&Column| pattern.is_empty() || like_match(pattern, &it.name, true);
        for column in columns.iter().filter(is_wanted) {
            // Each definition is followed by the default of its column.
            self.channel.put(|out| {
                put_definition(out, column);
                put_text(out, &Value::Null);
            });
            self.channel.flush_if_full().await?;
        }
        self.put_end();
        Ok(())
    }

    async fn prepare(&mut self, text: &str) -> Result<(), Broken> {
        let described = self.channel.while_open(self.session.prepare(text)).await?;
        let Description { id, parameters, columns } = match described {
            Ok(description) => description,
            Err(failure) => {
                self.put_error(&failure);
                return Ok(());
            }
        };
        self.bindings.insert(id, Binding::new(parameters));
        let tail = self.tail(false);
        self.channel.put(|out| {
            out.push(OK);
            out.extend_from_slice(&id.to_le_bytes());
            // The number of columns is always far below this limit.
            let count = u16::try_from(columns.len()).unwrap_or(u16::MAX);
            out.extend_from_slice(&count.to_le_bytes());
            out.extend_from_slice(&parameters.to_le_bytes());
            out.push(0);
            out.extend_from_slice(&tail.warnings.to_le_bytes());
        });
        let parameters = vec![Column::new("?", ColumnType::Text); usize::from(parameters)];
        for columns in [parameters, columns] {
            if !columns.is_empty() {
                put_columns(&mut self.channel, &columns, &tail).await?;
            }
        }
        Ok(())
    }

    async fn execute(&mut self, id: u32, payload: &[u8]) -> Result<(), Broken> {
        let values = match self.bindings.entry(id) {
            Entry::Occupied(mut binding) => binding.get_mut().values(payload),
            Entry::Vacant(_) => Err(unknown_statement(id, "mysqld_stmt_execute")),
        };
        let result = match values {
            Ok(values) => {
                self.channel.while_open(self.session.execute_prepared(id, &values)).await?
            }
            Err(failure) => Err(failure),
        };
        self.answer(result, Encoding::Binary, StatusFlags::empty(), None).await
    }

    /// Adds the result of a statement to the output buffer.
    async fn answer(
        &mut self,
        result: Result<Reply, Failure>,
        encoding: Encoding,
        more: StatusFlags,
        statement: Option<&str>,
    ) -> Result<(), Broken> {
        let body = match result {
            Ok(reply) => reply.body,
            Err(failure) => {
                self.put_error(&failure);
                return Ok(());
            }
        };
        let mut tail = self.tail(matches!(body, Body::Done { .. }) || self.rows_end_with_ok());
        tail.status |= more;
        let rows = match body {
            Body::Done { affected } => {
                if let Some(note) = statement.and_then(crate::session::lasting::of_statement) {
                    tail.info = format!("note: {note}");
                }
                self.channel.put(|out| tail.ok(out, affected));
                return Ok(());
            }
            Body::Rows(rows) => rows,
            Body::Bytes(bytes) => one_value(bytes),
            Body::Http(answer) => one_value(answer.pack()),
        };
        put_rows(&mut self.channel, rows, encoding, &tail).await
    }

    fn put_end(&mut self) {
        let tail = self.tail(self.rows_end_with_ok());
        self.channel.put(|out| tail.end(out));
    }

    fn rows_end_with_ok(&self) -> bool {
        self.capabilities.contains(CapabilityFlags::CLIENT_DEPRECATE_EOF)
    }
}

/// Returns a result set with the answer to a request that was no SQL.
fn one_value(reply: Vec<u8>) -> Rows {
    Rows {
        columns: vec![Column::new("reply", ColumnType::Bytes)],
        rows: vec![vec![Value::Bytes(reply)]],
    }
}

/// Returns whether a statement would ask the client to send a local file.
fn is_local_load(sql: &str) -> bool {
    let mut words = sql.split_ascii_whitespace();
    let mut is = |names: &[&str]| {
        words.next().is_some_and(|word| names.iter().any(|name| name.eq_ignore_ascii_case(word)))
    };
    is(&["LOAD"]) && is(&["DATA", "XML"]) && is(&["LOCAL"])
}

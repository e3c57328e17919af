//! Executes `SET`. Its assignments run in order and take effect together, or not at all.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_sql::{Assignment, Scope, SetValue, TransactionMode};
use quorate_wire::{Body, ErrorCode, Failure, Reply, Value, Warning, errors};

use crate::query;
use crate::session::running::{Effect, Running};
use crate::session::variables::{
    Access, COLLATIONS, Charset, SessionValues, Values, Variable, charset, collation, setting,
    text, unset, variable,
};
use crate::session::{Session, Statement, StatementContext, unsupported};

/// Maximum number of user variables (`@x`) of a session. Setting more fails with error 1041.
const USER_VARIABLES_MAX: usize = 1024;

/// Maximum memory of all user variables of a session, in bytes. Setting more fails with error 1041.
const USER_VARIABLES_BYTES_MAX: usize = 1 << 20;

/// Pairs of names that stand for one variable.
const ALIASES: &[[&str; 2]] = &[
    ["transaction_isolation", "tx_isolation"],
    ["transaction_read_only", "tx_read_only"],
    ["last_insert_id", "identity"],
];

/// The variables after the assignments so far. They replace the session's variables once all
/// assignments have succeeded.
struct Draft {
    values: Values,
    user_values: Values,
    /// The global variables before the statement.
    defaults: Values,
    /// The changes of global variables.
    globals: BTreeMap<&'static str, Value>,
    warnings: Vec<Warning>,
}

impl Session {
    pub(super) async fn set(
        &mut self,
        assignments: Vec<Assignment>,
        running: &Running,
    ) -> Result<Reply, Failure> {
        let mut draft = self.draft();
        for assignment in assignments {
            match assignment {
                Assignment::Variable { scope, name, value } => {
                    let value = match value {
                        SetValue::Default => None,
                        // A bare word, such as `ON`, is the value itself.
                        SetValue::Word(word) => Some(Value::Text(word)),
                        value => Some(self.resolve(&mut draft, value, running).await?),
                    };
                    draft.assign(scope, &name, value)?;
                }
                Assignment::User { name, value } => {
                    let value = self.resolve(&mut draft, value, running).await?;
                    draft.assign_user(&name, value)?;
                }
                Assignment::Names { charset, collation } => {
                    draft.names(charset.as_deref(), collation.as_deref())?;
                }
                Assignment::CharacterSet(charset) => draft.character_set(charset.as_deref())?,
            }
        }
        // Charge the larger of the old and the new user variables. The session keeps the old ones
        // if the cluster refuses a change of a global variable.
        let bytes_max = bytes(&draft.user_values).max(bytes(&self.user_values));
        self.user_values_held.resize(bytes_max)?;
        let result = self.commit(draft, running).await;
        // A smaller charge is always accepted.
        let _ = self.user_values_held.resize(bytes(&self.user_values));
        result
    }

    /// Sets the variables of a carried session, with the checks of `SET`. The module is left to
    /// each statement, so that the client can still leave one that is no longer active.
    pub(super) fn resume_variables(
        &mut self,
        values: BTreeMap<String, Value>,
        user_values: BTreeMap<String, Value>,
    ) -> Result<(), Failure> {
        let mut draft = self.draft();
        for (name, value) in values {
            if draft.values.get(&name) != Some(&value) {
                draft.assign(Scope::Session, &name, Some(value))?;
            }
        }
        for (name, value) in user_values {
            draft.assign_user(&name, value)?;
        }
        self.user_values_held = query::Held::existing(&self.memory, bytes(&draft.user_values));
        self.values = SessionValues::new(draft.values);
        self.user_values = draft.user_values;
        Ok(())
    }

    /// Executes `SET [scope] TRANSACTION`.
    pub(super) async fn set_transaction(
        &mut self,
        scope: Option<Scope>,
        modes: &[TransactionMode],
        running: &Running,
    ) -> Result<Reply, Failure> {
        // Without a scope, the modes hold for the next transaction only.
        let Some(scope) = scope else {
            self.transaction.set_modes(modes);
            return Ok(Reply::done());
        };

        let mut draft = self.draft();
        for mode in modes {
            let (name, value) = match mode {
                TransactionMode::ReadUncommitted => ("transaction_isolation", "READ-UNCOMMITTED"),
                TransactionMode::ReadCommitted => ("transaction_isolation", "READ-COMMITTED"),
                TransactionMode::RepeatableRead => ("transaction_isolation", "REPEATABLE-READ"),
                TransactionMode::Serializable => ("transaction_isolation", "SERIALIZABLE"),
                TransactionMode::ReadOnly => ("transaction_read_only", "ON"),
                TransactionMode::ReadWrite => ("transaction_read_only", "OFF"),
                TransactionMode::ConsistentSnapshot => continue,
            };
            draft.assign(scope, name, Some(value.into()))?;
        }
        self.commit(draft, running).await
    }

    /// Selects the character set that the client has named when it connected, by the number of a
    /// collation in MySQL's protocol. This has the effect of `SET NAMES`: the client gets a warning
    /// if text is not exchanged in that character set. Ignores UTF-8, which is the default, and
    /// unknown numbers.
    pub fn set_collation(&mut self, id: u16) {
        let collated = COLLATIONS.iter().find(|known| known.id == i64::from(id));
        let is_foreign = |name| charset(name).is_ok_and(|set| !set.utf8);
        let Some(collated) = collated.filter(|it| is_foreign(it.charset)) else { return };
        let mut draft = self.draft();
        if draft.names(Some(collated.charset), Some(collated.name)).is_ok() {
            self.values = SessionValues::new(draft.values);
            self.diagnostics.record(&Ok(Reply { warnings: draft.warnings, ..Reply::done() }));
        }
    }

    /// Chooses the module for the next statements, as `SET module` does.
    ///
    /// # Errors
    /// 1032 if the module is not active, 5203 if the user may not use it.
    pub async fn choose_module(&mut self, name: &str) -> Result<(), Failure> {
        self.refresh_user()?;
        let running = self.begin("SET module", false);

        // A draft would copy all variables, and each request over gRPC may choose a module.
        variable("module").expect("the table has this variable").accept(&name.into())?;
        let name = name.to_ascii_lowercase();
        let lsn = self.check_choice(&name, &running).await?;
        self.store("module", name.into());
        self.take_over(lsn, &[]);
        Ok(())
    }

    /// Checks that the user may change to this module. Returns the LSN of the state that was read,
    /// or 0 if there is nothing to check.
    async fn check_choice(&self, module: &str, running: &Running) -> Result<u64, Failure> {
        if module.is_empty() || Some(module) == self.module() {
            return Ok(0);
        }
        let context = StatementContext { module: Some(module.to_owned()), ..self.context(running) };
        let backend = self.sessions.backend();
        let checked = backend.execute(context, Statement::CheckChoice);
        Ok(running.wait(Effect::None, checked).await?.lsn)
    }

    fn draft(&mut self) -> Draft {
        Draft {
            values: self.values.all(),
            user_values: Arc::clone(&self.user_values),
            defaults: self.sessions.globals(),
            globals: BTreeMap::new(),
            warnings: Vec::new(),
        }
    }

    /// Puts the changes in force. Global ones come first, because the cluster may refuse them.
    async fn commit(&mut self, mut draft: Draft, running: &Running) -> Result<Reply, Failure> {
        let module = text(&draft.values, "module").to_ascii_lowercase();
        let mut lsn = self.check_choice(&module, running).await?;
        if module != text(&draft.values, "module") {
            draft.store("module", module.into());
        }
        if !draft.globals.is_empty() {
            let settings = draft.globals.iter().map(|(name, value)| setting(name, value));
            let set = Statement::SetSettings(settings.collect());
            let backend = self.sessions.backend();
            let answer = backend.execute(self.context(running), set);
            lsn = running.wait(Effect::Possible, answer).await?.lsn;
        }
        self.values = SessionValues::new(draft.values);
        self.user_values = draft.user_values;
        self.take_over(lsn, &[]);
        Ok(Reply { warnings: draft.warnings, ..Reply::done() })
    }

    async fn resolve(
        &self,
        draft: &mut Draft,
        value: SetValue,
        running: &Running,
    ) -> Result<Value, Failure> {
        let expression = match value {
            SetValue::Null => return Ok(Value::Null),
            SetValue::String(text) => return Ok(Value::Text(text)),
            SetValue::User(name) => return Ok(draft.user(&name)),
            SetValue::Variable { scope, name } => return Ok(draft.read(scope, &name)),
            SetValue::Number(text) => match number(&text) {
                Some(value) => return Ok(value),
                None => text,
            },
            SetValue::Word(text) => match text.to_ascii_lowercase().as_str() {
                "true" => return Ok(Value::Int(1)),
                "false" => return Ok(Value::Int(0)),
                _ => text,
            },
            SetValue::Default => {
                return Err(Failure::of(errors::SYNTAX, "a user variable has no default"));
            }
            SetValue::Expression(text) => text,
        };
        self.evaluate(draft, &expression, running).await
    }

    /// Evaluates an expression as a query.
    async fn evaluate(
        &self,
        draft: &Draft,
        expression: &str,
        running: &Running,
    ) -> Result<Value, Failure> {
        let backend = self.sessions.backend();
        let scope = self.scope(&draft.values, &draft.user_values);
        let query = Statement::Select(scope, format!("SELECT {expression}"));
        let (demands, snapshot) = (self.demands(), self.transaction.snapshot.clone());
        let context = StatementContext { demands, snapshot, ..self.context(running) };
        let answer = backend.execute(context, query);
        let answer = running.wait(Effect::None, answer).await?;
        match answer.reply.body {
            Body::Rows(rows) if rows.columns.len() == 1 => {
                Ok(rows.rows.into_iter().flatten().next().unwrap_or(Value::Null))
            }
            _ => Err(Failure::of(
                errors::SINGLE_COLUMN_EXPECTED,
                "Operand should contain 1 column(s)",
            )),
        }
    }
}

impl Draft {
    /// Assigns a system variable. The value `None` resets the variable: in a session to the global
    /// value, and globally to the built-in default.
    fn assign(&mut self, scope: Scope, name: &str, value: Option<Value>) -> Result<(), Failure> {
        let Some(found) = variable(name) else {
            self.warn_unknown(name);
            return Ok(());
        };
        // `SET GLOBAL` and `SET PERSIST` do the same, because global values always survive
        // restarts.
        let global = matches!(scope, Scope::Global | Scope::Persist);
        check_access(found, scope)?;
        let value = match value {
            Some(value) => {
                let (value, warning) = found.accept(&value)?;
                self.warnings.extend(warning);
                value
            }
            None if global => found.default(),
            None => self.defaults.get(found.name).cloned().unwrap_or_else(|| found.default()),
        };
        let names = ALIASES.iter().find(|names| names.contains(&found.name));
        for name in names.map_or(&[found.name][..], |names| &names[..]) {
            if global {
                self.globals.insert(name, value.clone());
            } else {
                self.store(name, value.clone());
            }
        }
        Ok(())
    }

    fn assign_user(&mut self, name: &str, value: Value) -> Result<(), Failure> {
        let name = name.to_lowercase();
        if self.user_values.len() >= USER_VARIABLES_MAX && !self.user_values.contains_key(&name) {
            let reason = format!("a session has at most {USER_VARIABLES_MAX} user variables");
            return Err(Failure::of(errors::MEMORY_LIMIT, reason));
        }
        Arc::make_mut(&mut self.user_values).insert(name, value);
        if bytes(&self.user_values) > USER_VARIABLES_BYTES_MAX {
            let reason = format!(
                "the user variables of a session have at most {USER_VARIABLES_BYTES_MAX} bytes"
            );
            return Err(Failure::of(errors::MEMORY_LIMIT, reason));
        }
        Ok(())
    }

    fn names(&mut self, set: Option<&str>, collated: Option<&str>) -> Result<(), Failure> {
        let set = self.charset(set)?;
        let collated = collation(collated.unwrap_or(set.collation))?;
        // `utf8` is another name of `utf8mb3`, and both have the same collations.
        if collated.charset.trim_end_matches("mb3") != set.name.trim_end_matches("mb3") {
            let reason = format!(
                "COLLATION '{}' is not valid for CHARACTER SET '{}'",
                collated.name, set.name
            );
            return Err(Failure::of(errors::COLLATION_MISMATCH, reason));
        }
        for name in ["character_set_client", "character_set_connection", "character_set_results"] {
            self.store(name, set.name.into());
        }
        self.store("collation_connection", collated.name.into());
        self.warnings.extend(set.warning());
        Ok(())
    }

    /// Executes `SET CHARACTER SET`. The connection gets the database's character set, as in MySQL.
    fn character_set(&mut self, set: Option<&str>) -> Result<(), Failure> {
        let set = self.charset(set)?;
        self.store("character_set_client", set.name.into());
        self.store("character_set_results", set.name.into());
        for kind in ["character_set", "collation"] {
            let database = self.values.get(&format!("{kind}_database")).cloned();
            self.store(&format!("{kind}_connection"), database.unwrap_or(Value::Null));
        }
        self.warnings.extend(set.warning());
        Ok(())
    }

    /// Returns the character set `name`, or the global default.
    fn charset(&self, name: Option<&str>) -> Result<&'static Charset, Failure> {
        charset(name.unwrap_or(text(&self.defaults, "character_set_client")))
    }

    fn store(&mut self, name: &str, value: Value) {
        Arc::make_mut(&mut self.values).insert(name.to_owned(), value);
    }

    fn user(&self, name: &str) -> Value {
        self.user_values.get(&name.to_lowercase()).cloned().unwrap_or(Value::Null)
    }

    fn read(&mut self, scope: Scope, name: &str) -> Value {
        let values = if scope == Scope::Session { &self.values } else { &self.defaults };
        match values.get(&name.to_ascii_lowercase()).cloned().or_else(|| unset(name)) {
            Some(value) => value,
            None => {
                self.warn_unknown(name);
                Value::Null
            }
        }
    }

    /// Warns that a system variable is unknown. MySQL reports an error instead. Here, an error
    /// would keep clients from connecting, because they set many variables that do not exist here.
    fn warn_unknown(&mut self, name: &str) {
        self.warn(errors::UNKNOWN_VARIABLE, format!("Unknown system variable '{name}'"));
    }

    fn warn(&mut self, code: ErrorCode, message: String) {
        self.warnings.push(Warning { code: code.number, message });
    }
}

/// Returns the approximate memory of variables.
fn bytes(values: &Values) -> usize {
    values.iter().map(|(name, value)| name.len() + query::size(value)).sum()
}

fn check_access(variable: &Variable, scope: Scope) -> Result<(), Failure> {
    let name = variable.name;
    if scope == Scope::PersistOnly {
        return Err(unsupported("SET PERSIST_ONLY"));
    }
    match (variable.access, scope) {
        (Access::Fixed, _) => Err(Failure::of(
            errors::READ_ONLY_VARIABLE,
            format!("Variable '{name}' is a read only variable"),
        )),
        (Access::Session, Scope::Global | Scope::Persist) => {
            let reason = "is a SESSION variable and can't be used with SET GLOBAL";
            Err(Failure::of(errors::SESSION_VARIABLE, format!("Variable '{name}' {reason}")))
        }
        (Access::Global, Scope::Session) => {
            let reason = "is a GLOBAL variable and should be set with SET GLOBAL";
            Err(Failure::of(errors::GLOBAL_VARIABLE, format!("Variable '{name}' {reason}")))
        }
        _ => Ok(()),
    }
}

/// Parses a decimal number. Returns `None` for other notations, such as `0x1f`.
fn number(text: &str) -> Option<Value> {
    if let Ok(value) = text.parse() {
        return Some(Value::Int(value));
    }
    if let Ok(value) = text.parse() {
        return Some(Value::UInt(value));
    }
    text.parse().ok().filter(|value: &f64| value.is_finite()).map(Value::Double)
}

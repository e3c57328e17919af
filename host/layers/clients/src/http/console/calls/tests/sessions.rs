//! Tests of the session that the SQL editor carries from one statement to the next.

use super::*;
use crate::session::credentials::fixture::{Accounts, DB_ADMIN, USER_ADMIN};
use crate::session::fake::{self, root};
use crate::types::Verifier;

const JACK: u64 = 100;

/// A page whose every statement reaches another frontend.
struct Editor {
    fake: Arc<Fake>,
    login: Login,
    state: JsonValue,
}

impl Editor {
    /// Begins as `root`, in a cluster in which `jack` has two roles.
    fn new() -> Self {
        let (fake, roles) = (Arc::new(Fake::default()), [DB_ADMIN, USER_ADMIN]);
        let accounts =
            Accounts::default().with_user(JACK, ("jack", "%"), Verifier::default(), &roles);
        *fake.accounts.lock() = Arc::new(accounts);
        Self { fake, login: root(), state: "".into() }
    }

    fn jack(&self) -> Login {
        fake::login(&self.fake.accounts.lock(), JACK)
    }

    async fn send(&mut self, statement: &str) -> JsonValue {
        let peer = Peer { address: [127, 0, 0, 1].into(), certificate: None, is_exposed: false };
        let body = json!({ "statement": statement, "session": self.state, "position": "2:7" });
        let (sessions, login) = (self.fake.frontend(1), self.login.clone());
        let answer = run(&sessions, &peer, login, Body::from(body.to_string())).await.unwrap();
        let answer: JsonValue = serde_json::from_slice(&answer).unwrap();
        self.state = answer["session"]["state"].clone();
        answer
    }

    /// Runs statements that must succeed, and returns the last answer.
    async fn script(&mut self, script: &str) -> JsonValue {
        let mut answer = JsonValue::Null;
        for statement in script.split("; ") {
            answer = self.send(statement).await;
            assert!(answer["error"].is_null(), "{statement}: {answer}");
        }
        answer
    }

    /// Returns the values of `CURRENT_USER()` and `CURRENT_ROLE()`.
    async fn who(&mut self) -> [String; 2] {
        self.script("SELECT 1").await;
        let scope = self.fake.scopes.lock().last().cloned().unwrap();
        [scope.account, scope.roles]
    }
}

#[tokio::test]
async fn a_page_reads_in_utc_and_the_editor_and_python_in_the_zone_of_the_cluster() {
    let mut editor = Editor::new();
    editor.script("SET GLOBAL time_zone = '+02:00'").await;
    let peer = Peer { address: [127, 0, 0, 1].into(), certificate: None, is_exposed: false };
    for (body, zone) in [
        (r#"{"statement": "SELECT 1"}"#, "UTC"),
        (r#"{"statement": "SELECT 1", "session": ""}"#, "+02:00"),
        (r#"{"statement": "SELECT 1", "typed": true}"#, "+02:00"),
    ] {
        run(&editor.fake.frontend(1), &peer, root(), Body::from(body)).await.unwrap();
        let scope = editor.fake.scopes.lock().last().cloned().unwrap();
        assert_eq!(scope.system_variables["time_zone"], Value::from(zone), "{body}");
    }
}

#[tokio::test]
async fn a_variable_is_evaluated_once_and_keeps_its_type() {
    let mut editor = Editor::new();
    editor.script("SET @n = (SELECT 1), @large = 18446744073709551615").await;
    for number in 0..100 {
        editor.script(&format!("SET @last = {number}")).await;
    }
    editor.script("SELECT @n").await;

    let scopes = editor.fake.scopes.lock();
    assert_eq!(scopes.len(), 2, "the subquery and the query");
    assert_eq!(scopes[1].user_variables["n"], Value::from("SELECT (SELECT 1)"));
    assert_eq!(scopes[1].user_variables["large"], Value::UInt(u64::MAX));
    assert_eq!(scopes[1].user_variables["last"], Value::Int(99));
}

#[tokio::test]
async fn place_module_and_position_reach_the_next_statement_without_a_replay() {
    let mut editor = Editor::new();
    editor.script("USE lake.shop; SET module = 'seats', query_timeout = 5").await;
    editor.fake.contexts.lock().clear();
    let answer = editor.script("WRITE").await;

    assert_eq!(editor.fake.contexts.lock().len(), 1);
    let context = editor.fake.last();
    assert_eq!(context.database.as_deref(), Some("lake.shop"));
    assert_eq!((context.module.as_deref(), context.token), (Some("seats"), 7));
    let in_force =
        ["SET CATALOG `lake`", "USE `shop`", "SET module = 'seats'", "SET query_timeout = 5"];
    assert_eq!(answer["session"]["in_force"], json!(in_force));
}

#[tokio::test]
async fn a_global_value_is_for_later_sessions() {
    let mut editor = Editor::new();
    let show = "SHOW VARIABLES LIKE 'query_timeout'";
    editor.script("SET GLOBAL query_timeout = 9").await;
    assert_eq!(editor.script(show).await["rows"], json!([["query_timeout", "300"]]));
    editor.state = "".into();
    assert_eq!(editor.script(show).await["rows"], json!([["query_timeout", "9"]]));
}

#[tokio::test]
async fn a_rollback_warns_only_after_a_write() {
    let mut editor = Editor::new();
    assert_eq!(editor.script("BEGIN; SELECT 1; ROLLBACK").await["warning_codes"], json!([]));
    assert_eq!(editor.script("BEGIN; WRITE").await["session"]["in_force"], json!(["BEGIN"]));
    assert!(editor.fake.last().demands.is_open);
    assert_eq!(editor.script("ROLLBACK").await["warning_codes"], json!([1196]));
}

#[tokio::test]
async fn a_transaction_gets_no_snapshot_that_would_end_with_its_statement() {
    let mut editor = Editor::new();
    editor.script("START TRANSACTION WITH CONSISTENT SNAPSHOT; SELECT 1").await;
    let context = editor.fake.last();
    assert!(context.demands.needs_snapshot && context.snapshot.is_none());
}

#[tokio::test]
async fn the_next_statement_can_show_the_warnings_and_the_error() {
    let mut editor = Editor::new();
    let shown = editor.script("WARN; SHOW WARNINGS; SHOW WARNINGS").await;
    assert_eq!(shown["rows"], json!([["Warning", "1287", "odd"]]));
    assert_eq!(editor.send("USE missing").await["code"], 1049);
    assert_eq!(editor.script("SHOW ERRORS").await["rows"][0][1], "1049");
    let count = editor.script("SHOW VARIABLES LIKE 'error_count'").await;
    assert_eq!(count["rows"][0][1], "1");
}

#[tokio::test]
async fn a_state_activates_only_roles_that_the_login_allows() {
    let mut editor = Editor::new();
    editor.script("SET ROLE root").await;
    editor.login = editor.jack();
    assert_eq!(editor.who().await, ["'jack'@'%'", "NONE"]);

    editor.script("SET ROLE ALL").await;
    assert_eq!(editor.who().await[1], "db_admin, user_admin");
    let caller = editor.fake.accounts.lock().caller(JACK, Some(&[USER_ADMIN])).unwrap();
    editor.login = Login { caller, ..editor.jack() };
    assert_eq!(editor.who().await[1], "user_admin");
}

#[tokio::test]
async fn execute_as_lasts_only_for_a_login_with_the_privilege() {
    let mut editor = Editor::new();
    editor.script("EXECUTE AS jack WITH NO REVERT; SET ROLE db_admin").await;
    assert_eq!(editor.who().await, ["'jack'@'%'", "db_admin"]);
    assert_eq!(editor.send("CREATE TOKEN").await["code"], 5203);

    editor.state = "".into();
    editor.script("EXECUTE AS root WITH NO REVERT").await;
    editor.login = editor.jack();
    let refused = editor.send("WRITE").await;
    assert_eq!(refused["code"], 5203);
    assert_eq!(refused["session"], json!({ "state": "", "in_force": [] }));
    assert_eq!(editor.who().await[0], "'jack'@'%'");
}

#[tokio::test]
async fn a_damaged_state_runs_nothing_and_gives_way_to_a_new_session() {
    for damaged in ["?", "AAAA"] {
        let mut editor = Editor { state: damaged.into(), ..Editor::new() };
        assert_eq!(editor.send("WRITE").await["code"], errors::INVALID_ARGUMENT.number);
        assert!(editor.fake.contexts.lock().is_empty());
        editor.script("WRITE").await;
    }
}

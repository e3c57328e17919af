//! The calls of the console's pages.
//!
//! A statement that fails is an answer like any other: it has status 200, with `error` and `code`.
//! Status 401 asks for a login, and has no challenge, or the browser would show its own dialog.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{ConnectInfo, Extension, Query, Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http_body_util::LengthLimitError;
use quorate_sql::SystemPrivilege;
use quorate_wire::{Body as Content, ColumnType, Failure, Reply, Value, errors};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value as JsonValue, json};
use tokio::time::{Instant, timeout};

use crate::access::Login;
use crate::http::Services;
use crate::query::{Held, Memory};
use crate::session::credentials::{Credentials, Peer, authenticate};
use crate::session::{
    Consistency, FrontendServices, MODULE_BYTES_MAX, PACKET_BYTES_MAX, Session, Sessions,
    keep_with, require, shortened,
};
use crate::types::LogPosition;

/// The time limit for the arrival of a body, and that for the installation of a module.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(120);
/// The time limit of a statement, unless it comes with a `SET query_timeout`.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(300);
/// Maximum number of statements that prepare the session of another one.
const SETTINGS_MAX: usize = 64;

/// Returns an answer that refuses a request.
pub(super) fn failed(status: StatusCode, reason: &str) -> Response {
    (status, Json(json!({ "error": reason }))).into_response()
}

pub(super) fn not_logged_in(failure: Failure) -> Response {
    let status = match errors::ACCESS_DENIED.is(&failure) {
        true => StatusCode::UNAUTHORIZED,
        false => StatusCode::SERVICE_UNAVAILABLE,
    };
    failed(status, &shortened(failure).message)
}

/// Returns the answer to a call of a user. It is charged until the client has received it.
pub(super) fn answer(sessions: &Sessions, result: Result<Vec<u8>, Failure>) -> Response {
    charged_answer(&sessions.settings().memory, result)
}

/// Returns an answer that may be long, and charges it to the account of its user.
pub(super) fn charged_answer(memory: &Arc<Memory>, result: Result<Vec<u8>, Failure>) -> Response {
    let body = result.unwrap_or_else(|failure| error_json(failure).to_string().into_bytes());
    let held = Held::existing(memory, body.len());
    ([(CONTENT_TYPE, "application/json")], keep_with(body.into(), held)).into_response()
}

fn error_json(failure: Failure) -> JsonValue {
    let Failure { code, sqlstate, message } = shortened(failure);
    json!({ "error": message, "code": code, "sqlstate": sqlstate })
}

/// Runs a request if its credentials are right. Handlers find the login among its extensions.
pub(super) async fn identify(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    request: Request,
    next: Next,
) -> Response {
    let (mut head, body) = request.into_parts();
    match authenticate(services.sessions(), &peer, &head.headers).await {
        Ok(login) => head.extensions.insert(login),
        Err(failure) => return not_logged_in(failure),
    };
    next.run(Request::from_parts(head, body)).await
}

/// Exchanges a password for a login token. A token in the place of the password stays the same.
pub(super) async fn login(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    headers: HeaderMap,
) -> Response {
    match token(services.sessions(), &peer, &headers).await {
        Ok(token) => Json(json!({ "token": token })).into_response(),
        Err(failure) => not_logged_in(failure),
    }
}

async fn token(sessions: &Sessions, peer: &Peer, headers: &HeaderMap) -> Result<String, Failure> {
    let missing = || Failure::of(errors::ACCESS_DENIED, "Access denied: send user and password");
    let credentials = Credentials::of(headers)?.ok_or_else(missing)?;
    let (Credentials::Password { password: secret, .. } | Credentials::Token(secret)) =
        &credentials;
    let secret = secret.clone();
    let login = credentials.authenticate(sessions, peer).await?;
    match login.is_by_token() {
        true => Ok(secret),
        false => Ok(sessions.logins().issue(&login).await?.0),
    }
}

pub(super) fn invalid(reason: String) -> Failure {
    Failure::of(errors::INVALID_ARGUMENT, reason)
}

pub(super) async fn receive(body: Body, bytes_max: usize) -> Result<Bytes, Failure> {
    let received = timeout(UPLOAD_TIMEOUT, to_bytes(body, bytes_max)).await;
    let received =
        received.map_err(|_| invalid("the request did not arrive in time".to_owned()))?;
    received.map_err(|error| {
        if error.into_inner().is::<LengthLimitError>() {
            let message = format!("the body of this request has at most {bytes_max} bytes");
            return Failure::of(errors::TOO_LARGE, message);
        }
        invalid("the request is incomplete".to_owned())
    })
}

pub(super) fn parsed<T: DeserializeOwned>(body: &[u8]) -> Result<T, Failure> {
    serde_json::from_slice(body).map_err(|why| invalid(format!("the request is malformed: {why}")))
}

pub(super) fn open(
    sessions: &Arc<Sessions>,
    peer: &Peer,
    login: Login,
) -> Result<Session, Failure> {
    sessions.open_for(peer.address, login)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Asked {
    statement: String,
    /// Statements such as `USE` and `SET`, which run first.
    #[serde(default)]
    settings: Vec<String>,
    /// The `session.state` of the last answer, or an empty text to begin a session. With it the
    /// answer has a `session`, also after an error. If that is null, the last one still holds.
    session: Option<String>,
    /// The `position` of the page's last answer. The statement sees all that happened up to it.
    position: Option<String>,
    /// True if the client wants [`typed`] values. The Python package does.
    #[serde(default)]
    typed: bool,
}

/// Runs a statement in a new session, or in the one that the page carries.
pub(super) async fn statement(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Extension(login): Extension<Login>,
    body: Body,
) -> Response {
    let sessions = services.sessions();
    let user = sessions.memory_of(login.caller.id);
    charged_answer(&user.account, run(sessions, &peer, login, body).await)
}

async fn run(
    sessions: &Arc<Sessions>,
    peer: &Peer,
    login: Login,
    body: Body,
) -> Result<Vec<u8>, Failure> {
    let mut session = open(sessions, peer, login)?;
    let body = receive(body, PACKET_BYTES_MAX).await?;
    let mut held = Held::none(session.memory());
    held.resize(body.len())?;
    let asked: Asked = parsed(&body)?;
    if asked.settings.len() > SETTINGS_MAX {
        return Err(invalid(format!("a statement has at most {SETTINGS_MAX} settings")));
    }
    let position = asked.position.as_deref().map(str::parse::<LogPosition>).transpose();
    let position = position.map_err(|error| invalid(error.to_string()))?;
    let mut result = match execute(&mut session, &asked, position.unwrap_or_default()).await {
        Ok(reply) => result(reply, asked.typed),
        Err(failure) if asked.session.is_some() => error_json(failure),
        Err(failure) => return Err(failure),
    };
    result["position"] = session.take_changes().last_lsn.map(|last| last.to_string()).into();
    if asked.session.is_some() {
        result["session"] = json!(session.carry());
    }
    Ok(result.to_string().into_bytes())
}

async fn execute(
    session: &mut Session,
    asked: &Asked,
    seen: LogPosition,
) -> Result<Reply, Failure> {
    match &asked.session {
        Some(state) => session.resume(state, seen).await?,
        None => session.set_options(Consistency::Auto, STATEMENT_TIMEOUT, seen),
    }
    // A page computes with its rows. The SQL editor and Python get what a MySQL client gets.
    if asked.session.is_none() && !asked.typed {
        session.reset_result_options();
    }

    for setting in &asked.settings {
        session.execute(setting).await?;
    }
    session.execute(&asked.statement).await
}

fn result(reply: Reply, is_typed: bool) -> JsonValue {
    let cell = |value, column_type| match is_typed {
        true => typed(value, column_type),
        false => cell(value).into(),
    };
    let codes: Vec<u16> = reply.warnings.iter().map(|found| found.code).collect();
    let warnings: Vec<String> = reply.warnings.into_iter().map(|found| found.message).collect();
    let mut result = json!({ "columns": [], "rows": [], "warnings": warnings });
    result["warning_codes"] = codes.into();
    match reply.body {
        Content::Rows(rows) => {
            let columns = rows.columns.iter().map(|column| {
                use ColumnType::{Decimal, Double, Int, UInt};
                let is_numeric = matches!(column.column_type, Int | UInt | Double | Decimal);
                json!({ "name": column.name, "numeric": is_numeric })
            });
            let row = |row: Vec<Value>| {
                let values = row.into_iter().zip(&rows.columns);
                values.map(|(value, of)| cell(value, of.column_type)).collect::<JsonValue>()
            };
            result["columns"] = columns.collect();
            result["rows"] = rows.rows.into_iter().map(row).collect();
        }
        Content::Done { affected } => result["affected"] = affected.into(),
        Content::Bytes(bytes) => {
            result["columns"] = json!([{ "name": "Answer", "numeric": false }]);
            result["rows"] = json!([[cell(Value::Bytes(bytes), ColumnType::Bytes)]]);
        }
        Content::Http(_) => {}
    }
    result
}

/// Returns a value as text, because JavaScript would round the ids of snapshots.
fn cell(value: Value) -> Option<String> {
    Some(match value {
        Value::Null => return None,
        Value::Int(number) => number.to_string(),
        Value::UInt(number) => number.to_string(),
        Value::Double(number) => number.to_string(),
        Value::Text(text) => text,
        Value::Bytes(bytes) => String::from_utf8(bytes)
            .unwrap_or_else(|error| format!("0x{}", hex::encode(error.as_bytes()))),
    })
}

/// Returns a value as `quorate sql --format json` prints it. Only a decimal differs: its digits are
/// in an object, because the numbers of this library would round them.
fn typed(value: Value, column_type: ColumnType) -> JsonValue {
    match value {
        Value::Int(number) => number.into(),
        Value::UInt(number) => number.into(),
        Value::Double(number) if number.is_finite() => number.into(),
        Value::Bytes(bytes)
            if column_type == ColumnType::Bytes || str::from_utf8(&bytes).is_err() =>
        {
            json!({ "hex": hex::encode(&bytes) })
        }
        Value::Text(digits)
            if column_type == ColumnType::Decimal
                && digits.parse::<serde_json::Number>().is_ok() =>
        {
            json!({ "decimal": digits })
        }
        other => cell(other).into(),
    }
}

#[derive(Deserialize)]
pub(super) struct Upload {
    signature: Option<String>,
}

/// Installs a module or a rule.
pub(super) async fn install(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Extension(login): Extension<Login>,
    Query(upload): Query<Upload>,
    body: Body,
) -> Response {
    answer(services.sessions(), installed(&*services, &peer, login, upload, body).await)
}

async fn installed(
    services: &dyn FrontendServices,
    peer: &Peer,
    login: Login,
    upload: Upload,
    body: Body,
) -> Result<Vec<u8>, Failure> {
    let needed = &[SystemPrivilege::Plugin];
    let login = require(services.sessions(), peer, login, needed, "InstallModule").await?;
    let component = receive(body, MODULE_BYTES_MAX).await?;
    let deadline = Instant::now() + UPLOAD_TIMEOUT;
    let done = services
        .install_module(login.caller.clone(), component, upload.signature, deadline)
        .await?;
    let refused = done.acknowledgements.iter().filter(|one| !one.refusal.is_empty());
    let refusals: Vec<_> =
        refused.map(|one| format!("{}: {}", one.frontend, one.refusal)).collect();
    let answer = json!({ "name": done.name, "version": done.version, "refusals": refusals });
    Ok(answer.to_string().into_bytes())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    mod sessions;

    use quorate_wire::Column;

    use super::*;
    use crate::session::fake::Fake;

    #[test]
    fn values_reach_the_page_as_text_with_all_their_digits() {
        let values = [Value::Int(i64::MAX), Value::Null, Value::Bytes(vec![0xff, 0])];
        let rows = values.into_iter().map(|value| vec![value]).collect();
        let result = result(Reply::rows(vec![Column::new("id", ColumnType::Int)], rows), false);
        assert_eq!(result["columns"], json!([{ "name": "id", "numeric": true }]));
        assert_eq!(result["rows"], json!([["9223372036854775807"], [null], ["0xff00"]]));
    }

    #[tokio::test]
    async fn a_body_beyond_its_limit_is_too_large_as_at_the_other_ports() {
        assert_eq!(receive(Body::from("four"), 4).await.unwrap(), "four");
        let refusal = receive(Body::from("four"), 3).await.unwrap_err();
        assert!(errors::TOO_LARGE.is(&refusal) && refusal.message.contains("3 bytes"), "{refusal}");
    }

    #[tokio::test]
    async fn a_password_gives_a_token_and_a_token_gives_no_new_one() {
        let (fake, sessions) = Fake::sessions(1);
        fake.close(&[]);
        let peer = Peer { address: [127, 0, 0, 1].into(), certificate: None, is_exposed: false };
        let ask = async |header: &str| {
            let header = (axum::http::header::AUTHORIZATION, header.parse().unwrap());
            token(&sessions, &peer, &HeaderMap::from_iter([header])).await
        };
        // The user `root` with the password `secret`, and with `wrong`.
        let issued = ask("Basic cm9vdDpzZWNyZXQ=").await.unwrap();
        assert_eq!(ask(&format!("Bearer {issued}")).await.unwrap(), issued);
        assert_eq!(ask("Basic cm9vdDp3cm9uZw==").await.unwrap_err().code, 1045);
    }
}

//! Reads statements and HTTP requests, and writes their answers.

use std::str::FromStr;

use quorate_guest::*;

use crate::Lease;

/// The maximum length of a name or holder, in bytes.
const TEXT_BYTES_MAX: usize = 200;
/// The maximum time of a lease: a year.
const SECONDS_MAX: u32 = 366 * 24 * 3600;

/// A change of the lease on a name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// The name.
    pub name: String,
    /// The change.
    pub change: Change,
    /// True if the client expects an HTTP answer.
    pub is_http: bool,
}
versioned!(struct Command { 1 = { name, change, is_http } });

/// The kinds of changes.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are those of the statements")]
pub enum Change {
    /// Begins a lease, if nobody holds one.
    Acquire { holder: String, seconds: u32 },
    /// Lets a lease last at least so long from now on.
    Renew { token: u64, seconds: u32 },
    /// Ends a lease.
    Release { token: u64 },
}
codec!(enum Change {
    0 = Acquire { holder, seconds }, 1 = Renew { token, seconds }, 2 = Release { token },
});

/// The name, and the change unless the request only reads.
type Parsed = Result<(String, Option<Change>), Failure>;

pub(crate) fn statements() -> Vec<StatementKind> {
    vec![
        StatementKind::writes("ACQUIRE name holder seconds"),
        StatementKind::writes("RENEW name token seconds"),
        StatementKind::writes("RELEASE name token"),
        StatementKind::reads("SHOW LEASE name"),
    ]
}

pub(crate) fn parse(request: Request<'_>) -> Parsed {
    let (name, change) = match request {
        Request::Text(text) => statement(Tokens::new(text))?,
        Request::Http(request) => http(request)?,
        Request::Bytes(_) => return Err(Failure::of(errors::MALFORMED, "expected a statement")),
    };
    let is_wrong =
        |text: &str| !(1..=TEXT_BYTES_MAX).contains(&text.len()) || text.contains(char::is_control);
    if is_wrong(&name)
        || matches!(&change, Some(Change::Acquire { holder, .. }) if is_wrong(holder))
    {
        let rule =
            format!("names and holders have 1 to {TEXT_BYTES_MAX} bytes, and no control character");
        return Err(Failure::of(errors::INVALID_ARGUMENT, rule));
    }
    if let Some(Change::Acquire { seconds, .. } | Change::Renew { seconds, .. }) = &change
        && !(1..=SECONDS_MAX).contains(seconds)
    {
        let rule = format!("a lease lasts 1 to {SECONDS_MAX} seconds");
        return Err(Failure::of(errors::INVALID_ARGUMENT, rule));
    }
    Ok((name, change))
}

fn statement(mut next: Tokens<'_>) -> Parsed {
    let parsed = if next.accept("ACQUIRE") {
        (next.text()?, Some(Change::Acquire { holder: next.text()?, seconds: next.number()? }))
    } else if next.accept("RENEW") {
        (next.text()?, Some(Change::Renew { token: next.number()?, seconds: next.number()? }))
    } else if next.accept("RELEASE") {
        (next.text()?, Some(Change::Release { token: next.number()? }))
    } else {
        next.expect("SHOW LEASE")?;
        (next.text()?, None)
    };
    next.end()?;
    Ok(parsed)
}

fn http(request: &HttpRequest) -> Parsed {
    let name = request.path.strip_prefix("/leases/").and_then(percent_decode);
    let name = name.and_then(|name| String::from_utf8(name).ok());
    let name =
        name.ok_or_else(|| Failure::of(errors::NOT_FOUND, "the only path is /leases/NAME"))?;
    let (token, seconds) = (|| parameter(request, "token"), || parameter(request, "seconds"));
    let change = match request.method.as_str() {
        "GET" | "HEAD" => None,
        "POST" => {
            Some(Change::Acquire { holder: parameter(request, "holder")?, seconds: seconds()? })
        }
        "PUT" => Some(Change::Renew { token: token()?, seconds: seconds()? }),
        "DELETE" => Some(Change::Release { token: token()? }),
        _ => return Err(Failure::of(errors::UNSUPPORTED, "a lease has GET, POST, PUT and DELETE")),
    };
    Ok((name, change))
}

fn parameter<T: FromStr>(request: &HttpRequest, name: &str) -> Result<T, Failure> {
    let value = request.parameter(name).and_then(|it| String::from_utf8(it).ok()?.parse().ok());
    let wrong = || format!("the parameter '{name}' is missing or has a wrong form");
    value.ok_or_else(|| Failure::of(errors::INVALID_ARGUMENT, wrong()))
}

pub(crate) fn answer(Lease { holder, token, expires_us, .. }: Lease, is_http: bool) -> Reply {
    if is_http {
        // A holder has no control character, so JSON needs no other escape.
        let holder = holder.replace('\\', r"\\").replace('"', r#"\""#);
        let json = format!(r#"{{"holder":"{holder}","token":{token},"expires_us":{expires_us}}}"#);
        return Reply::http(HttpAnswer::json(200, json));
    }
    let columns = ResultSet::new().text("holder").uint("token").uint("expires_us");
    columns.with(row![holder, token, expires_us]).reply()
}

//! The calls by which the console's pages reach a store, with the keys of the frontend.
//!
//! The module decides which file a user may read. The host asks at the table's path with
//! `/file-access`, and reads the file that the headers of the answer name.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::{ConnectInfo, Extension, Query, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use quorate_sql::SystemPrivilege::{CreateExternalCatalog, File};
use quorate_wire::store_url::StoreUrl;
use quorate_wire::{Failure, errors, percent_decode, percent_encode};
use serde::Deserialize;
use tokio::time::{Instant, timeout_at};

use super::tables::Table;
use crate::access::Login;
use crate::http::Services;
use crate::http::console::calls::{answer, failed, invalid, parsed, receive};
use crate::incoming::FairSemaphore;
use crate::query::Held;
use crate::session::credentials::Peer;
use crate::session::{FrontendServices, HttpReply, keep_with, require, shortened};

/// Maximum size of a range, in bytes.
const RANGE_BYTES_MAX: usize = 8 << 20;
/// Maximum number of ranges that are read at once, so that commits get most calls to a store.
pub const READS_MAX: usize = 8;
/// The same for one user.
pub const OWN_READS_MAX: usize = 6;
/// Time limit for reading a range, with the wait for other ones.
const READ_TIMEOUT: Duration = Duration::from_secs(20);
/// Time limit for the test of a store.
const TEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of the request for such a test, in bytes.
const TEST_BYTES_MAX: usize = 8 << 10;

#[derive(Deserialize)]
pub(super) struct Part {
    location: String,
    #[serde(default)]
    offset: u64,
    length: Option<usize>,
}

/// Sends a range of a table's file. The answer is shorter if the file ends in the range.
pub(super) async fn file(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Extension(login): Extension<Login>,
    Extension(reads): Extension<Arc<FairSemaphore>>,
    Query(table): Query<Table>,
    Query(part): Query<Part>,
) -> Response {
    if !services.config().console_rows() {
        let reason = "The console shows no rows, because the setting console_rows is false";
        return failed(StatusCode::FORBIDDEN, reason);
    }
    let user = login.caller.id;
    let query = format!("location={}", percent_encode(part.location.as_bytes()));
    let verdict = match table.get((services.sessions(), &peer, login), "/file-access", query).await
    {
        Ok(verdict) => verdict,
        Err(failure) => return unread(failure),
    };
    let status = StatusCode::from_u16(verdict.status).unwrap_or(StatusCode::FORBIDDEN);
    if !status.is_success() {
        return (status, [(CONTENT_TYPE, "text/plain")], verdict.body.concat()).into_response();
    }
    // Users choose the content, so no browser may take it for a page or a script.
    let inert = [(CONTENT_TYPE, "application/octet-stream"), (CONTENT_DISPOSITION, "attachment")];
    let content = read(&*services, &reads, user, &verdict, &part).await;
    content.map_or_else(unread, |content| (inert, content).into_response())
}

async fn read(
    services: &dyn FrontendServices,
    reads: &FairSemaphore,
    user: u64,
    verdict: &HttpReply,
    part: &Part,
) -> Result<Bytes, Failure> {
    let url = |name: &str| {
        let header = verdict.headers.iter().find(|header| header.name == name);
        let url = header.and_then(|header| String::from_utf8(percent_decode(&header.value)?).ok());
        url.ok_or_else(|| Failure::of(errors::DENIED, "the active module offers no files"))
    };
    let (folder, file) = (url("quorate-folder")?, url("quorate-file")?);
    let length = part.length.unwrap_or(RANGE_BYTES_MAX);
    let end = part.offset.checked_add(length as u64);
    let end = end.filter(|_| (1..=RANGE_BYTES_MAX).contains(&length));
    let end = end.ok_or_else(|| invalid(format!("ask for 1 to {RANGE_BYTES_MAX} bytes")))?;
    let deadline = Instant::now() + READ_TIMEOUT;
    let busy = |_| Failure::of(errors::BUSY, "too many files are being read. Try again later");
    let _place = timeout_at(deadline, reads.acquire(user)).await.map_err(busy)?;
    let mut held = Held::none(&services.sessions().settings().memory);
    held.resize(length)?;
    let content = services.read_range(folder, file, part.offset..end, deadline).await?;
    held.resize(content.len())?;
    Ok(keep_with(content, held))
}

fn unread(failure: Failure) -> Response {
    let statuses = [
        (errors::INVALID_ARGUMENT, StatusCode::BAD_REQUEST),
        (errors::DENIED, StatusCode::FORBIDDEN),
        (errors::NOT_FOUND, StatusCode::NOT_FOUND),
        (errors::BUSY, StatusCode::TOO_MANY_REQUESTS),
    ];
    let known = statuses.iter().find(|(code, _)| code.is(&failure));
    let status = known.map_or(StatusCode::INTERNAL_SERVER_ERROR, |(_, status)| *status);
    failed(status, &shortened(failure).message)
}

/// The request for a test. Endpoint and keys are always those of the frontend.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Tested {
    location: String,
}

/// Tests the access to a folder, for a user who could create a catalog there.
pub(super) async fn test(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Extension(login): Extension<Login>,
    body: Body,
) -> Response {
    let sessions = services.sessions();
    let tested = async {
        let asked: Tested = parsed(&receive(body, TEST_BYTES_MAX).await?)?;
        let needed: &[_] = match StoreUrl::parse(&asked.location) {
            Some(url) if url.is_on_disk() => &[CreateExternalCatalog, File],
            _ => &[CreateExternalCatalog],
        };
        require(sessions, &peer, login, needed, "TestStore").await?;
        services.test_folder(asked.location, Instant::now() + TEST_TIMEOUT).await
    };
    answer(sessions, tested.await.map(|()| b"{}".to_vec()))
}

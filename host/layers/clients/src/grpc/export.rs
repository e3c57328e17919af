//! The call `Export`, which returns the rows of a query in parts.

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_sql::is_query;
use quorate_wire::{Failure, errors};
use tokio::sync::mpsc;

use super::{convert, execute};
use crate::proto::client::execute_request::Request;
use crate::proto::client::export_response::Content;
use crate::proto::client::{ExecuteRequest, ExportResponse};
use crate::query::RowPart;
use crate::session::credentials::CheckedClient;
use crate::session::trace::Trace;
use crate::session::{Messages, Sessions};

/// Starts a query and returns its messages. The query ends if they are dropped.
///
/// # Errors
/// 1210 if the request is no query.
pub fn begin(
    sessions: Arc<Sessions>,
    client: Arc<CheckedClient>,
    request: ExecuteRequest,
) -> Result<Messages<ExportResponse>, Failure> {
    if !matches!(&request.request, Some(Request::Statement(text)) if is_query(text)) {
        let reason = "Export takes only a query; send other requests with Execute";
        return Err(Failure::of(errors::INVALID_ARGUMENT, reason));
    }

    // Nobody polls the messages while the client does not read, so the query needs its own task to
    // notice that. The task ends by itself, and so leaves its record in the audit log.
    let (sink, mut parts) = mpsc::channel::<RowPart>(1);
    let trace = Trace::of_statement(sessions.requests(), "select");
    let query = tokio::spawn(trace.scope(async move {
        let answer = execute::run(&sessions, &client, request, Some(sink)).await;
        answer.map(|answer| Content::End(convert::response(answer, sessions.settings().generation)))
    }));

    let parts = stream::poll_fn(move |context| parts.poll_recv(context));
    let parts = parts.map(|part| Ok(Content::Rows(convert::rows(part.rows))));
    let lost = |_| Err(Failure::of(errors::OTHER, "a bug in this frontend ended the query"));
    let end = stream::once(query).map(move |ended| ended.unwrap_or_else(lost));
    Ok(parts.chain(end).map_ok(|content| ExportResponse { content: Some(content) }).boxed())
}

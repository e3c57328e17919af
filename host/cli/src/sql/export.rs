//! Prints the rows of a query while they arrive, so that a result of any size needs little memory.

use std::time::Duration;

use anyhow::{Context, anyhow};
use quorate::proto::client::export_response::Content;
use quorate::proto::client::{ExecuteRequest, ExportResponse};
use tonic::{Code, Response, Status};

use super::format::{Format, Printer};
use super::{REPORT_TIME, print_warnings, send};
use crate::client::{Client, GrpcClient, call_error, result_set};

const SILENT: &str = "the frontend does not answer";

/// Runs a query, and prints it as CSV or JSON. `timeout` holds for each part of the rows.
pub async fn run(
    client: &mut Client,
    request: ExecuteRequest,
    timeout: Duration,
    format: Format,
) -> anyhow::Result<()> {
    let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
    let request = ExecuteRequest { timeout_ms, ..request };
    let patience = timeout + REPORT_TIME;

    // Another frontend would begin again, at another state. So it may take over only until the
    // first message.
    let attempt = |mut grpc: GrpcClient| {
        let request = request.clone();
        async move {
            let mut messages = grpc.export(request).await?.into_inner();
            Ok::<_, Status>(Response::new((messages.message().await?, messages)))
        }
    };
    let begun = tokio::time::timeout(patience, client.call(true, attempt)).await;
    let (first, mut messages) = match begun.map_err(|_| anyhow!(SILENT))? {
        Ok(begun) => begun,
        // A frontend of 0.6.0 can only send the whole result.
        Err(status) if status.code() == Code::Unimplemented => {
            return send(client, request, timeout, format).await.map(drop);
        }
        Err(status) => return Err(call_error(&status)),
    };

    let mut printer = Printer::new(format);
    let mut content = content_of(Ok(first))?;
    loop {
        match content {
            Content::Rows(rows) => printer.print(&rows, false)?,
            Content::End(response) => {
                print_warnings(&response);
                return Ok(printer.print(&result_set(response, "the query")?, true)?);
            }
        }
        let next = tokio::time::timeout(patience, messages.message()).await;
        let next = next.map_err(|_| anyhow!(SILENT)).and_then(content_of);
        content = next.context("the output is incomplete, because the query broke off")?;
    }
}

/// Returns the content of the next message. A stream that just ends has lost rows.
fn content_of(received: Result<Option<ExportResponse>, Status>) -> anyhow::Result<Content> {
    let message = received.map_err(|status| call_error(&status))?;
    message.and_then(|message| message.content).context("the connection has ended early")
}

//! Asks the catalog for a table, on behalf of a page.

use std::sync::Arc;

use axum::extract::{ConnectInfo, Extension, Query, State};
use axum::response::Response;
use quorate_wire::{Failure, HttpRequest, percent_encode};
use serde::Deserialize;

use crate::access::Login;
use crate::http::Services;
use crate::http::console::calls::{charged_answer, open};
use crate::session::credentials::Peer;
use crate::session::{HttpReply, Sessions};

#[derive(Deserialize)]
pub(super) struct Table {
    catalog: String,
    /// The names of the namespace, joined as in Iceberg's protocol.
    namespace: String,
    table: String,
    /// With `view`, the name is that of a view.
    kind: Option<String>,
}

impl Table {
    /// Sends a user's request to the module, for the path of the table that `rest` continues.
    pub(super) async fn get(
        &self,
        (sessions, peer, login): (&Arc<Sessions>, &Peer, Login),
        rest: &str,
        query: String,
    ) -> Result<HttpReply, Failure> {
        let [catalog, namespace, table] = [&self.catalog, &self.namespace, &self.table]
            .map(|name| percent_encode(name.as_bytes()));
        let kind = if self.kind.as_deref() == Some("view") { "views" } else { "tables" };
        let path = format!("/v1/{catalog}/namespaces/{namespace}/{kind}/{table}{rest}");
        let request =
            HttpRequest { method: "GET".to_owned(), path, query, ..HttpRequest::default() };
        Ok(open(sessions, peer, login)?.execute_http(request).await)
    }
}

#[derive(Deserialize)]
pub(super) struct History {
    /// With `all`, the table also has the snapshots that no branch or tag names.
    snapshots: Option<String>,
}

/// Loads a table as an engine does, because SQL does not show its earlier schemas. The request has
/// no headers, so the answer has no keys of the storage.
pub(super) async fn table(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Extension(login): Extension<Login>,
    Query(asked): Query<Table>,
    Query(history): Query<History>,
) -> Response {
    let snapshots = if history.snapshots.as_deref() == Some("all") { "all" } else { "refs" };
    let sessions = services.sessions();
    let user = sessions.memory_of(login.caller.id);
    let loaded = asked.get((sessions, &peer, login), "", format!("snapshots={snapshots}")).await;
    charged_answer(&user.account, loaded.map(|reply| reply.body.concat()))
}

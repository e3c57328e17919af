//! Tells a page which modules are active, and what each of them offers.
//!
//! Both answers come from the state that this frontend has applied, so they need no leader. A page
//! asks for the list every few seconds, and for a description when a digest in the list changes.

use std::time::Instant;

use axum::Json;
use axum::extract::{ConnectInfo, Extension, Query, State};
use axum::response::Response;
use quorate_wire::{Failure, errors};
use serde::Deserialize;
use serde_json::{Value, json};

use super::calls::answer;
use super::{description, lake};
use crate::access::Login;
use crate::http::Services;
use crate::session::credentials::Peer;
use crate::session::{ActiveModule, Sessions};
use crate::types::Caller;

/// Lists the active modules that the user may use. The catalog has pages of its own, and is not
/// among them.
pub(super) async fn list(
    State(services): Services,
    Extension(login): Extension<Login>,
) -> Json<Value> {
    let active = services.sessions().backend().active_modules(&login.caller);
    let listed = active.iter().filter(|it| it.refusal.is_none() && !lake::is_catalog(it));
    let summary = |module: &ActiveModule| json!({ "name": module.description.name, "digest": module.digest.to_string() });

    let catalog = active.iter().find(|module| lake::is_catalog(module));
    Json(json!({
        "has_catalog": catalog.is_some(),
        "catalog_too_old": catalog.and_then(|catalog| catalog.too_old.as_deref()),
        "has_catalog_pages": lake::HAS_PAGES,
        "is_upgrade_waiting": services.status().waiting.text().is_some(),
        "modules": listed.map(summary).collect::<Value>(),
    }))
}

/// Returns the active module with a name, also if the caller may not use it.
pub(super) fn find(
    sessions: &Sessions,
    caller: &Caller,
    name: &str,
) -> Result<ActiveModule, Failure> {
    let active = sessions.backend().active_modules(caller);
    active.into_iter().find(|module| module.description.name == name).ok_or_else(|| {
        let message = format!("the module '{name}' is not active. SHOW MODULES lists all modules");
        Failure::of(errors::NOT_FOUND, message)
    })
}

#[derive(Deserialize)]
pub(super) struct ModuleChoice {
    pub module: String,
}

/// Describes a module to a user who may use it. The audit log records that, as it records a request
/// for the module's OpenAPI document.
pub(super) async fn describe(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Extension(login): Extension<Login>,
    Query(choice): Query<ModuleChoice>,
) -> Response {
    let (sessions, began) = (services.sessions(), Instant::now());
    let described =
        find(sessions, &login.caller, &choice.module).and_then(|module| match module.refusal {
            Some(refusal) => Err(refusal),
            None => Ok(description::of_module(&module).to_string().into_bytes()),
        });

    let call = (choice.module.as_str(), "DescribeModule");
    sessions.audit().call(peer.address, &login, call, began, described.as_ref().err());
    answer(sessions, described)
}

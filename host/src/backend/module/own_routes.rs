//! Finds out whether a module with calls has a route of its own at a path of the host.
//!
//! A machine that is written by hand can declare the calls of a service, and still answer the paths
//! of batches and of live queries. It declares that with `Api::with_own_paths`. Installed modules
//! of earlier releases cannot, so the host asks a module without a declaration whether it treats
//! the path as it treats an unknown one. An evaluation changes nothing.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use quorate_wire::{Body, BodyPart, Failure, HttpRequest, Reply, errors};

use super::Services;
use super::failures::passing;
use super::resolve::{RequestKind, ResolvedRequest};
use crate::backend::choice::chosen;
use crate::session::{Request, StatementContext};
use crate::types::ModuleDigest;
use crate::wasm::{Evaluation, ReadError};

/// The paths at which active modules have no route for `POST`. So a module is asked once, and not
/// for each batch or subscriber. There are at most two entries for each active module.
#[derive(Default)]
pub(in crate::backend) struct FreePaths(Mutex<BTreeSet<(ModuleDigest, &'static str)>>);

/// A path that no module has.
const NO_PATH: &str = "/quorate-none.json";

/// The answer of a module to a request for a path.
#[derive(PartialEq)]
enum PathAnswer {
    NotFound,
    Served,
    /// The status or the error's number, and the answer's text without the path.
    Refused(u16, String),
}

/// Returns a request without headers and body.
fn probe(method: &str, path: &str) -> Request {
    let (method, path) = (method.to_owned(), path.to_owned());
    Request::of_http(HttpRequest { method, path, ..HttpRequest::default() })
}

impl Services {
    /// Returns whether the chosen module answers `POST` at `path` itself.
    pub(in crate::backend) async fn module_has_post_route(
        &self,
        context: StatementContext,
        path: &'static str,
    ) -> Result<bool, Failure> {
        // The caller does not get the module's answer, so the right to any call is enough.
        let view = self.cluster.machine().view();
        let active = chosen(&view, &context.caller, context.module.as_deref());
        let active = active.map_err(|why| passing(&probe("POST", path), why))?.clone();
        let resolved = ResolvedRequest { view, active, kind: RequestKind::Undeclared };
        self.module_has_route(&context, &resolved, "POST", path).await
    }

    /// Returns whether the module of a request answers `method` at `path` itself.
    pub(super) async fn module_has_route(
        &self,
        context: &StatementContext,
        resolved: &ResolvedRequest,
        method: &str,
        path: &'static str,
    ) -> Result<bool, Failure> {
        let ResolvedRequest { view, active, .. } = resolved;
        if let Some(declared) = active.module.api().and_then(|api| api.own_paths.as_ref()) {
            return Ok(declared.iter().any(|own| own == path));
        }
        let (route, is_post) = ((active.digest, path), method == "POST");
        if is_post && self.free_paths.0.lock().contains(&route) {
            return Ok(false);
        }

        let has_route = match self.ask_for_path(context, resolved, method, path).await? {
            PathAnswer::NotFound => false,
            PathAnswer::Served => true,
            refusal => refusal != self.ask_for_path(context, resolved, method, NO_PATH).await?,
        };
        if is_post && !has_route {
            let mut free_paths = self.free_paths.0.lock();
            free_paths.retain(|(digest, _)| view.active_modules().any(|it| it.digest == *digest));
            free_paths.insert(route);
        }
        Ok(has_route)
    }

    async fn ask_for_path(
        &self,
        context: &StatementContext,
        resolved: &ResolvedRequest,
        method: &str,
        path: &str,
    ) -> Result<PathAnswer, Failure> {
        let request = probe(method, path);
        let result = Box::pin(self.evaluate_once(context, &request, resolved)).await;
        let refused = |code, text: &str| PathAnswer::Refused(code, text.replace(&path[1..], ""));
        Ok(match result.map_err(|why| passing(&request, why))?.result {
            Ok(Evaluation::Reply(Reply { body: Body::Http(answer), .. })) => {
                match (answer.status, &answer.body[..]) {
                    (404, _) => PathAnswer::NotFound,
                    (..400, _) => PathAnswer::Served,
                    (status, [BodyPart::Bytes(body)]) => {
                        refused(status, &String::from_utf8_lossy(body))
                    }
                    (status, _) => refused(status, ""),
                }
            }
            Ok(_) | Err(ReadError::Trap(_)) => PathAnswer::Served,
            Err(ReadError::Failure(it)) if errors::NOT_FOUND.is(&it) => PathAnswer::NotFound,
            Err(ReadError::Failure(it)) => refused(it.code, &it.message),
            Err(error) => return Err(passing(&request, error.failure())),
        })
    }
}

//! Finds out whether a module with calls has a route of its own at a path of the host.
//!
//! Release 0.5.0 gave the paths of batches and of live queries to the module. A machine that is
//! written by hand can declare the calls of a service, and still answer these paths. Its interface
//! does not show that, so the host asks the module. An evaluation changes nothing.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use quorate_wire::{Body, Failure, HttpRequest, Reply, errors};

use super::Services;
use super::failures::passing;
use super::resolve::ResolvedRequest;
use crate::session::{Request, StatementContext};
use crate::types::ModuleDigest;
use crate::wasm::{Evaluation, ReadError};

/// The paths at which active modules have no route for `POST`. So a module is asked once, and not
/// for each batch or subscriber. There are at most two entries for each active module.
#[derive(Default)]
pub(in crate::backend) struct FreePaths(Mutex<BTreeSet<(ModuleDigest, &'static str)>>);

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
        let request = probe("POST", path);
        let resolved = self.resolve(&context, &request).map_err(|why| passing(&request, why))?;
        self.module_has_route(&context, &resolved, "POST", path).await
    }

    /// Returns whether the module of a request answers `method` at `path` with anything but "not
    /// found".
    pub(super) async fn module_has_route(
        &self,
        context: &StatementContext,
        resolved: &ResolvedRequest,
        method: &str,
        path: &'static str,
    ) -> Result<bool, Failure> {
        let ResolvedRequest { view, active, .. } = resolved;
        let (route, is_post) = ((active.digest, path), method == "POST");
        if is_post && self.free_paths.0.lock().contains(&route) {
            return Ok(false);
        }

        let request = probe(method, path);
        let result = Box::pin(self.evaluate_once(context, &request, resolved)).await;
        let has_route = match result.map_err(|why| passing(&request, why))?.result {
            Ok(Evaluation::Reply(Reply { body: Body::Http(answer), .. })) => answer.status != 404,
            Ok(_) | Err(ReadError::Trap(_)) => true,
            Err(ReadError::Failure(refusal)) => !errors::NOT_FOUND.is(&refusal),
            Err(error) => return Err(passing(&request, error.failure())),
        };

        if is_post && !has_route {
            let mut free_paths = self.free_paths.0.lock();
            free_paths.retain(|(digest, _)| view.active_modules().any(|it| it.digest == *digest));
            free_paths.insert(route);
        }
        Ok(has_route)
    }
}

//! Finds out what a request means in one state, and whether its caller may make it.
//!
//! Each evaluation begins with a [`ResolvedRequest`], also that of a live query and of each call of
//! a batch. All its steps then use this view and this module, so a swap cannot come between them.

use quorate_wire::Failure;

use super::Services;
use crate::backend::choice::chosen;
use crate::backend::permission::{check_call, check_module};
use crate::session::{BATCH_PATH, Request, StatementContext};
use crate::state_machine::privileges::CallMarks;
use crate::state_machine::{Active, MachineView};
use crate::types::Caller;

/// The meaning of a request, by the interface of its module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestKind {
    Command,
    Query,
    /// The request goes to the path of batches, with any method. The module may still answer that
    /// path [itself](super::own_routes).
    Batch,
    /// The interface does not have the request, or the module has none. Only the module can tell
    /// what it means.
    Undeclared,
}

/// A request that its caller may make, with the state and the module that evaluate it. Storage
/// keeps old data while this exists, so drop it before a wait for other requests.
#[derive(Clone)]
pub struct ResolvedRequest {
    pub view: MachineView,
    pub active: Active,
    pub kind: RequestKind,
}

impl ResolvedRequest {
    /// Admits a request to the module with this name, or to the default module.
    ///
    /// # Errors
    /// Fails if the module is not active, or if the caller may not make this request.
    pub fn new(
        view: MachineView,
        caller: &Caller,
        module: Option<&str>,
        request: &Request,
    ) -> Result<Self, Failure> {
        let active = chosen(&view, caller, module)?.clone();
        let kind = active.module.api().map_or(RequestKind::Undeclared, |api| {
            let has_batches = api.has_idempotency_keys && !api.calls.is_empty();
            if has_batches && request.route() == BATCH_PATH.strip_prefix('/') {
                return RequestKind::Batch;
            }
            match request.declared_in(api) {
                Some(declared) if declared.is_command => RequestKind::Command,
                Some(_) => RequestKind::Query,
                None => RequestKind::Undeclared,
            }
        });
        let resolved = Self { view, active, kind };
        resolved.check_access(caller, request)?;
        Ok(resolved)
    }

    /// Checks a request by the marks of a service. Without marks, its module has admitted it.
    fn check_access(&self, caller: &Caller, request: &Request) -> Result<(), Failure> {
        let Self { view, active, kind } = self;
        let Some(CallMarks { api, .. }) = CallMarks::of(&active.module) else { return Ok(()) };
        match request.declared_in(api) {
            Some(declared) => check_call(view, caller, active, &declared.name)?,
            // Each call of a batch is resolved as a request of its own.
            None if *kind == RequestKind::Batch => {}
            None => check_module(view, caller, active)?,
        }

        // The host reads an executable comment, and the SDK skips it. So the module may find
        // another call in such a statement than the host.
        let Some(text) = request.text().filter(|text| text.contains("/*!")) else { return Ok(()) };
        let text = text.to_ascii_lowercase();
        let mut named = api.calls.iter().filter(|it| text.contains(&it.name.to_ascii_lowercase()));
        named.try_for_each(|call| check_call(view, caller, active, &call.name))
    }

    /// Returns whether the request names commands, or goes to a module without an interface.
    pub fn may_be_command(&self, request: &Request) -> bool {
        match self.kind {
            RequestKind::Command => true,
            RequestKind::Query => false,
            RequestKind::Batch => request.call().is_some(),
            RequestKind::Undeclared => self.active.module.api().is_none(),
        }
    }
}

impl Services {
    /// Chooses the state for an evaluation, and resolves the request in it.
    pub(super) fn resolve(
        &self,
        context: &StatementContext,
        request: &Request,
    ) -> Result<ResolvedRequest, Failure> {
        let view = self.cluster.machine().view();
        ResolvedRequest::new(view, &context.caller, context.module.as_deref(), request)
    }
}

//! Answers HTTP requests as Iceberg's REST specification wants it.
//!
//! [`routes`] finds the operation. Reads are answered from the state; metadata documents are
//! inserted by the host and never enter the module. Writes become documents and commands with the
//! functions of [`prepare`](super::prepare).
//!
//! Clients delete their data files after an answer with a status from 400 to 499, and ask again
//! after 503 with `Retry-After`. So both mean that surely nothing was changed: see [`failure`].

use quorate_guest::{
    Context, Document, Evaluation, Failure, HttpAnswer, HttpRequest, ReadStore, Reply, errors,
};
use quorate_sql::ObjectPrivilege;

use super::answer;
use super::command::{Action, Client, Command};
use super::delegation::{self, Keys};
use super::keys::{OBJECTS, OUTCOMES, live_namespace};
use super::model::Object;
use super::moments::shown::Shown;
use super::prepare::Scope;
use super::random::parse_uuid;
use super::refusal::{Reason, Refusal};
use crate::shared::grants::{Access, Securable};

mod batch;
mod config;
mod moments;
mod namespaces;
mod objects;
mod pages;
pub mod path;
mod routes;

use routes::Operation;

type Evaluated = Result<Evaluation<Command>, Refusal>;

/// A request whose operation is known.
struct Call<'a> {
    scope: Scope<'a>,
    request: &'a HttpRequest,
    /// The variables of the path.
    variables: Vec<String>,
    client: Client,
    /// The moment that the prefix names. The store of the scope is then this one.
    moment: Option<&'a Shown<'a>>,
}

/// Answers a request or turns it into a command.
pub fn evaluate(
    context: &Context,
    store: &dyn ReadStore,
    request: &HttpRequest,
    documents: &[Document],
) -> Evaluation<Command> {
    let scope = Scope { context, store, documents };
    let call = routes::find(request).and_then(|(operation, variables)| {
        // A read has no effect that could be repeated.
        let reads = ["GET", "HEAD"].contains(&request.method.as_str());
        let key = request.header("idempotency-key").filter(|_| !reads);
        let key = key.map(idempotency_key).transpose()?;
        let creates = matches!(operation, Operation::CreateTable | Operation::RegisterTable);
        let client = match creates && delegation::is_wanted(request) {
            true => Client::Engine { key },
            false => Client::Http { key },
        };
        Ok((operation, key, Call { scope, request, variables, client, moment: None }))
    });
    let (operation, key, call) = match call {
        Ok(call) => call,
        Err(refusal) => return reply(answer::refused(&refusal)),
    };
    if let Some(evaluated) = call.at_moment(operation).unwrap_or_else(|why| Some(Err(why))) {
        return evaluated.unwrap_or_else(|refusal| reply(answer::refused(&refusal)));
    }
    if let Some(answer) = key.and_then(|key| recorded(context, store, request, key)) {
        return reply(answer);
    }
    let refusal = match call.run(operation).or_else(|why| call.run_with_plus(operation, why)) {
        Ok(evaluation) => return evaluation,
        Err(refusal) => refusal,
    };
    // A later request with the same key must be refused as well, even if it could succeed by then.
    // The refusals of clients without any privilege in the warehouse are not recorded, because such
    // clients could fill the log.
    let is_final = key.is_some() && refusal.is_final() && call.sees_warehouse();
    let recorded =
        is_final.then(|| call.scope.log(call.client, Action::Refuse(refusal.clone()), Vec::new()));
    match recorded {
        Some(Ok(evaluation)) => evaluation,
        _ => reply(answer::refused(&refusal)),
    }
}

fn reply(answer: HttpAnswer) -> Evaluation<Command> {
    Evaluation::Reply(Reply::http(answer))
}

fn idempotency_key(text: &str) -> Result<(u64, u64), Refusal> {
    let invalid = || Refusal::new(Reason::Invalid, "Invalid Idempotency-Key: it must be a UUID");
    parse_uuid(text).ok_or_else(invalid)
}

/// Returns the answer to an earlier request with the same key. A table or view in it is shown as it
/// is now, if the caller may load it.
fn recorded(
    context: &Context,
    store: &dyn ReadStore,
    request: &HttpRequest,
    key: (u64, u64),
) -> Option<HttpAnswer> {
    let outcome = OUTCOMES.get(store, &key)?;
    if outcome.caller != context.caller.id {
        let message = "The Idempotency-Key belongs to the request of another user";
        return Some(answer::refused(&Refusal::new(Reason::Invalid, message)));
    }
    let access = Access::new(context, store);
    let may_load = |object: &Object| {
        let namespace = live_namespace(store, object.namespace);
        let on = namespace.map(|namespace| object.securable(namespace.warehouse));
        on.is_some_and(|on| access.may(ObjectPrivilege::Select, on))
    };
    let object = outcome.object.and_then(|id| OBJECTS.get(store, &id)).filter(may_load);
    Some(match object {
        Some(object) => answer::loaded(&object, Keys::wanted(request, &access, &object).as_ref()),
        None => outcome.answer,
    })
}

impl Call<'_> {
    fn run(&self, operation: Operation) -> Evaluated {
        use super::model::Kind::{Table, View};
        match operation {
            Operation::Config => self.config(),
            Operation::ListNamespaces => self.list_namespaces(),
            Operation::CreateNamespace => self.create_namespace(),
            Operation::LoadNamespace => self.load_namespace(),
            Operation::NamespaceExists => self.namespace_exists(),
            Operation::DropNamespace => self.drop_namespace(),
            Operation::SetProperties => self.set_properties(),
            Operation::ListTables => self.list(Table),
            Operation::CreateTable => self.create_table(),
            Operation::LoadTable => self.load(Table),
            Operation::LoadCredentials => self.load_credentials(),
            Operation::TableExists => self.exists(Table),
            Operation::CommitTable => self.commit(Table),
            Operation::DropTable => self.drop(Table),
            Operation::RegisterTable => self.register(Table),
            Operation::RenameTable => self.rename(Table),
            Operation::ReportMetrics => self.report_metrics(),
            Operation::CommitTransaction => self.commit_transaction(),
            Operation::ListViews => self.list(View),
            Operation::CreateView => self.create_view(),
            Operation::LoadView => self.load(View),
            Operation::ViewExists => self.exists(View),
            Operation::CommitView => self.commit(View),
            Operation::DropView => self.drop(View),
            Operation::RegisterView => self.register(View),
            Operation::RenameView => self.rename(View),
        }
    }

    /// Runs a request again if a name was not found, with each `+` in its path as it is. Iceberg's
    /// own libraries mean a blank by it, and tell their version.
    fn run_with_plus(&self, operation: Operation, why: Refusal) -> Evaluated {
        let is_missing =
            [Reason::NoNamespace, Reason::NoTable, Reason::NoView].contains(&why.reason);
        let HttpRequest { method, path, .. } = self.request;
        if !is_missing || !path.contains('+') || self.request.header("x-client-version").is_some() {
            return Err(why);
        }
        let (method, path) = (method.clone(), path.replace('+', "%2B"));
        let (_, variables) = routes::find(&HttpRequest { method, path, ..HttpRequest::default() })?;
        let scope = Scope { ..self.scope };
        Call { scope, variables, ..*self }.run(operation)
    }

    /// Returns the name of the warehouse, the first variable of all paths but `/v1/config`.
    fn warehouse(&self) -> &str {
        self.variables.first().map_or("", String::as_str)
    }

    /// Returns whether the caller has a privilege in the warehouse of the path.
    fn sees_warehouse(&self) -> bool {
        let access = self.scope.access();
        let id = self.warehouse_id().ok();
        access.is_full() || id.is_some_and(|id| access.sees(Securable::catalog(id)))
    }

    /// Returns the levels of the namespace in the path.
    fn levels(&self) -> Vec<String> {
        path::levels(self.variables.get(1).map_or("", String::as_str))
    }

    /// Returns the name of the table or view in the path.
    fn name(&self) -> &str {
        self.variables.get(2).map_or("", String::as_str)
    }

    /// Logs a change that writes no documents.
    fn log(&self, action: Action) -> Evaluated {
        self.scope.log(self.client, action, Vec::new())
    }
}

/// Returns the answer to a failure: an error of the host, or a refusal of `apply`.
pub fn failure(failure: &Failure) -> HttpAnswer {
    let is = |codes: &[errors::ErrorCode]| codes.iter().any(|code| code.is(failure));
    let message = &failure.message;
    // Nothing was changed, and the same request may succeed soon.
    let temporary = [
        errors::BUSY,
        errors::SHUTTING_DOWN,
        errors::NO_LEADER,
        errors::LAGGING,
        errors::DISK_FULL,
        errors::OUT_OF_MEMORY,
        errors::STORAGE_UNREACHABLE,
    ];
    if is(&temporary) {
        let answer = answer::error(503, "ServiceUnavailableException", message);
        return answer.with_header("retry-after", "1");
    }
    let mut refusals = Reason::ALL.iter().map(|reason| reason.forms());
    let (status, exception) = match refusals.find(|(.., code)| code.is(failure)) {
        Some((status, exception, _)) => (status, exception),
        // Clients get a new token and repeat the request.
        None if is(&[errors::ACCESS_DENIED]) => (401, "NotAuthorizedException"),
        None if is(&[errors::OTHER_OWNER]) => (403, "ForbiddenException"),
        None if is(&[errors::MEMORY_LIMIT]) => (413, "RequestTooLargeException"),
        None if is(&[errors::MALFORMED, errors::INVALID_ARGUMENT]) => (400, "BadRequestException"),
        // Everything else may have taken effect. Clients then keep their files.
        None => (500, "CommitStateUnknownException"),
    };
    answer::error(status, exception, message)
}

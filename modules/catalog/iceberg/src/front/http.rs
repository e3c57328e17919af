//! Answers HTTP requests as Iceberg's REST specification wants it.
//!
//! [`routes`] finds the operation. Reads are answered from the state. For an ordinary load, the
//! answer only names the table's metadata file (*document*), and the host inserts the content.
//! Writes become documents and commands with the functions of [`prepare`](crate::prepare).
//!
//! Clients delete their data files after an answer with a status from 400 to 499, and repeat the
//! request after 503 with `Retry-After`. So the catalog may give these answers only if it is
//! certain that nothing was changed: see [`failure`].

use quorate_guest::{
    Context, Document, Evaluation, Failure, HttpAnswer, HttpRequest, ReadStore, Reply, errors,
};
use quorate_sql::ObjectPrivilege;

use crate::format::refusal::{Reason, Refusal};
use crate::prepare::Scope;
use crate::shared::grants::Securable;
use crate::state::answer;
use crate::state::branches::Branched;
use crate::state::command::{Action, Client, Command};
use crate::state::delegation::{Keys, is_wanted};
use crate::state::keys::{self, OBJECTS, live_namespace};
use crate::state::model::Object;
use crate::state::moments::shown::Shown;
use crate::state::outcome::Outcome;

mod acting;
mod batch;
pub mod branches;
mod config;
mod copies;
mod delegation;
mod files;
mod moments;
mod namespaces;
mod objects;
mod pages;
pub mod path;
mod repeats;
mod retries;
mod routes;
mod spelling;

use repeats::Key;
use routes::Operation;

type Evaluated = Result<Evaluation<Command>, Refusal>;

/// A request whose operation is known.
struct Call<'a> {
    scope: Scope<'a>,
    request: &'a HttpRequest,
    /// The decoded names of the catalog (*warehouse*), the namespace and the table or view, in this
    /// order, as far as the request has them.
    variables: Vec<String>,
    client: Client,
    /// The point in time that the path's prefix names, as in `lake@month_end`. If it is set,
    /// `scope.store` shows the catalog at that time.
    moment: Option<&'a Shown<'a>>,
    /// The branch that the path's prefix names. If it is set, `scope.store` shows that branch.
    branch: Option<&'a Branched<'a>>,
}

/// Answers a request or turns it into a command.
pub fn evaluate(
    context: &Context,
    store: &dyn ReadStore,
    request: &HttpRequest,
    documents: &[Document],
) -> Evaluation<Command> {
    let scope = Scope { context, store, documents };
    answered(scope, request, None).unwrap_or_else(|refusal| reply(answer::refused(&refusal)))
}

fn answered(scope: Scope<'_>, request: &HttpRequest, branch: Option<&Branched<'_>>) -> Evaluated {
    let operation = routes::find(request)?;
    // `key` is the request's `Idempotency-Key`, and `outcome` is the answer that was recorded for
    // an earlier request with that key.
    let key = if operation == Operation::Sign { None } else { Key::of(&scope, request)? };
    let outcome = key.map(|key| key.outcome(&scope)).transpose()?.flatten();
    let key = key.map(|key| key.stored);
    // `Client::Engine` marks a client that goes on to use the table's files: one that asks for
    // access to the storage of its new table, or one that unregisters a table.
    let creates = matches!(operation, Operation::CreateTable | Operation::RegisterTable);
    let client = match creates && is_wanted(request) || operation == Operation::UnregisterTable {
        true => Client::Engine { key },
        false => Client::Http { key },
    };
    let mut call = Call { scope, request, variables: Vec::new(), client, moment: None, branch };
    let names = call.names(operation);
    if let Some(outcome) = outcome {
        call.variables = names.unwrap_or_default();
        return call.recorded(outcome).map(|evaluation| call.stop_retries(evaluation));
    }
    call.variables = names?;
    if operation != Operation::Config
        && let Some(evaluated) = call.at_moment(operation)?
    {
        return evaluated;
    }
    if let Some(refusal) = call.lost_branch().filter(|_| operation != Operation::Config) {
        return Err(refusal);
    }
    let refusal = match call.run(operation) {
        Ok(evaluation) => return Ok(call.stop_retries(evaluation)),
        Err(refusal) => refusal,
    };
    // The refusal is logged under the request's `Idempotency-Key`, because a repetition with that
    // key must be refused as well, even if it could succeed by then. Nothing is logged for a client
    // without any privilege in the catalog, because such clients could fill the log.
    let is_final = key.is_some() && refusal.is_final() && call.sees_warehouse();
    let recorded = is_final
        .then(|| call.scope.log_action(call.client, Action::Refuse(refusal.clone()), Vec::new()));
    recorded.and_then(Result::ok).ok_or(refusal)
}

fn reply(answer: HttpAnswer) -> Evaluation<Command> {
    Evaluation::Reply(Reply::http(answer))
}

impl Call<'_> {
    /// Returns the recorded answer to an earlier request with the same `Idempotency-Key`. If that
    /// answer was a table or view, the caller gets the object as it is now, provided that the
    /// caller may load it.
    fn recorded(&self, outcome: Outcome) -> Evaluated {
        let (store, access) = (self.scope.store, self.scope.access());
        let may_load = |object: &Object| {
            let namespace = live_namespace(store, object.namespace);
            let on = namespace.map(|namespace| object.securable(namespace.warehouse));
            on.is_some_and(|on| access.may(ObjectPrivilege::Select, on))
        };
        let object = outcome.object.and_then(|id| OBJECTS.get(store, &id)).filter(may_load);
        // If the request was for a branch that has since been dropped, its prefix names no catalog
        // any more. The client must then not get the main catalog's table with the same id.
        let object = object.filter(|_| keys::warehouse_id(store, self.warehouse()).is_some());
        let Some(object) = object else { return Ok(reply(outcome.answer)) };
        self.inherited(&object).unwrap_or_else(|| {
            let keys = Keys::wanted(self.request, &access, &object);
            let copy = self.unchecked(&object, keys.as_ref())?;
            Ok(copy.unwrap_or_else(|| reply(answer::loaded(&object, keys.as_ref()))))
        })
    }

    fn run(&self, operation: Operation) -> Evaluated {
        use crate::state::model::Kind::{Table, View};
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
            Operation::Sign => self.sign(),
            Operation::FileAccess => self.file_access(),
            Operation::TableExists => self.exists(Table),
            Operation::CommitTable => self.commit(Table),
            Operation::DropTable => self.drop(Table),
            Operation::RegisterTable => self.register(Table),
            Operation::UnregisterTable => self.unregister(),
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

    /// Returns the name of the warehouse: the prefix, or the parameter of `/v1/config`.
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
        self.scope.log_action(self.client, action, Vec::new())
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
        // The status 401 makes a client get a new token and repeat the request.
        None if is(&[errors::ACCESS_DENIED]) => (401, "NotAuthorizedException"),
        None if is(&[errors::OTHER_OWNER]) => (403, "ForbiddenException"),
        None if is(&[errors::MEMORY_LIMIT]) => (413, "RequestTooLargeException"),
        None if is(&[errors::MALFORMED, errors::INVALID_ARGUMENT]) => (400, "BadRequestException"),
        // After any other failure, the request may have taken effect. This answer makes clients
        // keep their data files.
        None => (500, "CommitStateUnknownException"),
    };
    answer::error(status, exception, message)
}

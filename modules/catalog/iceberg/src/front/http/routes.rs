//! The operations of Iceberg's REST specification, by method and path.

use quorate_guest::HttpRequest;

use crate::format::refusal::{Reason, Refusal};

/// An operation that the catalog offers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    Config,
    ListNamespaces,
    CreateNamespace,
    LoadNamespace,
    NamespaceExists,
    DropNamespace,
    SetProperties,
    ListTables,
    CreateTable,
    LoadTable,
    LoadCredentials,
    Sign,
    /// The host asks whether it may send a file of a table to the caller (`files.rs`). The
    /// specification does not have this operation.
    FileAccess,
    TableExists,
    CommitTable,
    DropTable,
    RegisterTable,
    UnregisterTable,
    RenameTable,
    ReportMetrics,
    CommitTransaction,
    ListViews,
    CreateView,
    LoadView,
    ViewExists,
    CommitView,
    DropView,
    RegisterView,
    RenameView,
}

impl Operation {
    /// Returns whether the operation changes nothing.
    pub fn reads(self) -> bool {
        let is_own = |(method, _, operation): &Route| {
            *operation == Some(self) && ["GET", "HEAD"].contains(method)
        };
        matches!(self, Self::ReportMetrics | Self::Sign) || ROUTES.iter().any(is_own)
    }
}

/// A method and a path, as the specification writes them, and their operation. The operation is
/// `None` if this catalog does not offer it.
type Route = (&'static str, &'static str, Option<Operation>);

const ROUTES: [Route; 37] = [
    ("GET", "/v1/config", Some(Operation::Config)),
    ("POST", "/v1/oauth/tokens", None),
    ("GET", "/v1/{prefix}/namespaces", Some(Operation::ListNamespaces)),
    ("POST", "/v1/{prefix}/namespaces", Some(Operation::CreateNamespace)),
    ("GET", "/v1/{prefix}/namespaces/{namespace}", Some(Operation::LoadNamespace)),
    ("HEAD", "/v1/{prefix}/namespaces/{namespace}", Some(Operation::NamespaceExists)),
    ("DELETE", "/v1/{prefix}/namespaces/{namespace}", Some(Operation::DropNamespace)),
    ("POST", "/v1/{prefix}/namespaces/{namespace}/properties", Some(Operation::SetProperties)),
    ("GET", "/v1/{prefix}/namespaces/{namespace}/tables", Some(Operation::ListTables)),
    ("POST", "/v1/{prefix}/namespaces/{namespace}/tables", Some(Operation::CreateTable)),
    ("GET", "/v1/{prefix}/namespaces/{namespace}/tables/{table}", Some(Operation::LoadTable)),
    ("HEAD", "/v1/{prefix}/namespaces/{namespace}/tables/{table}", Some(Operation::TableExists)),
    ("POST", "/v1/{prefix}/namespaces/{namespace}/tables/{table}", Some(Operation::CommitTable)),
    ("DELETE", "/v1/{prefix}/namespaces/{namespace}/tables/{table}", Some(Operation::DropTable)),
    ("POST", "/v1/{prefix}/namespaces/{namespace}/register", Some(Operation::RegisterTable)),
    ("POST", "/v1/{prefix}/tables/rename", Some(Operation::RenameTable)),
    (
        "POST",
        "/v1/{prefix}/namespaces/{namespace}/tables/{table}/metrics",
        Some(Operation::ReportMetrics),
    ),
    ("POST", "/v1/{prefix}/transactions/commit", Some(Operation::CommitTransaction)),
    ("GET", "/v1/{prefix}/namespaces/{namespace}/views", Some(Operation::ListViews)),
    ("POST", "/v1/{prefix}/namespaces/{namespace}/views", Some(Operation::CreateView)),
    ("GET", "/v1/{prefix}/namespaces/{namespace}/views/{view}", Some(Operation::LoadView)),
    ("HEAD", "/v1/{prefix}/namespaces/{namespace}/views/{view}", Some(Operation::ViewExists)),
    ("POST", "/v1/{prefix}/namespaces/{namespace}/views/{view}", Some(Operation::CommitView)),
    ("DELETE", "/v1/{prefix}/namespaces/{namespace}/views/{view}", Some(Operation::DropView)),
    ("POST", "/v1/{prefix}/namespaces/{namespace}/register-view", Some(Operation::RegisterView)),
    ("POST", "/v1/{prefix}/views/rename", Some(Operation::RenameView)),
    ("GET", "/v1/{prefix}/namespaces/{namespace}/functions", None),
    ("GET", "/v1/{prefix}/namespaces/{namespace}/functions/{function}", None),
    ("POST", "/v1/{prefix}/namespaces/{namespace}/tables/{table}/plan", None),
    ("GET", "/v1/{prefix}/namespaces/{namespace}/tables/{table}/plan/{plan-id}", None),
    ("DELETE", "/v1/{prefix}/namespaces/{namespace}/tables/{table}/plan/{plan-id}", None),
    ("POST", "/v1/{prefix}/namespaces/{namespace}/tables/{table}/tasks", None),
    (
        "POST",
        "/v1/{prefix}/namespaces/{namespace}/tables/{table}/unregister",
        Some(Operation::UnregisterTable),
    ),
    (
        "GET",
        "/v1/{prefix}/namespaces/{namespace}/tables/{table}/credentials",
        Some(Operation::LoadCredentials),
    ),
    ("POST", "/v1/{prefix}/namespaces/{namespace}/tables/{table}/sign", Some(Operation::Sign)),
    ("POST", "/v1/{prefix}/aws/s3/sign", None),
    (
        "GET",
        "/v1/{prefix}/namespaces/{namespace}/tables/{table}/file-access",
        Some(Operation::FileAccess),
    ),
];

/// The endpoint that the host answers itself, because the host knows the users. It is listed for
/// clients all the same. Only a host of an older version passes such a request on to the module.
const OF_HOST: &str = "POST /v1/oauth/tokens";

/// The maximum number of characters of a path in a message.
const SHOWN_CHARS_MAX: usize = 200;

/// Returns the operation of a request.
///
/// # Errors
/// Fails if there is no such path, if it does not have the method, or if the operation is not
/// offered.
pub fn find(request: &HttpRequest) -> Result<Operation, Refusal> {
    let (method, parts) = (request.method.as_str(), request.path.split('/').collect::<Vec<_>>());
    let has_path = |(_, template, _): &Route| fits(template, &parts);
    let found = ROUTES.iter().find(|route| route.0 == method && has_path(route));
    let Some((_, template, operation)) = found else {
        let shown: String = request.path.chars().take(SHOWN_CHARS_MAX).collect();
        return Err(match ROUTES.iter().any(has_path) {
            true => Refusal::new(Reason::Method, format!("{shown} has no method {method}")),
            false => {
                Refusal::new(Reason::NoRoute, format!("No route for request: {method} {shown}"))
            }
        });
    };
    let Some(operation) = operation else {
        let message = format!("This catalog does not offer {method} {template}");
        return Err(Refusal::new(Reason::Unsupported, message));
    };
    Ok(*operation)
}

/// Returns the variables in the path of a request, as the client has written them.
pub fn variables(request: &HttpRequest) -> Vec<&str> {
    let parts: Vec<_> = request.path.split('/').collect();
    let route = ROUTES.iter().find(|route| route.0 == request.method && fits(route.1, &parts));
    let parts = route.map_or("", |route| route.1).split('/').zip(parts);
    parts.filter(|(name, _)| is_variable(name)).map(|(_, part)| part).collect()
}

/// Returns whether the parts of a path fit a template.
fn fits(template: &str, parts: &[&str]) -> bool {
    let mut wanted = template.split('/');
    let fit = |part: &&str| wanted.next().is_some_and(|one| is_variable(one) || one == *part);
    parts.iter().all(fit) && wanted.next().is_none()
}

fn is_variable(part: &str) -> bool {
    part.starts_with('{')
}

/// Returns the offered endpoints in the form that clients look for, such as
/// `GET /v1/{prefix}/namespaces`. A catalog at a point in time (`is_moment`) offers only the
/// operations that read.
pub fn endpoints(is_moment: bool) -> impl Iterator<Item = String> {
    let offered = ROUTES.iter().filter(move |(.., operation)| {
        let unlisted = [Operation::Config, Operation::FileAccess];
        operation.is_some_and(|one| !unlisted.contains(&one) && (!is_moment || one.reads()))
    });
    let own = offered.map(|(method, template, _)| format!("{method} {template}"));
    own.chain([OF_HOST.to_owned()])
}

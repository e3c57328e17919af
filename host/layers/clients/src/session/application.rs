//! The routes that the host answers for a module with an interface for applications. Other modules
//! get these paths themselves.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use quorate_wire::api::{Field, Shape, TypeKind};
use quorate_wire::{Api, Description, Failure, HttpRequest, errors};

use super::execute::Ended;
use super::http::named;
use super::identity::Identity;
use super::live::Follower;
use super::running::Running;
use super::{FrontendServices, Session};
use crate::state_machine::privileges::CallMarks;
use crate::types::{EventPosition, ModuleDigest};

/// The path of a batch, within a service. No call can have this name.
pub const BATCH_PATH: &str = "/batch.json";
/// Maximum number of calls in one batch. Other commands wait while a batch is applied.
pub const BATCH_CALLS_MAX: usize = 1000;

/// An active module with its interface.
#[derive(Debug, Clone)]
pub struct Application {
    /// The name that the module declares, without its version.
    pub name: String,
    /// The version that is active, as the module declares it.
    pub version: String,
    /// The calls, types and live topics that the module offers.
    pub api: Arc<Api>,
    /// True if the caller has `USE MODULE`.
    pub has_grant: bool,
    /// The error for all but calls, if the caller is admitted only by the marks of some calls.
    pub refusal: Option<Failure>,
}

impl Application {
    /// Checks that the caller may follow events.
    pub(super) fn check_events(&self) -> Result<(), Failure> {
        self.refusal.clone().map_or(Ok(()), Err)
    }
}

/// An active module, as one caller sees it.
#[derive(Debug, Clone)]
pub struct ActiveModule {
    /// The module's own account of itself, with its name and version.
    pub description: Description,
    /// The interface for applications. `None` if the module declares none.
    pub api: Option<Arc<Api>>,
    /// Identifies the code of the active version.
    pub digest: ModuleDigest,
    /// False for the default module.
    pub is_beside: bool,
    /// The error that the caller gets for using the module, if any.
    pub refusal: Option<Failure>,
    /// The reason why the console and Python refuse the module, if it came with too old a release.
    pub too_old: Option<String>,
}

/// Returns the names of the types in some shapes, at any depth.
pub fn types_in<'a>(api: &'a Api, shapes: impl Iterator<Item = &'a Shape>) -> BTreeSet<&'a str> {
    let mut waiting: Vec<_> = shapes.collect();
    let mut names = BTreeSet::new();
    while let Some(shape) = waiting.pop() {
        match shape {
            Shape::Optional(inner) | Shape::List(inner) | Shape::Map(inner) => waiting.push(inner),
            Shape::Named(name) if names.insert(name.as_str()) => {
                let fields: Vec<&Field> = match api.named(name).map(|named| &named.kind) {
                    Some(TypeKind::Struct(fields)) => fields.iter().collect(),
                    Some(TypeKind::Variants(all)) => all.iter().flat_map(|it| &it.1).collect(),
                    Some(TypeKind::Choice(_)) | None => Vec::new(),
                };
                waiting.extend(fields.into_iter().map(|field| &field.shape));
            }
            _ => {}
        }
    }
    names
}

/// A route of the host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HostRoute {
    Events,
    OpenApi,
    Watch,
}

impl HostRoute {
    pub fn of(request: &HttpRequest) -> Option<Self> {
        let path = named(&request.path).map_or(&*request.path, |(_, path)| path);
        match (request.method.as_str(), path) {
            ("GET", "/events") => Some(Self::Events),
            ("GET" | "HEAD", "/openapi.json") => Some(Self::OpenApi),
            ("POST", super::WATCH_PATH) => Some(Self::Watch),
            _ => None,
        }
    }
}

impl Session {
    /// Returns the module of a request if it has an interface and the user may use it. With a
    /// `route`, returns `None` if the module answers the path of that route itself. Waits for all
    /// that other frontends have acknowledged, so each position that a client has is known here.
    pub(crate) async fn application(
        &mut self,
        request: &HttpRequest,
        route: Option<HostRoute>,
    ) -> Result<Option<Application>, Failure> {
        self.refresh_user()?;
        let running = self.begin(&statement_of(request), false);
        let application = self.find_application(request, &running).await?;
        if route != Some(HostRoute::Watch) {
            return Ok(application);
        }

        // A module without calls has nothing to watch.
        let Some(application) = application.filter(|it| !it.api.calls.is_empty()) else {
            return Ok(None);
        };
        let backend = self.sessions.backend();
        let has_route = backend.has_post_route(self.context(&running), super::WATCH_PATH).await?;
        Ok((!has_route).then_some(application))
    }

    async fn find_application(
        &mut self,
        request: &HttpRequest,
        running: &Running,
    ) -> Result<Option<Application>, Failure> {
        self.wait_for_acknowledged(running).await?;
        self.route(&request.path, running).await?;
        if named(&request.path).is_some() && self.module().is_none() {
            return Ok(None);
        }
        self.refresh_user()?;
        // The way of all other requests answers and records a refusal.
        let backend = self.sessions.backend();
        Ok(backend.application(self.identity.caller(), self.module()).unwrap_or(None))
    }

    /// Leaves a caller who may only make some calls these calls, and the types that they have.
    pub(crate) fn visible_part(&self, application: Application) -> Application {
        if application.refusal.is_none() {
            return application;
        }
        let (accounts, caller) = (self.sessions.logins().accounts(), self.identity.caller());
        let marks = CallMarks { module: &application.name, api: &application.api };
        let mut api = Api::clone(marks.api);
        api.calls.retain(|call| marks.check(&accounts, caller, &call.name).is_ok());

        let arguments = api.calls.iter().flat_map(|call| &call.arguments).map(|it| &it.shape);
        let used = types_in(marks.api, arguments.chain(api.calls.iter().map(|it| &it.result)));
        api.types.retain(|named| used.contains(named.name.as_str()));
        api.topics.clear();
        api.doc.clear();
        Application { api: Arc::new(api), ..application }
    }

    /// Records a request to a route of the host in the audit log.
    pub(crate) fn audit_route(
        &self,
        request: &HttpRequest,
        began: Instant,
        error: Option<&Failure>,
    ) {
        let (statement, error) = (&statement_of(request), error.map_or(0, |it| it.code));
        if self.sessions.visitors.is_audited(self.identity.caller().id) {
            self.audit(&Ended { began, error, rows: 0, is_query: false, statement });
        }
    }

    /// Begins to follow the events that a request asks for. The follower takes the user along and
    /// outlives the session, so that subscribers leave the sessions to other clients.
    pub(crate) async fn follow(
        &mut self,
        services: &dyn FrontendServices,
        application: Application,
        request: &HttpRequest,
        began: Instant,
    ) -> Result<Follower, Failure> {
        let begun = async {
            application.check_events()?;
            let (topics, after) = wishes(request)?;
            Follower::check_topics(&application, &topics)?;
            let user = self.identity.caller().id;
            Ok((topics, services.live_events(application.name.clone(), user, after).await?))
        };
        let begun = begun.await;
        self.audit_route(request, began, begun.as_ref().err());
        let (topics, batches) = begun?;
        let identity = std::mem::replace(&mut self.identity, Identity::none());
        let (sessions, module) = (Arc::clone(&self.sessions), application.name);
        Ok(Follower { sessions, identity, module, topics, batches })
    }
}

/// Returns a request as the list of processes and the audit log show it.
fn statement_of(request: &HttpRequest) -> String {
    let method = if request.method == "HEAD" { "GET" } else { &request.method };
    format!("{method} {}", request.path)
}

/// Returns the topics and the position that a request names. The header goes before the parameter,
/// because a browser that connects again adds the header and keeps the URL.
fn wishes(request: &HttpRequest) -> Result<(Vec<String>, Option<EventPosition>), Failure> {
    let invalid = |message: &str| Failure::of(errors::INVALID_ARGUMENT, message);
    let mut names = request.query.split('&').filter_map(|it| it.split('=').next());
    let mut unused = vec!["topics", "after"];
    if !names.all(|name| name.is_empty() || unused.extract_if(.., |it| *it == name).count() == 1) {
        return Err(invalid(
            "the parameters are topics and after, each at most once. A token belongs in the header \
             Authorization",
        ));
    }
    let text = |name| request.parameter(name).map(|it| String::from_utf8_lossy(&it).into_owned());
    let topics = text("topics").map(|all| all.split(',').map(str::to_owned).collect());
    let last_id = request.header("last-event-id").filter(|id| !id.is_empty());
    let parse = |text: String| {
        EventPosition::parse(&text).ok_or_else(|| {
            invalid("the position must be the id of an event, or the header Quorate-Position of an answer")
        })
    };
    let after = last_id.map(str::to_owned).or_else(|| text("after")).map(parse).transpose()?;
    Ok((topics.unwrap_or_default(), after))
}

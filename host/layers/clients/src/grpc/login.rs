//! The way of a call to its service. Logs clients in before the service receives their requests.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::time::timeout;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{Request, Response};
use tonic::server::NamedService;
use tower::Service;

use super::memory::count_request;
use super::status;
use crate::config::Proxies;
use crate::incoming::Caller;
use crate::session::credentials::{self, CheckedClient, Peer};
use crate::session::front::forwarded;
use crate::session::trace::{Protocol, TimedStage, Trace};
use crate::session::{ActiveModule, FrontendServices, Visit, visitor_login};

/// The only call that a visitor can make. A stream would keep a session without an end.
const VISITORS_PATH: &str = "/quorate.v1.Calls/Call";
/// The time for which such a call can keep its place, whatever its client sends or asks for.
const VISIT_TIME_MAX: Duration = Duration::from_secs(30);

/// Passes calls on to two kinds of services. The main one only gets the calls of trusted clients
/// that could log in. It finds the client among the extensions of each request. All other calls
/// go on to another entrance, or to the services that are open to every client.
///
/// tonic's router could contain the main service, too, but it would allocate memory and box the
/// bodies several times for each call.
#[derive(Clone)]
pub struct Entrance<S, O> {
    main: S,
    others: O,
    proxies: Proxies,
    services: Arc<dyn FrontendServices>,
}

impl<S: NamedService, O> Entrance<S, O> {
    pub fn new(main: S, others: O, services: Arc<dyn FrontendServices>) -> Self {
        Self { main, others, proxies: services.config().proxies(), services }
    }

    /// Returns whether a call of this path, such as `/package.Service/Method`, is for the main
    /// service.
    fn is_main(path: &str) -> bool {
        let rest = path.strip_prefix('/').and_then(|path| path.strip_prefix(S::NAME));
        rest.is_some_and(|rest| rest.starts_with('/'))
    }
}

impl<S, O> Service<Request<Body>> for Entrance<S, O>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    S: NamedService + Clone + Send + 'static,
    S::Future: Send,
    O: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    O::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        ready!(self.others.poll_ready(context))?;
        self.main.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if !Self::is_main(request.uri().path()) {
            return self.others.call(request).boxed();
        }
        // Only the service that `poll_ready` has asked may be called.
        let next = self.main.clone();
        let mut main = std::mem::replace(&mut self.main, next);
        let services = Arc::clone(&self.services);
        let (mut head, body) = request.into_parts();
        if let Some(caller) = head.extensions.get_mut::<Caller>()
            && let Some(client) = forwarded(&self.proxies, caller.address.ip(), &head.headers)
        {
            caller.address.set_ip(client);
            caller.certificate = None;
        }
        let operation = Protocol::Grpc.operation(operation(head.uri.path()));
        let trace = Trace::of_headers(services.sessions().requests(), operation, &head.headers);
        let id = trace.id.clone();
        let call = async move {
            let mut response = match admit(&*services, &head).await {
                Ok((client, visit)) => {
                    let user = services.sessions().memory_of(client.login.caller.id);
                    head.extensions.insert(client);
                    let mut request = count_request(Request::from_parts(head, body), user);
                    match visit {
                        None => main.call(request).await?,
                        Some(visit) => {
                            request.extensions_mut().insert(Arc::new(visit));
                            let answered = timeout(VISIT_TIME_MAX, main.call(request)).await;
                            let late = Status::deadline_exceeded("the call has taken too long");
                            answered.unwrap_or_else(|_| Ok(late.into_http()))?
                        }
                    }
                }
                Err(refusal) => refusal.into_http(),
            };
            id.add_to(response.headers_mut());
            Ok(response)
        };
        trace.scope(call).boxed()
    }
}

/// Returns the operation of a call. A statement or a payload replaces it by its own.
fn operation(path: &str) -> &'static str {
    match path.rsplit('/').next() {
        Some("Converse") => "converse",
        Some("CallStream") => "call_stream",
        Some("InstallModule") => "install_module",
        Some("SaveSnapshot") => "save_snapshot",
        Some("Subscribe") => "subscribe",
        _ => "other",
    }
}

/// Returns the client of a call, with its place if it is a visitor, or refuses it.
async fn admit(
    services: &dyn FrontendServices,
    head: &Parts,
) -> Result<(Arc<CheckedClient>, Option<Visit>), Status> {
    let _stage = TimedStage::Login.enter();
    let caller = head.extensions.get::<Caller>();
    let caller = caller.ok_or_else(|| Status::internal("the address of the client is unknown"))?;
    let address = caller.address.ip().to_canonical();
    let sessions = services.sessions();
    if let Some(reason) = sessions.refusal(address) {
        return Err(Status::unauthenticated(reason));
    }

    // Only the message names the module, so the public calls of any module let a visitor in.
    let peer = Peer::new(caller.address, caller.certificate.as_ref());
    let is_public = |it: &ActiveModule| it.api.as_ref().is_some_and(|api| api.has_public_calls());
    let may_visit = || {
        head.uri.path() == VISITORS_PATH
            && credentials::is_visitor(sessions, &peer, &head.headers)
            && services.config().visitor_limits().calls > 0
            && sessions.backend().active_modules(&visitor_login().caller).iter().any(is_public)
    };
    if !may_visit() {
        match credentials::checked_client(sessions, caller, &head.headers).await {
            // Before a refusal the frontend catches up, and may have applied a swap.
            Err(_) if may_visit() => {}
            client => return Ok((client.map_err(|failure| status(&failure))?, None)),
        }
    }

    let limits = services.config().visitor_limits();
    let visit = sessions.visit(address, limits).await.map_err(|failure| status(&failure))?;
    Ok((Arc::new(CheckedClient { peer, login: visitor_login() }), Some(visit)))
}

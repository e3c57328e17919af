//! The simulated network between frontends. It delays, loses, doubles and reorders messages, and
//! its [links] have faults.
//!
//! It replaces TCP ([`Dial`]). The clients and services above it are the real ones. A unary call is
//! one message each way. Either can be lost or delayed, and the request can be delivered twice. A
//! stream behaves like a TCP connection: ordered and complete until it breaks. Messages on a cut
//! link are held back. When the link heals, messages of calls arrive late or are lost, and messages
//! of streams arrive late.

mod body;
mod dial;
mod feeds;
mod links;
mod stream;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use body::{Incoming, Paced, Piece, collect};
use bytes::Bytes;
use feeds::{Feed, Known};
use links::{Faults, GIVEN_UP_MS, Way};
use parking_lot::Mutex;
use quorate::raft::Dial;
use stream::{Closer, Stream};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{Service, StdError, http};
use tonic::service::Routes;

use super::context::Context;
use super::oracle::Oracle;

/// Names of the calls that are streams.
const STREAMS: [&str; 4] = ["Append", "Forward", "InstallSnapshot", "Feed"];
/// Time after which streams to a machine that went down break, in milliseconds.
const SILENT_MS: u64 = 2000;

/// Fault rates of the network, in millionths per message, and its usual delay.
#[derive(Debug, Clone)]
pub(super) struct Weather {
    /// Rate at which messages of calls are lost. A stream breaks instead.
    pub loss: u64,
    /// Rate at which requests of calls are delivered twice.
    pub double: u64,
    /// Rate at which messages are delayed much longer than usual.
    pub late: u64,
    /// Usual delay, in milliseconds.
    pub delay_ms: std::ops::RangeInclusive<u64>,
}

impl Default for Weather {
    /// Returns a delay of one millisecond and no faults.
    fn default() -> Self {
        Self { loss: 0, double: 0, late: 0, delay_ms: 1..=1 }
    }
}

/// The network.
pub(super) struct Network {
    context: Arc<Context>,
    oracle: OnceLock<Arc<Mutex<Oracle>>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    weather: Weather,
    /// By host, the number of times that it has changed its address.
    moved: BTreeMap<usize, u64>,
    hosts: BTreeMap<usize, Host>,
    /// The hosts whose process has ended with its machine.
    down: BTreeSet<usize>,
    faults: Faults,
    /// Messages by the time of their arrival in milliseconds, and then by their number.
    due: BTreeMap<(u64, u64), Message>,
    /// Messages that have arrived at a cut link.
    held: Vec<Message>,
    streams: Vec<Arc<Stream>>,
    /// By sender and receiver, the number of snapshot transfers that were started.
    snapshots: BTreeMap<(usize, usize), u64>,
    /// Number of messages that were sent.
    sent: u64,
}

impl State {
    /// Returns the host that accepts a call.
    fn callee(&self, from: usize, to: usize) -> Option<&Host> {
        self.hosts.get(&to).filter(|_| !self.faults.rejects(from, to))
    }

    fn schedule(&mut self, at_ms: u64, message: Message) {
        self.sent += 1;
        self.due.insert((at_ms, self.sent), message);
    }
}

struct Host {
    handle: Handle,
    service: Routes,
}

/// A message on its way.
struct Message {
    way: Way,
    stream: Option<Arc<Stream>>,
    arrive: Arrival,
}

/// Runs when a message arrives.
type Arrival = Box<dyn FnOnce(&Arc<Network>) + Send>;

/// Receives the answer to a call. If the request was delivered twice, the first answer counts.
type Reply = Arc<Mutex<Option<oneshot::Sender<Result<http::Response<Body>, StdError>>>>>;

fn unavailable(why: &str) -> StdError {
    Status::unavailable(why).into()
}

impl Network {
    /// Creates a network without listening hosts.
    pub fn new(context: Arc<Context>) -> Arc<Self> {
        Arc::new(Self { context, oracle: OnceLock::new(), state: Mutex::default() })
    }

    /// Sets the oracle, which knows the committed entries.
    pub fn set_oracle(&self, oracle: Arc<Mutex<Oracle>>) {
        let _ = self.oracle.set(oracle);
    }

    /// Returns the current address of a host, as it is registered.
    pub fn address(&self, host: usize) -> String {
        dial::address(host, self.state.lock().moved.get(&host).copied().unwrap_or_default())
    }

    /// Returns the first address of a host.
    pub fn home(host: usize) -> String {
        dial::address(host, 0)
    }

    /// Returns whether a host has changed its address.
    pub fn has_moved(&self, host: usize) -> bool {
        self.state.lock().moved.contains_key(&host)
    }

    /// Gives a host a new address that was never used. Calls to the old one fail.
    pub fn move_away(&self, host: usize) -> String {
        *self.state.lock().moved.entry(host).or_default() += 1;
        self.address(host)
    }

    /// Returns the transport for calls from `host`.
    pub fn dialer(self: &Arc<Self>, host: usize) -> Arc<dyn Dial> {
        dial::dialer(Arc::clone(self), host)
    }

    /// Makes `host` accept calls.
    pub fn listen(&self, host: usize, handle: Handle, service: Routes) {
        self.state.lock().down.remove(&host);
        self.state.lock().hosts.insert(host, Host { handle, service });
    }

    /// Makes `host` refuse calls, and breaks its streams: at once if only its process has ended,
    /// after [`SILENT_MS`] if the machine went down.
    pub fn leave(self: &Arc<Self>, host: usize, at_once: bool) {
        self.state.lock().hosts.remove(&host);
        self.state.lock().down.extend((!at_once).then_some(host));
        for stream in self.open_streams() {
            if stream.ends.0 == host || stream.ends.1 == host {
                self.break_later(&stream, if at_once { 1 } else { SILENT_MS }, "the peer is gone");
            }
        }
    }

    fn open_streams(&self) -> Vec<Arc<Stream>> {
        let mut state = self.state.lock();
        state.streams.retain(|stream| !stream.broken.load(Ordering::Relaxed));
        state.streams.clone()
    }

    /// Changes the fault rates and the delay.
    pub fn set_weather(&self, weather: Weather) {
        self.state.lock().weather = weather;
    }

    /// Delivers all messages that are due.
    pub fn deliver(self: &Arc<Self>, now_ms: u64) {
        loop {
            let message = {
                let mut state = self.state.lock();
                let Some(first) = state.due.first_entry() else { return };
                if first.key().0 > now_ms {
                    return;
                }
                let message = first.remove();
                if state.faults.holds_back(message.way) {
                    state.held.push(message);
                    continue;
                }
                message
            };
            if message.stream.as_ref().is_some_and(|s| s.broken.load(Ordering::Relaxed)) {
                continue;
            }
            (message.arrive)(self);
        }
    }

    /// Runs `act` after this number of milliseconds.
    fn after(&self, after_ms: u64, act: impl FnOnce() + Send + 'static) {
        let arrive = Box::new(move |_: &Arc<Self>| act());
        // The timer is queued as a message between hosts that do not exist.
        let timer = Message { way: Way::up((usize::MAX, usize::MAX)), stream: None, arrive };
        self.state.lock().schedule(self.context.now_ms() + after_ms, timer);
    }

    fn break_later(&self, stream: &Arc<Stream>, after_ms: u64, why: &'static str) {
        let stream = Arc::clone(stream);
        self.after(after_ms, move || stream.reset(why));
    }

    /// Schedules a message with this many bytes of data.
    fn send(&self, way: Way, bytes: usize, stream: Option<Arc<Stream>>, arrive: Arrival) {
        let dice = &self.context.dice;
        let mut state = self.state.lock();
        let mut delay = dice.within(&state.weather.delay_ms);
        if dice.chance(state.weather.late) {
            self.context.count("messages late");
            delay += dice.within(&(5..=400));
        }
        let lost = dice.chance(state.weather.loss);
        let is_too_large = state.faults.is_too_large(way, bytes);
        let mut at = self.context.now_ms() + delay;
        at += state.faults.queue(way, bytes, self.context.now_ms());
        match &stream {
            Some(stream) => {
                if lost {
                    self.context.count("streams broken");
                    drop(state);
                    self.break_later(stream, delay, "the connection broke");
                    return;
                }
                if is_too_large {
                    // TCP sends it again and again, and all later messages wait behind it.
                    let given_up_ms = dice.within(&GIVEN_UP_MS);
                    at += given_up_ms + 1;
                    drop(state);
                    self.break_later(stream, given_up_ms, "the connection timed out");
                    state = self.state.lock();
                }
                let last = if way.is_up { &stream.last_up } else { &stream.last_down };
                at = at.max(last.load(Ordering::Relaxed));
                last.store(at, Ordering::Relaxed);
            }
            None if lost || is_too_large => {
                self.context.count("messages lost");
                return;
            }
            None => {}
        }
        state.schedule(at, Message { way, stream, arrive });
    }

    async fn call(
        self: Arc<Self>,
        from: usize,
        to: usize,
        request: http::Request<Body>,
    ) -> Result<http::Response<Body>, StdError> {
        let is_stream =
            request.uri().path().rsplit('/').next().is_some_and(|name| STREAMS.contains(&name));
        if is_stream {
            self.open(from, to, request).await
        } else {
            self.ask(from, to, request).await
        }
    }

    /// Sends a unary call and waits for the answer.
    async fn ask(
        self: Arc<Self>,
        from: usize,
        to: usize,
        request: http::Request<Body>,
    ) -> Result<http::Response<Body>, StdError> {
        let (parts, body) = request.into_parts();
        let pieces = collect(body).await?;
        let bytes = pieces.iter().map(Piece::bytes).sum();
        let (reply, answer) = oneshot::channel();
        let reply = Arc::new(Mutex::new(Some(reply)));
        let doubled = self.context.dice.chance(self.state.lock().weather.double);
        for copy in 0..=u8::from(doubled) {
            if copy > 0 {
                self.context.count("messages doubled");
            }
            let (parts, pieces, reply) = (parts.clone(), pieces.clone(), Arc::clone(&reply));
            let arrive = move |network: &Arc<Self>| {
                network.serve(from, to, http::Request::from_parts(parts, pieces), reply);
            };
            self.send(Way::up((from, to)), bytes, None, Box::new(arrive));
        }
        drop(reply);
        match answer.await {
            Ok(answer) => answer,
            // The request or the answer was lost, so the call never ends by itself.
            Err(_lost) => std::future::pending().await,
        }
    }

    /// Passes a unary call that has arrived to the service of its host, and sends the answer.
    fn serve(
        self: &Arc<Self>,
        from: usize,
        to: usize,
        request: http::Request<Vec<Piece>>,
        reply: Reply,
    ) {
        let state = self.state.lock();
        let Some(host) = state.callee(from, to) else {
            let cause = match state.down.contains(&to) {
                true => io::ErrorKind::HostUnreachable,
                false => io::ErrorKind::ConnectionRefused,
            };
            drop(state);
            let mut status = Status::unavailable(cause.to_string());
            status.set_source(Arc::new(io::Error::from(cause)));
            let refuse = move |_: &Arc<Self>| {
                if let Some(reply) = reply.lock().take() {
                    let _ = reply.send(Err(status.into()));
                }
            };
            self.send(Way::down((from, to)), 0, None, Box::new(refuse));
            return;
        };
        let (mut service, network) = (host.service.clone(), Arc::clone(self));
        host.handle.spawn(async move {
            let (parts, pieces) = request.into_parts();
            let request = http::Request::from_parts(parts, Body::new(Incoming::whole(pieces)));
            let Ok(response) = Service::call(&mut service, request).await;
            let (parts, body) = response.into_parts();
            let Ok(pieces) = collect(body).await else { return };
            let bytes = pieces.iter().map(Piece::bytes).sum();
            let arrive = move |_: &Arc<Self>| {
                if let Some(reply) = reply.lock().take() {
                    let body = Body::new(Incoming::whole(pieces));
                    let _ = reply.send(Ok(http::Response::from_parts(parts, body)));
                }
            };
            network.send(Way::down((from, to)), bytes, None, Box::new(arrive));
        });
    }

    /// Opens a stream in both directions.
    async fn open(
        self: Arc<Self>,
        from: usize,
        to: usize,
        request: http::Request<Body>,
    ) -> Result<http::Response<Body>, StdError> {
        let (parts, body) = request.into_parts();
        let is = |name: &str| parts.uri.path().ends_with(&format!("/{name}"));
        if is("InstallSnapshot") {
            *self.state.lock().snapshots.entry((from, to)).or_default() += 1;
        }
        let (up, arriving) = mpsc::unbounded_channel();
        let (down, coming) = mpsc::unbounded_channel();
        let feed = is("Feed").then(Feed::default);
        let stream = Arc::new(Stream::new((from, to), feed, up, down));
        self.state.lock().streams.push(Arc::clone(&stream));
        let (head, opened) = oneshot::channel();
        let opening = {
            let stream = Arc::clone(&stream);
            move |network: &Arc<Self>| network.accept(&stream, parts, arriving, head)
        };
        self.send(Way::up((from, to)), 0, Some(Arc::clone(&stream)), Box::new(opening));
        self.give_up(&stream);

        let pump = tokio::spawn(Arc::clone(&self).pump(Arc::clone(&stream), body, true));
        // Dropping the call or the response closes the stream.
        let closer = Closer { network: self, stream, pump: pump.abort_handle() };
        match opened.await {
            Ok(Ok(parts)) => {
                let body = Body::new(Incoming::streamed(coming, Box::new(closer)));
                Ok(http::Response::from_parts(parts, body))
            }
            Ok(Err(why)) => Err(why),
            // The opening message was lost, or the called process has ended.
            Err(_gone) => Err(unavailable("connection reset")),
        }
    }

    /// Passes a stream whose opening message has arrived to the service of its host.
    fn accept(
        self: &Arc<Self>,
        stream: &Arc<Stream>,
        parts: http::request::Parts,
        arriving: mpsc::UnboundedReceiver<Result<Piece, Status>>,
        head: oneshot::Sender<Result<http::response::Parts, StdError>>,
    ) {
        let (from, to) = stream.ends;
        let state = self.state.lock();
        let Some(host) = state.callee(from, to) else {
            drop(state);
            self.break_later(stream, 1, "connection refused");
            return;
        };
        let (mut service, network) = (host.service.clone(), Arc::clone(self));
        let stream = Arc::clone(stream);
        host.handle.spawn(async move {
            let body = Body::new(Incoming::streamed(arriving, Box::new(())));
            let request = http::Request::from_parts(parts, body);
            let Ok(response) = Service::call(&mut service, request).await;
            let (parts, body) = response.into_parts();
            let arrive = move |_: &Arc<Self>| {
                let _ = head.send(Ok(parts));
            };
            network.send(Way::down((from, to)), 0, Some(Arc::clone(&stream)), Box::new(arrive));
            network.pump(stream, body, false).await;
        });
    }

    /// Checks data that is sent on a committed log feed.
    fn overhear(&self, feed: &Feed, (to, from): (usize, usize), up: bool, data: &Bytes) {
        let snapshots = self.state.lock().snapshots.get(&(from, to)).copied().unwrap_or_default();
        let is_committed =
            |id| self.oracle.get().is_some_and(|oracle| oracle.lock().is_committed(id));
        let count = |what| self.context.count(what);
        let known = Known { snapshots, is_committed: &is_committed, count: &count };
        if let Err(what) = feed.overhear(up, data, &known) {
            self.context.violate(format!("the feed from host {from} to host {to}: {what}"));
        }
    }

    /// Sends the pieces of a body through a stream.
    async fn pump(self: Arc<Self>, stream: Arc<Stream>, body: Body, up: bool) {
        let way = if up { Way::up(stream.ends) } else { Way::down(stream.ends) };
        let mut pieces = Paced::new(body);
        loop {
            let piece = pieces.next(&self, way).await;
            if stream.broken.load(Ordering::Relaxed) {
                return;
            }
            if let (Some(feed), Some(Ok(Piece::Data(data)))) = (&stream.feed, &piece) {
                self.overhear(feed, stream.ends, up, data);
            }
            let ended = piece.is_none();
            let bytes = piece.iter().flatten().map(Piece::bytes).sum();
            let at = Arc::clone(&stream);
            let arrive = move |_: &Arc<Self>| {
                let mut end = if up { at.up.lock() } else { at.down.lock() };
                match piece {
                    Some(piece) => {
                        if let Some(end) = &*end {
                            let _ = end.send(piece);
                        }
                    }
                    None => drop(end.take()),
                }
            };
            self.send(way, bytes, Some(Arc::clone(&stream)), Box::new(arrive));
            if ended {
                return;
            }
        }
    }
}

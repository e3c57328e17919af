//! Looks up host names, and makes TCP connections to them.
//!
//! A look-up can take many seconds, for example if the first name server is down, and callers give
//! up much earlier. So a look-up runs on its own, one at a time for each name, and later callers
//! use its result. A name keeps its last addresses until a look-up returns others.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::net::{TcpStream, lookup_host};
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use super::attempts;

/// Time from the start of a look-up after which callers use the last known addresses.
const PATIENCE: Duration = Duration::from_millis(100);
/// A look-up that takes this long is reported as slow.
const SLOW: Duration = Duration::from_millis(500);
/// Time after which the name of a connection that is in use is looked up again.
const REFRESH_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum number of names whose addresses are remembered.
const NAMES_MAX: usize = 1024;
/// Maximum number of addresses of one name that a connection tries.
const ADDRESSES_MAX: usize = 32;

type Resolver = Arc<dyn Fn(String) -> BoxFuture<'static, io::Result<Vec<IpAddr>>> + Send + Sync>;

/// The addresses of host names. Clones share them. The default asks the system.
#[derive(Clone)]
pub struct Names {
    resolver: Resolver,
    /// Receivers are woken at the end of a look-up only.
    known: Arc<Mutex<BTreeMap<String, watch::Sender<Known>>>>,
}

/// The results of the look-ups of one name.
#[derive(Default)]
struct Known {
    /// The addresses from the last look-up that found any.
    addresses: Vec<IpAddr>,
    /// The start of the look-up that runs now.
    running: Option<Instant>,
    /// The end and the duration of the last look-up.
    last: Option<(Instant, Duration)>,
    /// The reason why the last look-up failed, if it did.
    error: Option<String>,
}

impl Default for Names {
    fn default() -> Self {
        Self::new(Arc::new(|host| ask_system(host).boxed()))
    }
}

impl Names {
    fn new(resolver: Resolver) -> Self {
        Self { resolver, known: Arc::default() }
    }

    /// Returns the addresses of a host name or IP address. If the name server is slow or fails,
    /// these are the last known ones. Waits for it without a limit only if none are known.
    ///
    /// # Errors
    /// If the look-up fails, and no earlier one has found an address.
    pub async fn addresses(&self, host: &str) -> io::Result<Vec<IpAddr>> {
        if let Ok(ip) = host.parse::<IpAddr>() {
            return Ok(vec![ip]);
        }
        let mut name = self.look_up(host);
        let (running, is_new) = {
            let known = name.borrow_and_update();
            (known.running, known.addresses.is_empty())
        };
        // However the wait ends, the addresses that are known then decide.
        match running {
            Some(_) if is_new => _ = name.changed().await,
            Some(since) => _ = timeout_at(since + PATIENCE, name.changed()).await,
            None => {}
        }
        let known = name.borrow();
        if known.addresses.is_empty() {
            let reason = known.error.as_deref().unwrap_or("it was interrupted");
            return Err(io::Error::other(format!("the look-up of {host} failed: {reason}")));
        }
        Ok(known.addresses.clone())
    }

    /// Connects to the first address of a host that answers. Each address has the time `limit`,
    /// which does not include the look-up.
    ///
    /// # Errors
    /// If the host has no address, or none answers.
    pub async fn connect(&self, host: &str, port: u16, limit: Duration) -> io::Result<TcpStream> {
        let mut failure = io::Error::from(io::ErrorKind::AddrNotAvailable);
        for ip in self.addresses(host).await?.into_iter().take(ADDRESSES_MAX) {
            match timeout(limit, TcpStream::connect((ip, port))).await {
                Ok(Ok(stream)) => return stream.set_nodelay(true).map(|()| stream),
                Ok(Err(error)) => failure = error,
                Err(elapsed) => failure = elapsed.into(),
            }
        }
        Err(failure)
    }

    /// Connects to another frontend, also through a router whose queue holds seconds of data.
    ///
    /// # Errors
    /// If the host has no address, or none answers.
    pub async fn connect_to_peer(&self, host: &str, port: u16) -> io::Result<TcpStream> {
        let mut addresses = self.addresses(host).await?;
        addresses.truncate(ADDRESSES_MAX);
        let stream = attempts::first(addresses, |ip| TcpStream::connect((ip, port))).await?;
        stream.set_nodelay(true).map(|()| stream)
    }

    /// Returns whether a name is known to lead to other addresses than `ip` now. Does not wait, but
    /// begins a look-up if the last one is old.
    pub fn has_left(&self, host: &str, ip: IpAddr) -> bool {
        if host.parse::<IpAddr>().is_ok() {
            return false;
        }
        let judge = |known: &Known| {
            let is_old = known.last.is_none_or(|(end, _)| end.elapsed() >= REFRESH_INTERVAL);
            (is_old, !known.addresses.is_empty() && !known.addresses.contains(&ip))
        };
        let judged = self.known.lock().get(host).map(|name| judge(&name.borrow()));
        let (is_old, has_left) = judged.unwrap_or((true, false));
        if is_old {
            self.look_up(host);
        }
        has_left
    }

    /// Returns a text for operators if the look-ups of a name are slow or fail.
    pub fn problem(&self, host: &str) -> Option<String> {
        let name = self.known.lock().get(host)?.subscribe();
        let known = name.borrow();
        let took = known.running.map(|since| since.elapsed()).max(known.last.map(|last| last.1));
        match (&known.error, took.filter(|took| *took >= SLOW)) {
            (Some(reason), _) => Some(format!("the look-up of {host} failed: {reason}")),
            (None, Some(took)) => Some(format!(
                "the look-up of {host} is slow ({:.1} s): check the name servers",
                took.as_secs_f64()
            )),
            (None, None) => None,
        }
    }

    /// Begins a look-up of a name, unless one runs.
    fn look_up(&self, host: &str) -> watch::Receiver<Known> {
        let name = {
            let mut names = self.known.lock();
            if names.len() >= NAMES_MAX && !names.contains_key(host) {
                names.retain(|_, name| name.borrow().running.is_some());
            }
            let new = || watch::Sender::new(Known::default());
            names.entry(host.to_owned()).or_insert_with(new).clone()
        };
        let (receiver, since, mut is_idle) = (name.subscribe(), Instant::now(), false);
        name.send_if_modified(|known| {
            is_idle = known.running.is_none();
            known.running.get_or_insert(since);
            false
        });
        if is_idle {
            let asked = (self.resolver)(host.to_owned());
            tokio::spawn(async move {
                let found = asked.await;
                name.send_modify(|known| known.end(since, found));
            });
        }
        receiver
    }
}

impl Known {
    /// Records the result of the look-up that began at `since`.
    fn end(&mut self, since: Instant, found: io::Result<Vec<IpAddr>>) {
        (self.running, self.last) = (None, Some((Instant::now(), since.elapsed())));
        match found {
            Ok(found) if found.is_empty() => self.error = Some("it has no address".to_owned()),
            Ok(found) => (self.addresses, self.error) = (found, None),
            Err(error) => self.error = Some(error.to_string()),
        }
    }
}

/// Asks the system resolver, which uses a thread and has time limits of its own.
async fn ask_system(host: String) -> io::Result<Vec<IpAddr>> {
    let found = lookup_host((host.as_str(), 0)).await?;
    Ok(found.map(|socket| socket.ip().to_canonical()).collect())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::sync::atomic::{AtomicUsize, Ordering};

    use tokio::net::TcpListener;
    use tokio::time::advance;

    use super::*;

    const NAME: &str = "fe.test";
    const OLD: [u8; 4] = [127, 0, 0, 2];
    const NEW: [u8; 4] = [127, 0, 0, 1];

    /// A name server that answers after a delay, and counts its questions.
    #[derive(Default)]
    struct Server {
        answer: Mutex<(Duration, Vec<IpAddr>)>,
        asked: AtomicUsize,
    }

    impl Server {
        fn start(seconds: u64, addresses: &[[u8; 4]]) -> (Arc<Self>, Names) {
            let server = Arc::new(Self::default());
            server.set(seconds, addresses);
            let shared = Arc::clone(&server);
            let names = Names::new(Arc::new(move |_| {
                shared.asked.fetch_add(1, Ordering::Relaxed);
                let (delay, found) = shared.answer.lock().clone();
                timeout(delay, std::future::pending::<()>()).map(move |_| Ok(found)).boxed()
            }));
            (server, names)
        }

        fn set(&self, seconds: u64, addresses: &[[u8; 4]]) {
            let addresses = addresses.iter().copied().map(IpAddr::from).collect();
            *self.answer.lock() = (Duration::from_secs(seconds), addresses);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn callers_that_give_up_share_one_look_up_and_a_later_one_gets_its_result() {
        let (server, names) = Server::start(5, &[OLD]);
        for _ in 0..9 {
            assert!(timeout(SLOW, names.addresses(NAME)).await.is_err());
        }
        let problem = names.problem(NAME).unwrap();
        assert!(problem.contains("the look-up of fe.test is slow (4.5 s)"), "{problem}");
        assert_eq!(names.addresses(NAME).await.unwrap(), [IpAddr::from(OLD)]);
        assert_eq!(server.asked.load(Ordering::Relaxed), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_address_serves_until_the_name_server_has_another() {
        let (server, names) = Server::start(0, &[]);
        assert!(names.addresses(NAME).await.unwrap_err().to_string().contains(NAME));
        server.set(0, &[OLD]);
        assert_eq!(names.addresses(NAME).await.unwrap(), [IpAddr::from(OLD)]);
        assert_eq!(names.problem(NAME), None);
        server.set(0, &[]);
        assert_eq!(names.addresses(NAME).await.unwrap(), [IpAddr::from(OLD)]);
        assert!(names.problem(NAME).unwrap().contains("failed"));
        server.set(5, &[NEW]);
        assert_eq!(names.addresses(NAME).await.unwrap(), [IpAddr::from(OLD)]);
        assert!(!names.has_left(NAME, OLD.into()));
        names.look_up(NAME).changed().await.unwrap();
        assert!(names.has_left(NAME, OLD.into()));
        server.set(0, &[OLD]);
        assert_eq!(names.addresses(NAME).await.unwrap(), [IpAddr::from(OLD)], "at once");
    }

    #[tokio::test(start_paused = true)]
    async fn the_name_of_a_connection_in_use_is_looked_up_now_and_then() {
        let (server, names) = Server::start(0, &[OLD]);
        names.addresses(NAME).await.unwrap();
        for (pause, asked) in [(Duration::ZERO, 1), (REFRESH_INTERVAL, 2)] {
            advance(pause).await;
            assert!(!names.has_left(NAME, OLD.into()));
            assert_eq!(server.asked.load(Ordering::Relaxed), asked);
        }
    }

    #[tokio::test]
    async fn a_connection_waits_for_the_look_up_and_tries_each_address() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (_, names) = Server::start(1, &[OLD, NEW]);
        let stream = names.connect(NAME, address.port(), SLOW).await.unwrap();
        assert_eq!(stream.peer_addr().unwrap(), address);
    }
}

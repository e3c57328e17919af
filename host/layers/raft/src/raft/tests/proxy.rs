//! A relay in front of a frontend. Tests use it to cut connections, to refuse new ones, and to
//! discard all data.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// Relays to one address. Peers know the frontend by the relay's address.
#[derive(Clone)]
pub(super) struct Proxy {
    pub address: String,
    /// The number of cuts so far, and how connections are treated.
    state: Arc<watch::Sender<(u64, Link)>>,
    connections: Arc<AtomicUsize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Link {
    Open,
    Refused,
    /// Connections stay open, but all data is discarded.
    Swallowed,
    /// Nothing listens any more.
    Closed,
}

impl Proxy {
    pub async fn start(target: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let state = Arc::new(watch::Sender::new((0, Link::Open)));
        let connections = Arc::new(AtomicUsize::new(0));
        let proxy = Self { address, state: state.clone(), connections: connections.clone() };
        tokio::spawn(async move {
            let mut seen = state.subscribe();
            loop {
                let client = tokio::select! {
                    Ok((client, _)) = listener.accept() => client,
                    _ = seen.wait_for(|state| state.1 == Link::Closed) => return,
                };
                connections.fetch_add(1, Ordering::Relaxed);
                tokio::spawn(relay(client, target.clone(), state.subscribe()));
            }
        });
        proxy
    }

    /// Returns the number of connections so far, refused ones included.
    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }

    /// Closes every connection. New ones are accepted.
    pub fn cut(&self) {
        self.state.send_modify(|state| state.0 += 1);
    }

    /// Closes every connection. New ones are accepted if `open` is set.
    pub fn open(&self, open: bool) {
        let link = if open { Link::Open } else { Link::Refused };
        self.state.send_modify(|state| *state = (state.0 + 1, link));
    }

    /// Closes every connection and the port, for good.
    pub fn close(&self) {
        self.state.send_modify(|state| *state = (state.0 + 1, Link::Closed));
    }

    /// Discards all data from now on, without closing a connection.
    pub fn swallow(&self) {
        self.state.send_modify(|state| *state = (state.0 + 1, Link::Swallowed));
    }
}

async fn relay(mut client: TcpStream, target: String, mut state: watch::Receiver<(u64, Link)>) {
    let (cuts, link) = *state.borrow_and_update();
    match link {
        Link::Open => {}
        Link::Refused | Link::Closed => return,
        Link::Swallowed => return swallow(client, state).await,
    }
    let Ok(mut server) = TcpStream::connect(target).await else { return };
    client.set_nodelay(true).unwrap();
    server.set_nodelay(true).unwrap();
    let gate = state.clone();
    let copying = async {
        let mut copy = pin!(tokio::io::copy_bidirectional(&mut client, &mut server));
        // A cut waits for the borrow, so no byte passes after the test has made the cut.
        poll_fn(|context| {
            let now = gate.borrow();
            if now.0 == cuts { copy.as_mut().poll(context) } else { Poll::Pending }
        })
        .await
    };
    tokio::select! {
        _ = copying => {}
        _ = state.changed() => {
            let link = state.borrow_and_update().1;
            if link == Link::Swallowed {
                swallow(client, state).await;
            }
        }
    }
}

async fn swallow(mut client: TcpStream, mut state: watch::Receiver<(u64, Link)>) {
    let mut nowhere = tokio::io::sink();
    tokio::select! {
        _ = tokio::io::copy(&mut client, &mut nowhere) => {}
        _ = state.changed() => {}
    }
}

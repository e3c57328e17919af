//! A service and proxy on loopback.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use reqwest::Certificate;
use rustls::pki_types::PrivatePkcs8KeyDer;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use crate::outside::{Options, Trust};

/// A service with a private CA. It is also a proxy that leads to itself, for the login `u:p#w@`.
pub struct Service {
    pub address: String,
    /// The CA in PEM format.
    pub ca: String,
    /// The first lines of all requests.
    pub asked: Arc<Mutex<Vec<String>>>,
}

impl Service {
    /// Starts a service that answers the first request of each connection with `body`, and closes
    /// the connection when it gets a second one.
    pub async fn start(body: &'static str) -> Self {
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let key = PrivatePkcs8KeyDer::from(made.signing_key.serialize_der());
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let tls = rustls::ServerConfig::builder_with_provider(provider);
        let tls = tls.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let tls = tls.with_single_cert(vec![made.cert.der().clone()], key.into()).unwrap();
        let tls = TlsAcceptor::from(Arc::new(tls));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let asked = Arc::<Mutex<Vec<String>>>::default();
        let all = Arc::clone(&asked);
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let (tls, all) = (tls.clone(), Arc::clone(&all));
                tokio::spawn(async move {
                    let mut first = [0];
                    stream.peek(&mut first).await.ok()?;
                    if first[0].is_ascii_uppercase() {
                        serve(&mut stream, &all, body).await?;
                    }
                    serve(tls.accept(stream).await.ok()?, &all, body).await
                });
            }
        });
        Self { address, ca: made.cert.pem(), asked }
    }

    pub fn options(&self) -> Options {
        let trust = Trust::Only(vec![Certificate::from_pem(self.ca.as_bytes()).unwrap()]);
        let patience = Duration::from_secs(60);
        Options { trust, connect_timeout: patience, ..Options::new(patience, "ca_file").direct() }
    }
}

/// Serves a connection. Returns `Some` if it has become a tunnel.
async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    asked: &Mutex<Vec<String>>,
    body: &str,
) -> Option<()> {
    let mut stream = BufReader::new(stream);
    for is_first in [true, false] {
        let mut head = String::new();
        while stream.read_line(&mut head).await.ok()? > 2 {}
        asked.lock().push(head.lines().next()?.to_owned());
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut content = vec![0; length.map_or(0, |text| text.parse().unwrap())];
        stream.read_exact(&mut content).await.ok().filter(|_| is_first)?;
        let is_for_proxy = !head.split(' ').nth(1)?.starts_with('/');
        if is_for_proxy && !head.contains("Basic dTpwI3dA") {
            stream.write_all(b"HTTP/1.1 407 No\r\ncontent-length: 0\r\n\r\n").await.ok()?;
        } else if head.starts_with("CONNECT") {
            return stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.ok();
        } else {
            let answer = format!(
                "HTTP/1.1 200 OK\r\netag: 1\r\nlast-modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n\
                 content-length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.write_all(answer.as_bytes()).await.ok()?;
        }
        stream.flush().await.ok()?;
    }
    None
}

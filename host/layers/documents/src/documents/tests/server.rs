//! An HTTP server on loopback that answers as a test says, in the place of a cloud.

use std::sync::Arc;

use axum::Router;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use parking_lot::Mutex;
use tokio::net::TcpListener;

use crate::documents::Stores;

/// A request that the server has got.
#[derive(Clone)]
pub struct Asked {
    pub method: Method,
    pub path: String,
    pub headers: HeaderMap,
    pub body: String,
}

pub struct Server {
    pub url: String,
    pub asked: Arc<Mutex<Vec<Asked>>>,
}

impl Server {
    /// Starts a server. `answer` gets all requests so far, and answers the last one.
    pub async fn start(answer: fn(&[Asked]) -> (u16, String)) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let asked = Arc::<Mutex<Vec<Asked>>>::default();
        let all = Arc::clone(&asked);
        let handle = move |method: Method, uri: Uri, headers: HeaderMap, body: String| {
            let mut all = all.lock();
            all.push(Asked { method, path: uri.path().to_owned(), headers, body });
            let (status, body) = answer(&all);
            let headers = [("etag", "1"), ("last-modified", "Thu, 01 Jan 2026 00:00:00 GMT")];
            std::future::ready((StatusCode::from_u16(status).unwrap(), headers, body))
        };
        tokio::spawn(axum::serve(listener, Router::new().fallback(handle)).into_future());
        Self { url, asked }
    }

    /// Returns a client with fixed keys, for which this server is S3.
    pub fn stores(&self) -> Stores {
        let variables = [
            ("AWS_ENDPOINT_URL", &*self.url),
            ("AWS_ALLOW_HTTP", "true"),
            ("AWS_ACCESS_KEY_ID", "frontend"),
            ("AWS_SECRET_ACCESS_KEY", "secret"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
        ];
        Stores::new(variables.into_iter().map(|(name, value)| (name.into(), value.into())), None)
    }
}

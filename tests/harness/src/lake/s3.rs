//! An S3 server that keeps its objects in memory.

use std::process::Command;

use super::Python;
use crate::{Ended, Server, eventually, free_ports};

/// The name of the only bucket.
pub const BUCKET: &str = "warehouse";

/// A running S3 server.
pub struct S3 {
    _server: Server,
    url: String,
}

impl S3 {
    /// Starts a server and creates the bucket.
    ///
    /// # Panics
    /// If the server does not start.
    pub fn start(python: &Python) -> Self {
        let [port] = free_ports();
        let mut server = python.program("moto_server");
        server.args(["-H", "127.0.0.1", "-p", &port.to_string()]);
        let started = Server::start(&mut server).expect("the server is installed");
        let url = format!("http://127.0.0.1:{port}");
        eventually("the S3 server has created the bucket", || {
            let mut put = Command::new("curl");
            put.args(["-fsS", "--noproxy", "*", "-X", "PUT", &format!("{url}/{BUCKET}")]);
            (Ended::of(&mut put).code == Some(0)).then_some(())
        });
        Self { _server: started, url }
    }

    /// Returns the URL of the server, which also issues temporary keys.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns environment variables with the address and the keys, for frontends, PyIceberg and
    /// the scripts in `tests/lake`.
    pub fn environment(&self) -> Vec<(String, String)> {
        let own = [
            ("AWS_ENDPOINT_URL", self.url.as_str()),
            ("AWS_ACCESS_KEY_ID", "key"),
            ("AWS_SECRET_ACCESS_KEY", "secret"),
            ("AWS_REGION", "us-east-1"),
            ("AWS_ALLOW_HTTP", "true"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
            ("PYICEBERG_CATALOG__LAKE__S3__ENDPOINT", &self.url),
            ("PYICEBERG_CATALOG__LAKE__S3__REGION", "us-east-1"),
        ];
        own.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec()
    }
}

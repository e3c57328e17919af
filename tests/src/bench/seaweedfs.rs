//! SeaweedFS, an object store with an Iceberg catalog of its own.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use crate::lake::http::Client;
use crate::{Ended, Server, eventually_async, free_ports};

const START_LIMIT: Duration = Duration::from_secs(60);
const BUCKET: &str = "lake";
/// The flags of all ports. The first two are those of the master, the last is that of the catalog.
const PORTS: [&str; 9] = [
    "master.port",
    "master.port.grpc",
    "volume.port",
    "volume.port.grpc",
    "filer.port",
    "filer.port.grpc",
    "s3.port",
    "s3.port.grpc",
    "s3.port.iceberg",
];

/// A running server with all parts in one process.
pub struct Seaweedfs {
    _server: Server,
    address: String,
}

impl Seaweedfs {
    /// Starts a server with its default settings, which sync no write, and creates a bucket.
    ///
    /// # Errors
    /// If the program cannot be started.
    ///
    /// # Panics
    /// If it cannot be installed, or does not answer within a minute.
    pub async fn start(dir: &Path) -> Result<Self> {
        let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
        let program =
            Path::new(Ended::of(setup.arg("seaweedfs")).expect(0, &[]).trim()).join("bin/weed");
        std::fs::create_dir_all(dir)?;
        let ports: [u16; PORTS.len()] = free_ports();
        let mut server = Command::new(&program);
        server.current_dir(dir).args(["server", "-dir=.", "-filer", "-s3"]);
        server.args(["-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"]);
        server.args(["-volume.max=100", "-master.volumeSizeLimitMB=1024"]);
        server.args(PORTS.iter().zip(ports).map(|(flag, port)| format!("-{flag}={port}")));
        let [master, grpc, .., catalog] = ports;
        let started =
            Self { _server: Server::start(&mut server)?, address: format!("127.0.0.1:{catalog}") };
        let mut client = Client::with_prefix("/v1", vec![started.address.clone()], 0);
        let answers = async || client.call("GET", "/config", None).await.ok();
        eventually_async(START_LIMIT, "SeaweedFS answers", answers).await;
        let create = format!("s3tables.bucket -create -name {BUCKET} -account 000000000000");
        let mut shell = Command::new("sh");
        shell.args(["-c", r#"echo "$1" | "$0" shell -master="$2""#]).arg(program).arg(create);
        Ended::of(shell.arg(format!("127.0.0.1:{master}.{grpc}"))).expect(0, &["ARN"]);
        Ok(started)
    }

    /// Creates a client.
    pub fn client(&self) -> Client {
        Client::with_prefix(&format!("/v1/{BUCKET}"), vec![self.address.clone()], 0)
    }
}

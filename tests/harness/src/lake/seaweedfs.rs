//! SeaweedFS, as `xtask/setup.sh seaweedfs` installs it. It listens on loopback only.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::{BUCKET, Python};
use crate::{Ended, Server, eventually, free_ports};

/// The flags of all ports. The default ports may be those of other programs.
const PORT_FLAGS: [&str; 8] = [
    "s3.port",
    "s3.port.grpc",
    "master.port",
    "master.port.grpc",
    "volume.port",
    "volume.port.grpc",
    "filer.port",
    "filer.port.grpc",
];

/// A running SeaweedFS. It checks signatures, and keeps temporary keys to their policy.
pub struct SeaweedFs {
    _server: Server,
    /// The endpoint of S3.
    pub url: String,
}

impl SeaweedFs {
    /// The key of the administrator, which `identities` must name.
    pub const KEY: &str = "quorate";
    /// The secret of that key.
    pub const SECRET: &str = "secret-of-seaweedfs";

    /// Starts a server with its data in `folder`, and creates the bucket. `identities` and `roles`
    /// are the contents of its two files of configuration.
    ///
    /// # Panics
    /// If the server does not start.
    pub fn start(python: &Python, folder: &Path, identities: &str, roles: &str) -> Self {
        let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
        let program = Ended::of(setup.arg("seaweedfs")).expect(0, &[]);
        fs::create_dir_all(folder).expect("a test may create folders");
        fs::write(folder.join("s3.json"), identities).expect("a test may write files");
        fs::write(folder.join("iam.json"), roles).expect("a test may write files");

        let ports: [u16; PORT_FLAGS.len()] = free_ports();
        let mut server = Command::new(program.trim());
        server.current_dir(folder).args(["server", "-dir=.", "-filer", "-s3"]);
        server.args(["-s3.config=s3.json", "-s3.iam.config=iam.json"]);
        server.args(["-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"]);
        server.args(["-master.peers=none", "-master.volumeSizeLimitMB=64", "-volume.max=50"]);
        server.args(["-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=f.sock"]);
        server.args(PORT_FLAGS.iter().zip(ports).map(|(flag, port)| format!("-{flag}={port}")));
        let server = Server::start(&mut server).expect("SeaweedFS is installed");
        let url = format!("http://127.0.0.1:{}", ports[0]);

        // The port answers before a volume can take files.
        let (key, secret) = (Self::KEY, Self::SECRET);
        let script = format!(
            "import boto3\n\
             s3 = boto3.client('s3', 'us-east-1', endpoint_url='{url}', \
             aws_access_key_id='{key}', aws_secret_access_key='{secret}')\n\
             s3.list_buckets()['Buckets'] or s3.create_bucket(Bucket='{BUCKET}')\n\
             s3.put_object(Bucket='{BUCKET}', Key='ready', Body=b'yes')"
        );
        eventually("SeaweedFS stores a file", || {
            let mut command = python.program("python");
            command.args(["-c", &script]).env("AWS_EC2_METADATA_DISABLED", "true");
            (Ended::of(&mut command).code == Some(0)).then_some(())
        });
        Self { _server: server, url }
    }
}

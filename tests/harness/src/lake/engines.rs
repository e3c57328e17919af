//! Trino and MinIO, as `xtask/setup.sh engines` installs them. Both listen on loopback only.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use super::{BUCKET, Python};
use crate::{Ended, Frontend, Server, eventually, eventually_within, free_ports};

/// Maximum time for the start of Trino on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(600);
/// The usual key of MinIO's administrator.
const KEY: &str = "administrator";

/// Installs both if they are missing, and returns their folder.
fn installed() -> PathBuf {
    let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
    Ended::of(setup.arg("engines")).expect(0, &[]).trim().into()
}

/// Returns the body of a page, if the server answers with a success.
fn get(url: &str) -> Option<String> {
    let ended = Ended::of(Command::new("curl").args(["-fsS", "--noproxy", "*", url]));
    (ended.code == Some(0)).then_some(ended.out)
}

fn owned<const N: usize>(pairs: [(&str, &str); N]) -> Vec<(String, String)> {
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec()
}

/// A running MinIO. It checks signatures, and keeps temporary keys to their policy.
pub struct Minio {
    _server: Server,
    url: String,
    key: String,
    secret: String,
}

impl Minio {
    /// Starts a server with its data in `folder`, and creates the bucket.
    ///
    /// # Panics
    /// If the server does not start.
    pub fn start(python: &Python, folder: &Path) -> Self {
        Self::with_key(python, folder, KEY)
    }

    /// Works as [`start`](Self::start), with another key and another secret.
    ///
    /// # Panics
    /// If the server does not start.
    pub fn with_key(python: &Python, folder: &Path, key: &str) -> Self {
        let secret = format!("{key}-secret");
        let [port] = free_ports();
        let mut server = Command::new(installed().join("bin/minio"));
        server.args(["server", "--quiet", "--address", &format!("127.0.0.1:{port}")]);
        server.arg("--certs-dir").arg(folder.join("certs")).arg(folder.join("data"));
        server.envs([("MINIO_ROOT_USER", key), ("MINIO_ROOT_PASSWORD", &secret)]);
        server.envs([("MINIO_UPDATE", "off"), ("MINIO_BROWSER", "off")]);
        let server = Server::start(&mut server).expect("MinIO is installed");
        let minio = Self {
            _server: server,
            url: format!("http://127.0.0.1:{port}"),
            key: key.to_owned(),
            secret,
        };
        eventually("MinIO is ready", || get(&format!("{}/minio/health/cluster", minio.url)));
        let create = format!("import boto3; boto3.client('s3').create_bucket(Bucket='{BUCKET}')");
        let mut command = python.program("python");
        Ended::of(command.args(["-c", &create]).envs(minio.environment())).expect(0, &[]);
        minio
    }

    /// Returns environment variables with the address and the administrator's keys.
    pub fn environment(&self) -> Vec<(String, String)> {
        owned([
            ("AWS_ENDPOINT_URL", &self.url),
            ("AWS_ACCESS_KEY_ID", &self.key),
            ("AWS_SECRET_ACCESS_KEY", &self.secret),
            ("AWS_REGION", "us-east-1"),
            ("AWS_DEFAULT_REGION", "us-east-1"),
            ("AWS_ALLOW_HTTP", "true"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
            // Without these two, PyIceberg would turn to Amazon's servers.
            ("PYICEBERG_CATALOG__LAKE__S3__ENDPOINT", &self.url),
            ("PYICEBERG_CATALOG__LAKE__S3__REGION", "us-east-1"),
        ])
    }

    /// Returns the same as properties of an Iceberg library.
    pub fn properties(&self) -> Vec<(String, String)> {
        owned([
            ("s3.endpoint", &self.url),
            ("s3.access-key-id", &self.key),
            ("s3.secret-access-key", &self.secret),
            ("s3.region", "us-east-1"),
            ("s3.path-style-access", "true"),
            ("s3.disable-ec2-metadata", "true"),
            ("s3.disable-config-load", "true"),
        ])
    }

    /// Returns `host:port`.
    pub fn address(&self) -> &str {
        self.url.trim_start_matches("http://")
    }

    /// Lets clients without keys read and write the bucket.
    ///
    /// # Panics
    /// If MinIO refuses.
    pub fn open_to_all(&self, python: &Python) {
        let policy = serde_json::json!({ "Version": "2012-10-17", "Statement": [{
            "Effect": "Allow", "Principal": "*", "Action": ["s3:GetObject", "s3:PutObject"],
            "Resource": format!("arn:aws:s3:::{BUCKET}/*"),
        }]});
        let put = format!(
            "import boto3; boto3.client('s3').put_bucket_policy(Bucket='{BUCKET}', Policy='{policy}')"
        );
        Ended::of(python.program("python").args(["-c", &put]).envs(self.environment()))
            .expect(0, &[]);
    }

    /// Returns the content of an `engine_keys_file` by which engines get temporary keys and
    /// signatures.
    pub fn engine_keys(&self) -> String {
        let Self { url, key, secret, .. } = self;
        format!(
            "[write s3://{BUCKET}]\nassume-role = arn:aws:iam::123456789012:role/engines\n\
             s3.access-key-id = {key}\ns3.secret-access-key = {secret}\nclient.region = us-east-1\n\
             s3.endpoint = {url}\nsts.endpoint = {url}\ns3.path-style-access = true\n\
             [sign s3://{BUCKET}]\ns3.endpoint = {url}\n\
             s3.access-key-id = {key}\ns3.secret-access-key = {secret}\n"
        )
    }

    /// Returns the section of a `storage_keys_file` that puts a folder on this server.
    pub fn section(&self, folder: &str) -> String {
        let Self { url, key, secret, .. } = self;
        format!(
            "[store {folder}]\nAWS_ENDPOINT_URL={url}\nAWS_ALLOW_HTTP=true\n\
             AWS_ACCESS_KEY_ID={key}\nAWS_SECRET_ACCESS_KEY={secret}\n"
        )
    }

    /// Returns address and keys for `test_trino.py`, under names that no client reads by itself.
    pub fn for_trino(&self) -> Vec<(String, String)> {
        owned([("MINIO_URL", &self.url), ("MINIO_KEY", &self.key), ("MINIO_SECRET", &self.secret)])
    }
}

/// A running Trino with the connector for Iceberg. Clients add catalogs by `CREATE CATALOG`.
pub struct Trino {
    _server: Server,
    url: String,
    engines_file: PathBuf,
}

impl Trino {
    /// Starts a server with its configuration and its log in `folder`.
    ///
    /// # Panics
    /// If the server does not start.
    pub fn start(folder: &Path) -> Self {
        let (installed, [port]) = (installed(), free_ports());
        let (home, url) = (installed.join("opt/trino-server"), format!("http://127.0.0.1:{port}"));
        fs::create_dir_all(folder.join("plugin")).expect("a test may create folders");
        std::os::unix::fs::symlink(home.join("plugin/iceberg"), folder.join("plugin/iceberg"))
            .expect("a test may create links");
        let configuration = format!(
            "node.environment=test\nnode.bind-ip=127.0.0.1\nnode.internal-address=127.0.0.1\n\
             http-server.http.port={port}\nhttp-server.log.enabled=false\ndiscovery.uri={url}\n\
             catalog.management=dynamic\ncatalog.store=memory\nplugin.dir=plugin\n\
             log.path=./server.log\n"
        );
        fs::write(folder.join("config.properties"), configuration).expect("a test may write files");
        let mut java = Command::new(installed.join("bin/java"));
        // Only the first of Java's compilers: the tests end before the second one pays off.
        java.args(["-Xmx3G", "-XX:+UseG1GC", "-XX:TieredStopAtLevel=1"]);
        java.args(["-Djdk.attach.allowAttachSelf=true", "-Dconfig=config.properties", "-cp"]);
        java.arg(home.join("lib/*")).arg("io.trino.server.TrinoServer").current_dir(folder);
        java.env_clear().env("LANG", "C.UTF-8").env("AWS_EC2_METADATA_DISABLED", "true");
        let mut server = Server::start(&mut java).expect("Java is installed");
        eventually_within(START_TIMEOUT, "Trino has started", || {
            let log = || fs::read_to_string(folder.join("server.log")).unwrap_or_default();
            assert!(server.runs(), "Trino has ended: {}", log());
            get(&format!("{url}/v1/info")).filter(|info| info.contains("\"starting\":false"))
        });
        let engines_file = folder.join("engines.conf");
        fs::write(&engines_file, format!("[*]\ntype = trino\nurl = {url}\n"))
            .expect("a test may write files");
        Self { _server: server, url, engines_file }
    }

    /// Lets the worker of a frontend merge files with this server, from its next start on. The
    /// server needs a catalog with the same name as the cluster's.
    pub fn merge_for(&self, frontend: &mut Frontend) {
        frontend.configure("lake_engines_file", self.engines_file.display());
    }

    /// Returns the variable with the server's address, for `test_trino.py`.
    pub fn environment(&self) -> Vec<(String, String)> {
        owned([("TRINO_URL", &self.url)])
    }
}

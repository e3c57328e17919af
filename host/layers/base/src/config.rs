//! The configuration of a frontend: `fe.conf`, environment variables and command-line options.
//!
//! A later source overrides an earlier one: first the file (`key = value` lines with StarRocks' key
//! names), then the environment (`QUORATE_` followed by the key in upper case), then the command
//! line (`--set key=value`). All sources use the same table of keys, [`keys::KEYS`].
//!
//! Some keys can also be changed on all frontends at run time: see [`DynamicConfig`].
//!
//! The configuration never affects the result of applying a log entry, so frontends with different
//! configurations still reach the same state.

mod address;
mod applications;
mod backups;
mod budget;
mod dynamic;
mod earlier;
pub mod encoding;
mod environment;
mod file;
mod forms;
mod keys;
mod lake;
mod last_run;
mod logs;
mod members;
mod names;
pub mod networks;
mod places;
mod proxies;
pub mod reader;
pub mod secrets;
mod starrocks;
mod stop;
mod tls;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::num::{NonZeroU16, NonZeroU32, NonZeroUsize};
use std::path::PathBuf;
use std::time::Duration;

use address::{AddressSettings, Machine, ThisMachine};
pub use applications::VisitorLimits;
pub use backups::BackupConfig;
pub use budget::{Budget, Limit};
use clap::ValueEnum;
pub use dynamic::{DynamicConfig, SetError};
pub use earlier::{check_meta_dir, earlier_meta_dir, has_data, remarked_meta_dir};
pub use environment::{check_environment, from_environment, from_scripts};
pub use file::{expand, parse, parse_option};
pub use forms::is_unset;
pub use keys::{KEYS, Key, Kind, Scope};
pub use lake::LakeWorkerConfig;
pub use last_run::{ADDRESS_KEYS, REGISTRY_SOURCE, has_run_with};
pub use logs::LogSettings;
pub use members::MemberSettings;
use networks::{Network, Trusted};
pub use proxies::Proxies;
pub use starrocks::Foreign;
pub use stop::StopDelay;
pub use tls::{Port, SECRETS_FOLDER, TlsMode, TlsSettings};
use tracing_subscriber::EnvFilter;

/// Election timing for a kind of network; see `raft::Profile` for the timeouts. A frontend with a
/// slow disk uses longer ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ElectionProfile {
    /// For frontends on one machine. A failed leader is replaced in about 0.3 s.
    Fast,
    /// For a local network. A failed leader is replaced in about 0.45 s.
    Lan,
    /// For several sites. A failed leader is replaced in about 2 s.
    Wan,
}

/// The way in which a frontend executes modules. All variants must produce the same results. An
/// observer can use a slow variant to check this: if a result differs, the observer's state digest
/// differs from that of the voters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum ModuleEngine {
    /// Optimised machine code, as on voters
    #[default]
    Native,
    /// Machine code without optimisation
    Unoptimised,
    /// The interpreter
    Interpreter,
}

impl ModuleEngine {
    /// Returns the value of the key `module_engine` that selects this variant.
    pub fn name(self) -> &'static str {
        match self {
            Self::Native => "native",
            Self::Unoptimised => "unoptimised",
            Self::Interpreter => "interpreter",
        }
    }
}

/// The validated configuration of one frontend.
#[derive(Debug, Clone)]
pub struct Config {
    /// The data directory. Default `meta`.
    pub meta_dir: PathBuf,
    /// The address that every port binds to. The client ports also bind to 127.0.0.1. For the
    /// default, see [`address`].
    pub bind_address: IpAddr,
    /// The host name or IP address under which other frontends and clients reach this frontend. For
    /// the default, see [`address`].
    pub frontend_address: String,
    /// The addresses from which clients may connect. Default: only this machine.
    pub trusted: Trusted,
    /// Networks from which frontends may connect with an address other than their registered one,
    /// for example behind NAT or in containers. Default: none.
    pub peer_networks: Vec<Network>,
    /// The initial members, and the rules for further frontends. Default: none.
    pub members: MemberSettings,
    /// Host names that HTTP requests may use for this frontend, in addition to the registered
    /// names. Those of the public addresses are among them.
    pub http_hosts: Vec<String>,
    /// True if `/metrics` answers every client. Default: only trusted clients.
    pub public_metrics: bool,
    /// The time for which a frontend that stops is not ready and still serves.
    pub stop_delay: StopDelay,
    /// The folder with certificates and keys, and the mode of TLS at each port.
    pub tls: TlsSettings,
    /// A file whose first line becomes the password of `root` if `root` has none when this frontend
    /// starts. Default: a founding generates the password.
    pub root_password_file: Option<PathBuf>,
    /// The lifetime of login tokens in seconds. Default 3600.
    pub login_token_seconds: NonZeroU32,
    /// The port for traffic between frontends. Default 9010.
    pub edit_log_port: u16,
    /// The port for gRPC clients. Default 9020.
    pub rpc_port: u16,
    /// The port for MySQL clients. Default 9030.
    pub query_port: u16,
    /// The port for HTTP clients. Default 8030.
    pub http_port: u16,
    /// The port for HTTP clients of the active module. Default: none.
    pub rest_port: Option<u16>,
    /// Election timing. Default: `fast` on a loopback address, otherwise `lan`.
    pub election_profile: ElectionProfile,
    /// The way in which modules are executed. Default `native`; only observers may use another
    /// value.
    pub module_engine: ModuleEngine,
    /// True if `quorate module dev` may publish each saved file to this cluster. Default false.
    pub development: bool,
    /// The maximum number of open client sessions, over all protocols. Default 4096. Further
    /// clients get error 1040.
    pub qe_max_connection: usize,
    /// The maximum memory of one SELECT or SHOW, in bytes. Default 256 MiB.
    pub query_mem_limit: usize,
    /// The maximum memory for queries, answers and sessions of all clients together, in bytes.
    /// Default 1 GiB.
    pub client_mem_limit: usize,
    /// The memory for documents of modules that were read or written, in bytes. Default 64 MiB.
    pub document_cache_bytes: u64,
    /// The memory for rows of the state that were read lately, in bytes. Default 256 MiB.
    pub row_cache_bytes: usize,
    /// A file with keys and endpoints of object stores, as lines `NAME=value`. It overrides the
    /// environment and is read again when it changes. Default: none.
    pub storage_keys_file: Option<PathBuf>,
    /// True if the metadata service of the cloud is asked for missing keys. Default: true.
    pub storage_keys_from_metadata: bool,
    /// A file with the keys of object stores that engines can get: see
    /// `EngineKeys`. Default: none.
    pub engine_keys_file: Option<PathBuf>,
    /// The `tracing` filter of the program's log. Default `info`, with fewer messages from
    /// openraft.
    pub sys_log_level: String,
    /// The directory of the log file `fe.log`. If empty, the log goes to standard error, and there
    /// is no audit log.
    pub sys_log_dir: PathBuf,
    /// True if the lines of `fe.audit.log` are JSON objects. Default: the form of StarRocks.
    pub audit_log_json: bool,
    /// The size and number of log files, and whether the logs go to standard output instead.
    pub logs: LogSettings,
    /// The directory of `fe.pid`, which contains the process id. If empty, no such file is written.
    pub pid_dir: PathBuf,
    /// Rules for snapshots and for purging the log.
    pub snapshots: SnapshotConfig,
    /// The schedule of backups.
    pub backups: BackupConfig,
    /// The settings of the worker that the program runs beside the frontend.
    pub lake_worker: LakeWorkerConfig,
    /// Free disk space in bytes below which writes are refused. Default 512 MiB.
    pub min_free_disk_bytes: u64,
    /// The size in bytes of the reserved file (ballast) in the data directory. It is deleted when
    /// less than a quarter of `min_free_disk_bytes` is free. Default 64 MiB; 0 for no file.
    pub ballast_bytes: u64,
    /// The pause between two checks of all files in the data directory, in seconds. Default six
    /// hours; 0 for no checks.
    pub scrub_interval_seconds: u64,
    /// The maximum difference between the clocks of two frontends. Default 5 s. With a larger
    /// difference, a new frontend cannot join, and `SHOW FRONTENDS` reports a frontend that has
    /// already joined. Elections and replication do not depend on clocks.
    pub max_clock_delta: Duration,
    /// The limits of the machine. On a small one they lower the defaults of sizes.
    pub budget: Budget,
    /// The settings from which the other fields were derived.
    settings: Settings,
}

/// Rules for taking and sending snapshots and for purging the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SnapshotConfig {
    /// A snapshot is taken after this many bytes of log since the last one. Default 256 MiB. To
    /// spread the load, each frontend lowers this threshold and `log_entries` by a different share
    /// of up to a quarter: see [`NodeId::stagger`](crate::types::NodeId::stagger).
    pub log_bytes: u64,
    /// A snapshot is taken after this many log entries since the last one. Default 500,000.
    pub log_entries: u64,
    /// A snapshot is taken after this time since the last one if any entry was applied. Default ten
    /// minutes.
    pub interval: Duration,
    /// The maximum rate of each snapshot transfer, in bytes per second. Default 64 MiB.
    pub bytes_per_second: u64,
    /// The number of applied log entries to keep, so that a frontend that was briefly unreachable
    /// can catch up without a snapshot. Default 100,000.
    pub keep_entries: u64,
    /// The maximum size of the log in bytes, even if another frontend still needs the purged
    /// entries. Entries after the newest snapshot are always kept. Default 512 MiB.
    pub keep_bytes: u64,
}

/// An invalid configuration, described in one line.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{source_name}: {message}")]
pub struct ConfigError {
    /// The source of the value: file and line, environment variable or option.
    pub source_name: String,
    /// The problem, and which values are valid.
    pub message: String,
    /// True if the next start may succeed with the same configuration, for example after a failed
    /// name resolution.
    pub transient: bool,
}

impl ConfigError {
    /// Removes the values that seem to be secrets from the message.
    pub fn without_secrets(self, settings: &Settings) -> Self {
        Self { message: secrets::Secrets::of_settings(settings).hide(&self.message), ..self }
    }
}

/// The value of a key and its source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting {
    /// The value as the operator wrote it.
    pub value: String,
    /// The source, such as `fe.conf:3`, `QUORATE_HTTP_PORT` or `--set`.
    pub source_name: String,
}

/// Settings by key.
pub type Settings = BTreeMap<String, Setting>;

impl Config {
    /// Validates settings and fills in the defaults.
    ///
    /// # Errors
    /// Returns the first value that is not valid for its key, two keys with the same port, or the
    /// reason why no address can be chosen.
    pub fn from_settings(settings: &Settings) -> Result<Self, ConfigError> {
        Self::checked(settings).map_err(|error| error.without_secrets(settings))
    }

    fn checked(settings: &Settings) -> Result<Self, ConfigError> {
        let mut settings = settings.clone();
        for (name, setting) in &mut settings {
            let Some(key) = keys::lookup(name) else { continue };
            setting.value = key.normal(&setting.value);
            places::check_path(key, setting)?;
        }
        settings.retain(|name, setting| !forms::is_unset(name, &setting.value));
        Self::on(&settings, &ThisMachine)
    }

    fn on(settings: &Settings, machine: &dyn Machine) -> Result<Self, ConfigError> {
        let get = |key| Value::of(settings, key);
        let members = MemberSettings::read(settings)?;
        let wish = AddressSettings {
            members: members.initial.iter().filter_map(|one| one.host.parse().ok()).collect(),
            bind_address: get("bind_address").optional("an IP address")?,
            frontend_address: Some(get("frontend_address").text())
                // StarRocks writes 0.0.0.0 if no address is set.
                .filter(|text| !matches!(*text, "" | "0.0.0.0")),
            priority_networks: get("priority_networks").networks()?,
            by_name: match get("host_type").text().to_ascii_uppercase().as_str() {
                "FQDN" => true,
                "IP" => false,
                _ => return Err(get("host_type").wrong("IP or FQDN")),
            },
        };
        let chosen = address::choose(&wish, machine).map_err(|refusal| {
            // After a boot, the machine may get its addresses and its name later.
            let transient = refusal.transient || last_run::has_run_with(settings, &ADDRESS_KEYS);
            get(refusal.key).refused(refusal.message, transient)
        })?;
        let bind_address = chosen.bind;
        let fallback = if bind_address.is_loopback() { "fast" } else { "lan" };
        let election_profile = settings.get("election_profile");
        let election_profile = election_profile.map_or(fallback, |setting| &setting.value);
        let election_profile = ElectionProfile::from_str(election_profile, false)
            .map_err(|_| get("election_profile").wrong("fast, lan or wan"))?;
        let module_engine = ModuleEngine::from_str(get("module_engine").text(), false);
        let module_engine = module_engine
            .map_err(|_| get("module_engine").wrong("native, unoptimised or interpreter"))?;
        let config = Self {
            meta_dir: get("meta_dir").text().into(),
            bind_address,
            frontend_address: chosen.host,
            trusted: Trusted::new(get("trusted_networks").networks()?, chosen.own),
            peer_networks: get("peer_networks").networks()?,
            members,
            http_hosts: [get("http_hosts").list(), proxies::checked_hosts(settings)?].concat(),
            public_metrics: get("public_metrics").parsed("true or false")?,
            stop_delay: StopDelay::parse(&get("stop_delay_seconds"), bind_address)?,
            tls: TlsSettings::read(settings)?,
            root_password_file: get("root_password_file").path(),
            login_token_seconds: get("login_token_seconds").parsed("a number above 0")?,
            edit_log_port: get("edit_log_port").port()?,
            rpc_port: get("rpc_port").port()?,
            query_port: get("query_port").port()?,
            http_port: get("http_port").port()?,
            rest_port: get("rest_port").optional_port()?,
            election_profile,
            module_engine,
            development: get("development").parsed("true or false")?,
            qe_max_connection: get("qe_max_connection")
                .parsed::<NonZeroUsize>("a number above 0")?
                .get(),
            query_mem_limit: get("query_mem_limit").parsed("a number of bytes")?,
            client_mem_limit: get("client_mem_limit").parsed("a number of bytes")?,
            document_cache_bytes: get("document_cache_bytes").parsed("a number of bytes")?,
            row_cache_bytes: get("row_cache_bytes").parsed("a number of bytes")?,
            storage_keys_file: get("storage_keys_file").path(),
            storage_keys_from_metadata: get("storage_keys_from_metadata")
                .parsed("true or false")?,
            engine_keys_file: get("engine_keys_file").path(),
            sys_log_level: get("sys_log_level").log_filter()?,
            sys_log_dir: get("sys_log_dir").text().into(),
            audit_log_json: get("audit_log_json_format").parsed("true or false")?,
            logs: LogSettings::of(settings)?,
            pid_dir: get("pid_dir").text().into(),
            snapshots: SnapshotConfig {
                log_bytes: get("snapshot_log_bytes").parsed("a number of bytes")?,
                log_entries: get("snapshot_log_entries").parsed("a number")?,
                interval: Duration::from_secs(
                    get("snapshot_interval_seconds").parsed("a number of seconds")?,
                ),
                bytes_per_second: get("snapshot_max_bytes_per_second")
                    .parsed("a number of bytes")?,
                keep_entries: get("log_retention_entries").parsed("a number")?,
                keep_bytes: get("log_retention_bytes").parsed("a number of bytes")?,
            },
            backups: BackupConfig::parse(settings)?,
            lake_worker: LakeWorkerConfig::parse(settings)?,
            min_free_disk_bytes: get("min_free_disk_bytes").parsed("a number of bytes")?,
            ballast_bytes: get("ballast_bytes").parsed("a number of bytes")?,
            scrub_interval_seconds: get("scrub_interval_seconds").parsed("a number of seconds")?,
            max_clock_delta: Duration::from_millis(
                get("max_bdbje_clock_delta_ms").parsed("a number of milliseconds")?,
            ),
            budget: Budget::default(),
            settings: settings.clone(),
        };
        get("login_without_majority_seconds").optional::<u64>("a number of seconds")?;
        get("console_rows").parsed::<bool>("true or false")?;
        applications::check(settings)?;
        config.check_ports_differ(settings)?;
        Ok(config)
    }

    /// Returns the value of `login_without_majority_seconds`, if it is set.
    pub fn login_without_majority(&self) -> Option<Duration> {
        let seconds = Value::of(&self.settings, "login_without_majority_seconds");
        seconds.text().parse().ok().map(Duration::from_secs)
    }

    /// Returns the value of `insecure`, which permits a `root` without a password, and clear text
    /// between machines.
    pub fn is_insecure(&self) -> bool {
        self.tls.is_insecure
    }

    /// Returns the value of `console_rows`.
    pub fn console_rows(&self) -> bool {
        Value::of(&self.settings, "console_rows").text() == "true"
    }

    fn check_ports_differ(&self, settings: &Settings) -> Result<(), ConfigError> {
        let ports = [
            ("edit_log_port", Some(self.edit_log_port)),
            ("rpc_port", Some(self.rpc_port)),
            ("query_port", Some(self.query_port)),
            ("http_port", Some(self.http_port)),
            ("rest_port", self.rest_port),
        ];
        for (at, (key, port)) in ports.iter().enumerate() {
            let Some(port) = port else { continue };
            if let Some((other, _)) = ports[..at].iter().find(|(_, taken)| *taken == Some(*port)) {
                let message = format!("{key} and {other} are both {port}; each needs its own port");
                return Err(Value::of(settings, key).refused(message, false));
            }
        }
        Ok(())
    }
}

/// Returns the value of a key, or its default. Validates nothing.
///
/// # Panics
/// If there is no such key.
pub fn text<'a>(settings: &'a Settings, key: &str) -> &'a str {
    Value::of(settings, key).text()
}

/// A key and its setting, if it is set.
struct Value<'a> {
    key: &'static Key,
    setting: Option<&'a Setting>,
}

impl<'a> Value<'a> {
    fn of(settings: &'a Settings, key: &str) -> Self {
        Self { key: keys::find(key), setting: settings.get(key) }
    }

    fn text(&self) -> &'a str {
        self.setting.map_or(self.key.default, |setting| &setting.value)
    }

    fn parsed<T: std::str::FromStr>(&self, expected: &str) -> Result<T, ConfigError> {
        self.text().parse().map_err(|_| self.wrong(expected))
    }

    fn optional<T: std::str::FromStr>(&self, expected: &str) -> Result<Option<T>, ConfigError> {
        if self.text().is_empty() { Ok(None) } else { self.parsed(expected).map(Some) }
    }

    fn networks(&self) -> Result<Vec<Network>, ConfigError> {
        let wrong = |_| self.wrong("networks such as 10.1.3.0/24, separated by ';'");
        networks::list(self.text()).map_err(wrong)
    }

    /// Returns the parts of a list separated by `;`, commas or blanks.
    fn list(&self) -> Vec<String> {
        let parts =
            self.text().split([';', ',', ' ']).map(str::trim).filter(|part| !part.is_empty());
        parts.map(str::to_owned).collect()
    }

    fn path(&self) -> Option<PathBuf> {
        Some(self.text()).filter(|path| !path.is_empty()).map(PathBuf::from)
    }

    fn port(&self) -> Result<u16, ConfigError> {
        self.parsed("a port between 1 and 65535").map(NonZeroU16::get)
    }

    fn optional_port(&self) -> Result<Option<u16>, ConfigError> {
        if self.text().is_empty() { Ok(None) } else { self.port().map(Some) }
    }

    fn log_filter(&self) -> Result<String, ConfigError> {
        let filter = forms::log_filter(self.text());
        filter.filter(|filter| EnvFilter::try_new(filter).is_ok()).ok_or_else(|| {
            self.wrong("error, warn, info, debug, trace, or a filter such as info,quorate=debug")
        })
    }

    fn wrong(&self, expected: &str) -> ConfigError {
        let message = format!("{} is '{}', but must be {expected}", self.key.name, self.text());
        self.refused(message, false)
    }

    fn refused(&self, message: String, transient: bool) -> ConfigError {
        let source_name = self.setting.map_or("defaults", |setting| &setting.source_name);
        ConfigError { source_name: source_name.to_owned(), message, transient }
    }
}

#[cfg(test)]
mod tests;

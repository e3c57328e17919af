//! The table of all configuration keys.

use self::Kind::{Flag, Int, Long, Text};

/// A configuration key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Key {
    /// The name, as in `fe.conf`.
    pub name: &'static str,
    /// The default value. Empty if the default depends on other keys.
    pub default: &'static str,
    /// The description in `ADMIN SHOW FRONTEND CONFIG`.
    pub help: &'static str,
    /// The type of the value.
    pub kind: Kind,
    /// Decides where the key can be set, and when a new value takes effect.
    pub scope: Scope,
    /// Alternative names.
    pub aliases: &'static [&'static str],
}

/// The type of a value, as in StarRocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Any text.
    Text,
    /// A 32-bit number.
    Int,
    /// A 64-bit number.
    Long,
    /// `true` or `false`.
    Flag,
}

/// The scope of a key: where it can be set, and when a new value takes effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Set on each frontend. Takes effect at the next start.
    Start,
    /// Set on each frontend, with effect at the next start. Or set on all frontends with `ADMIN SET
    /// FRONTEND CONFIG`, which takes effect at run time and overrides each frontend's own value.
    Running,
    /// Set only for the whole cluster, with `ADMIN SET FRONTEND CONFIG`.
    Cluster,
}

impl Kind {
    /// Returns the type name that `ADMIN SHOW FRONTEND CONFIG` shows.
    pub fn name(self) -> &'static str {
        match self {
            Self::Text => "String",
            Self::Int => "int",
            Self::Long => "long",
            Self::Flag => "boolean",
        }
    }
}

impl Key {
    /// Returns whether `ADMIN SET FRONTEND CONFIG` can change this key.
    pub fn is_mutable(&self) -> bool {
        self.scope != Scope::Start
    }

    /// Returns whether `name` is the name or an alias of this key.
    pub fn is_called(&self, name: &str) -> bool {
        self.name == name || self.aliases.contains(&name)
    }
}

/// Creates a key of [`Scope::Start`].
const fn start(kind: Kind, name: &'static str, default: &'static str, help: &'static str) -> Key {
    Key { name, default, help, kind, scope: Scope::Start, aliases: &[] }
}

/// Creates a key of [`Scope::Running`].
const fn running(kind: Kind, name: &'static str, default: &'static str, help: &'static str) -> Key {
    Key { scope: Scope::Running, ..start(kind, name, default, help) }
}

/// Creates a key of [`Scope::Cluster`].
const fn cluster(kind: Kind, name: &'static str, default: &'static str, help: &'static str) -> Key {
    Key { scope: Scope::Cluster, ..start(kind, name, default, help) }
}

/// The default filter of the program's log. While a frontend is down, openraft logs hundreds of
/// failed calls per second, so the filter shows only errors of the parts that log them.
pub(super) const LOG_LEVEL: &str = "info,openraft=warn,openraft::replication=error,\
                                    openraft::engine=error,openraft::core::heartbeat=error";

/// All keys, in the order of `ADMIN SHOW FRONTEND CONFIG`.
pub const KEYS: &[Key] = &[
    start(Text, "meta_dir", "meta", "data directory: log, state and snapshots"),
    start(Text, "priority_networks", "", "networks (CIDR, separated by ;) for its own address"),
    start(Text, "frontend_address", "", "host name or IP address at which others reach this one"),
    start(Text, "host_type", "IP", "register this frontend by IP address (IP) or host name (FQDN)"),
    start(Text, "bind_address", "", "IP address that every port listens on"),
    start(
        Text,
        "trusted_networks",
        "",
        "networks (CIDR, separated by ;) whose clients may connect",
    ),
    start(Text, "trusted_proxies", "", "networks of proxies whose X-Forwarded-For counts"),
    start(Text, "peer_networks", "", "networks (CIDR, separated by ;) of frontends behind NAT"),
    start(Text, "initial_members", "", "frontends that found the cluster, separated by commas"),
    start(Text, "join_as", "follower", "role of a frontend that initial_members does not name"),
    start(Long, "absent_frontend_seconds", "0", "time until one without vote is dropped; 0: never"),
    start(Text, "http_hosts", "", "more host names, separated by ;, that HTTP requests may use"),
    start(Text, "public_catalog_url", "", "URL at which engines reach rest_port through a proxy"),
    start(Text, "public_console_url", "", "URL at which browsers reach http_port through a proxy"),
    running(Text, "allowed_origins", "", "web pages, separated by ;, that may call rest_port"),
    running(Int, "max_event_streams", "10000", "maximum streams of live events and queries"),
    running(Int, "max_visitor_calls", "1000", "calls a second without a login; 0: no visitors"),
    running(Int, "max_visitor_calls_per_address", "100", "calls a second of one visitor's address"),
    running(Int, "max_visitor_streams_per_address", "500", "open streams of one visitor's address"),
    running(Flag, "console_rows", "true", "whether the console may read the files of tables"),
    start(Flag, "public_metrics", "false", "whether /metrics answers clients that are not trusted"),
    start(Int, "stop_delay_seconds", "", "time in which a stop is not ready and still serves"),
    start(Flag, "insecure", "false", "whether root may lack a password, and ports may lack TLS"),
    start(Text, "tls_dir", "", "directory with your own certificates and keys; empty: generated"),
    start(Text, "tls", "", "TLS: off, prefer or require; for one port: http_port=prefer"),
    start(Text, "root_password_file", "", "file with the first password of root; empty: generated"),
    start(Int, "login_token_seconds", "3600", "lifetime of tokens that engines get for a password"),
    running(
        Int,
        "login_without_majority_seconds",
        "",
        "time for logins without a majority; 0: no limit; empty: 20, or 0 below version 3",
    ),
    start(Int, "edit_log_port", "9010", "port for traffic between frontends"),
    start(Int, "rpc_port", "9020", "port for gRPC clients"),
    start(Int, "query_port", "9030", "port for MySQL clients"),
    start(Int, "http_port", "8030", "port for HTTP clients"),
    start(Int, "rest_port", "", "port for HTTP clients of the modules; empty: off"),
    start(Text, "election_profile", "", "fast, lan or wan; by default by measured round trips"),
    start(Text, "module_engine", "native", "how modules run: native, unoptimised or interpreter"),
    start(Flag, "development", "false", "whether quorate module dev may publish builds here"),
    running(Int, "qe_max_connection", "4096", "maximum number of client sessions on a frontend"),
    running(Long, "query_mem_limit", "268435456", "maximum memory of one SELECT or SHOW, in bytes"),
    start(
        Long,
        "client_mem_limit",
        "1073741824",
        "maximum memory for data of all clients, in bytes",
    ),
    start(
        Long,
        "document_cache_bytes",
        "67108864",
        "memory for external files of modules, in bytes",
    ),
    start(Long, "row_cache_bytes", "268435456", "memory for rows that were read lately, in bytes"),
    start(Text, "storage_keys_file", "", "file with keys of object stores, such as AWS_REGION=.."),
    start(
        Flag,
        "storage_keys_from_metadata",
        "true",
        "whether to ask the cloud's metadata service if a store has no keys",
    ),
    start(Text, "engine_keys_file", "", "file with other keys of object stores, for engines"),
    start(Flag, "lake_worker", "true", "whether this frontend runs tasks of lake maintenance"),
    start(Long, "lake_worker_mem_limit", "536870912", "memory for deleting lake files, in bytes"),
    start(Text, "lake_engines_file", "", "file with the engines that compact small files"),
    Key {
        aliases: &["lake_webhooks_file"],
        ..start(Text, "receivers_file", "", "file with the services that modules and webhooks call")
    },
    running(Text, "sys_log_level", LOG_LEVEL, "log filter, such as info,openraft=warn"),
    start(Text, "sys_log_dir", "", "directory of fe.log and fe.audit.log; empty: standard error"),
    start(Flag, "sys_log_to_console", "false", "whether both logs go to standard output instead"),
    start(Text, "sys_log_format", "plaintext", "form of the lines of fe.log: plaintext or json"),
    running(Long, "qe_slow_log_ms", "1000", "ms from which a request is logged as slow; 0: all"),
    start(Int, "log_roll_size_mb", "256", "size in MiB at which a new log file begins"),
    start(Int, "sys_log_roll_num", "8", "number of old files of fe.log to keep"),
    start(Int, "audit_log_roll_num", "8", "number of old files of fe.audit.log to keep"),
    start(Flag, "audit_log_json_format", "false", "whether the lines of fe.audit.log are JSON"),
    start(Flag, "log_arguments", "false", "whether audit log and process list show all values"),
    start(Text, "pid_dir", "", "directory of fe.pid, which has the process id; empty: no file"),
    running(Long, "snapshot_log_bytes", "268435456", "bytes of log after which to take a snapshot"),
    running(Long, "snapshot_log_entries", "500000", "log entries after which to take a snapshot"),
    running(Long, "snapshot_interval_seconds", "600", "seconds after which to take a snapshot"),
    running(Long, "snapshot_max_bytes_per_second", "67108864", "limit for sending one snapshot"),
    running(Long, "log_retention_entries", "100000", "number of applied log entries to keep"),
    running(Long, "log_retention_bytes", "536870912", "size of the log above which it is purged"),
    running(Text, "backup_location", "", "URL of the location for scheduled backups; empty: none"),
    running(Int, "backup_interval_seconds", "3600", "seconds between scheduled backups; 0: none"),
    running(Int, "backup_keep", "48", "number of scheduled backups to keep; 0: all"),
    running(Long, "min_free_disk_bytes", "536870912", "free space below which writes are refused"),
    start(Long, "ballast_bytes", "67108864", "size of the reserved file for an almost full disk"),
    start(Long, "scrub_interval_seconds", "21600", "seconds between checks of all files; 0: none"),
    Key {
        aliases: &["max_clock_delta_ms"],
        ..running(Long, "max_bdbje_clock_delta_ms", "5000", "maximum difference between two clocks")
    },
    cluster(Flag, "allow_colocated", "false", "whether two frontends may share a machine"),
    cluster(Flag, "change_feed", "true", "whether changes are recorded for subscribers"),
    cluster(Text, "module_fuel", "", "more fuel for modules beside the default one: name=units;.."),
    cluster(Text, "module_quota", "", "work per second for modules beside others: name=units;.."),
    cluster(Text, "module_trusted_keys", "", "minisign public keys, separated by ;, for modules"),
    cluster(Flag, "require_module_signatures", "false", "whether modules must have a signature"),
];

/// Returns the key with this name or alias.
pub fn lookup(name: &str) -> Option<&'static Key> {
    KEYS.iter().find(|key| key.is_called(name))
}

/// Returns the key with this name.
///
/// # Panics
/// If there is no such key. Callers only pass names that are constants in the code.
pub(super) fn find(name: &str) -> &'static Key {
    lookup(name).expect("every key in use is in the table")
}

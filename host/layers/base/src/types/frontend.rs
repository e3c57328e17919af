//! An entry of the registry, which is the replicated list of all frontends.

use quorate_wire::codec;

use super::address::Address;

/// The role of a frontend in the registry. The registry does not record which follower is the
/// leader: Raft elects it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FrontendKind {
    /// Votes, and can become the leader.
    Follower,
    /// Serves reads and never votes.
    Observer,
}
codec!(enum FrontendKind { 0 = Follower, 1 = Observer });

impl FrontendKind {
    /// Returns the name that `SHOW FRONTENDS` shows.
    pub fn name(self) -> &'static str {
        match self {
            Self::Follower => "FOLLOWER",
            Self::Observer => "OBSERVER",
        }
    }
}

/// The ports for clients.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Ports {
    /// The port for MySQL clients.
    pub query: u16,
    /// The port for gRPC clients.
    pub rpc: u16,
    /// The port for HTTP clients.
    pub http: u16,
}
codec!(struct Ports { query, rpc, http });

/// A registered frontend.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frontend {
    /// The kind: follower or observer.
    pub kind: FrontendKind,
    /// The host name or IP address at which the other frontends reach this one, as `ALTER SYSTEM
    /// ADD` or the frontend itself registered it.
    pub host: String,
    /// The port at which the other frontends call this one.
    pub edit_log_port: u16,
    /// The ports for clients. All 0 until the frontend has joined.
    pub ports: Ports,
    /// The version of Quorate that the frontend runs. Empty until the frontend has joined.
    pub version: String,
    /// The time when the frontend was registered, by the leader's clock, in microseconds since
    /// 1970. Part of the frontend's name.
    pub registered_us: u64,
}
codec!(struct Frontend { kind, host, edit_log_port, ports, version, registered_us });

impl Frontend {
    /// Creates the record of a frontend that has not joined yet.
    pub fn new(kind: FrontendKind, host: impl Into<String>, edit_log_port: u16) -> Self {
        Self {
            kind,
            host: host.into(),
            edit_log_port,
            ports: Ports::default(),
            version: String::new(),
            registered_us: 0,
        }
    }

    /// Returns whether the frontend has joined the cluster. Its ports are registered when it joins.
    pub fn has_joined(&self) -> bool {
        self.ports != Ports::default()
    }

    /// Returns the text of the frontend's [`Address`].
    pub fn address(&self) -> String {
        Address::of(self).to_string()
    }

    /// Returns `host_port_milliseconds`, the form of StarRocks' frontend names.
    pub fn name(&self) -> String {
        format!("{}_{}_{}", self.host, self.edit_log_port, self.registered_us / 1000)
    }
}

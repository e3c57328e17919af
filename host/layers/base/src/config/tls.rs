//! The ports of a frontend, and the mode of TLS at each of them.

use std::path::{Path, PathBuf};

use super::{ConfigError, Settings, Value};

/// The folder in the data directory with the secrets that a founding generates.
pub const SECRETS_FOLDER: &str = "secrets";

/// A port of a frontend.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Port {
    /// The port for other frontends.
    EditLog,
    /// The port for gRPC clients.
    Rpc,
    /// The port for MySQL clients.
    Query,
    /// The port for HTTP clients.
    Http,
    /// The port for HTTP clients of the active module.
    Rest,
}

impl Port {
    /// All ports. The position of a port in this list is its number as a `usize`.
    pub const ALL: [Self; 5] = [Self::EditLog, Self::Rpc, Self::Query, Self::Http, Self::Rest];

    /// Returns the configuration key of the port.
    pub fn key(self) -> &'static str {
        match self {
            Self::EditLog => "edit_log_port",
            Self::Rpc => "rpc_port",
            Self::Query => "query_port",
            Self::Http => "http_port",
            Self::Rest => "rest_port",
        }
    }
}

/// Decides which connections a port accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsMode {
    /// Only connections without TLS.
    Off,
    /// Connections with TLS and without it: see `Tls::admits_plain`. A frontend that calls another
    /// one tries TLS first.
    Prefer,
    /// Only connections with TLS.
    Require,
}

/// The settings of TLS. The files in the folder decide for which ports TLS is possible.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TlsSettings {
    /// The folder with the operator's certificates and keys.
    pub dir: Option<PathBuf>,
    /// The folder with the secrets that the cluster has generated. It may be absent.
    pub secrets_dir: PathBuf,
    /// The value of the key `insecure`.
    pub is_insecure: bool,
    /// The mode of each port, if the operator has chosen one.
    chosen: [Option<TlsMode>; Port::ALL.len()],
}

impl TlsSettings {
    /// Reads the keys `tls_dir`, `tls`, `meta_dir` and `insecure`.
    ///
    /// # Errors
    /// If a value does not fit its key.
    pub fn read(settings: &Settings) -> Result<Self, ConfigError> {
        let get = |key| Value::of(settings, key);
        let wrong = || get("tls").wrong("off, prefer or require; for one port http_port=prefer");
        let parsed = Self::parse(get("tls_dir").text(), get("tls").text()).ok_or_else(wrong)?;
        Ok(Self {
            secrets_dir: Path::new(get("meta_dir").text()).join(SECRETS_FOLDER),
            is_insecure: get("insecure").parsed("true or false")?,
            ..parsed
        })
    }

    /// Creates settings from the values of the keys `tls_dir` and `tls`. `modes` is a list
    /// separated by `;`. A part is a mode for all ports, or the key of a port with its mode, such
    /// as `http_port=off`. Returns `None` if a part is neither.
    fn parse(dir: &str, modes: &str) -> Option<Self> {
        let dir = Some(dir).filter(|dir| !dir.is_empty()).map(PathBuf::from);
        let (mut all, mut single) = (None, [None; Port::ALL.len()]);
        for part in modes.split(';').map(str::trim).filter(|part| !part.is_empty()) {
            match part.split_once('=') {
                None => all = Some(mode(part)?),
                Some((key, text)) => {
                    let port = Port::ALL.into_iter().find(|port| port.key() == key.trim())?;
                    single[port as usize] = Some(mode(text.trim())?);
                }
            }
        }
        Some(Self { dir, chosen: single.map(|single| single.or(all)), ..Self::default() })
    }

    /// Returns the mode that the operator has chosen for a port.
    pub fn chosen(&self, port: Port) -> Option<TlsMode> {
        self.chosen[port as usize]
    }

    /// Returns the mode of a port for which TLS is possible. By default, other frontends must use
    /// TLS. With `insecure` and without `tls_dir` they need not, so that the frontends of a running
    /// cluster can get their CA one after the other.
    pub fn mode(&self, port: Port) -> TlsMode {
        let is_required = port == Port::EditLog && (self.dir.is_some() || !self.is_insecure);
        let default = if is_required { TlsMode::Require } else { TlsMode::Prefer };
        self.chosen(port).unwrap_or(default)
    }
}

fn mode(text: &str) -> Option<TlsMode> {
    match text {
        "off" => Some(TlsMode::Off),
        "prefer" => Some(TlsMode::Prefer),
        "require" => Some(TlsMode::Require),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn what_is_no_mode_or_no_port_is_refused() {
        for text in ["on", "Require", "http_port", "http_port=", "ssl_port=off", "off;x", "=off"] {
            assert_eq!(TlsSettings::parse("", text), None, "{text}");
        }
    }

    #[test]
    fn a_port_can_differ_from_all_others() {
        let settings = TlsSettings::parse("certs", " http_port = prefer ; require;").unwrap();
        let modes = Port::ALL.map(|port| settings.mode(port));
        let require = TlsMode::Require;
        assert_eq!(modes, [require, require, require, TlsMode::Prefer, require]);
    }

    #[test]
    fn frontends_need_tls_and_clients_may_use_it_unless_something_else_is_chosen() {
        let settings = TlsSettings::parse("certs", "").unwrap();
        assert_eq!(settings.mode(Port::EditLog), TlsMode::Require);
        assert_eq!(settings.mode(Port::Query), TlsMode::Prefer);
        assert_eq!(settings.chosen(Port::EditLog), None);
    }

    #[test]
    fn the_list_of_ports_has_each_at_its_number() {
        for (number, port) in Port::ALL.into_iter().enumerate() {
            assert_eq!(port as usize, number);
            assert!(crate::config::keys::lookup(port.key()).is_some());
        }
    }
}

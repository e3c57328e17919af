//! Determines the identity of a frontend at its start: reads it from the data directory, joins a
//! cluster, or founds one.

use std::future::ready;
use std::io;
use std::net::{IpAddr, ToSocketAddrs, UdpSocket};
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::closed::Closing;
use super::preflight::registered_address;
use super::{StartError, StartOptions, engine};
use crate::cluster::Environment;
use crate::cluster::membership::bootstrap::{self, Entrant, JoinError, Joined};
use crate::cluster::membership::initial::entry::Entry;
use crate::cluster::membership::initial::survey;
use crate::cluster::membership::lobby::{LISTEN_TIME, Lobby};
use crate::cluster::membership::standing::Expulsion;
use crate::config::{
    self, Config, ConfigError, Port, REGISTRY_SOURCE, Setting, Settings, TlsMode, networks,
};
use crate::documents::Stores;
use crate::incoming::{Connection, ConnectionLimits, Origin, accept};
use crate::raft::{self, Dial};
use crate::security::Tls;
use crate::storage::{DataDirectory, Identity, Note, Notes};
use crate::types::{Frontend, FrontendKind};

/// Pause between two looks for calls while a founder listens.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// The parts of a start that determine the identity.
pub(super) struct Arrival<'a> {
    pub options: &'a StartOptions,
    pub frontend: &'a Frontend,
    pub environment: &'a Environment,
    pub dial: &'a dyn Dial,
    port: PeerPort<'a>,
}

/// The bound `edit_log_port`, which nobody serves yet, with its limits and its TLS.
type PeerPort<'a> = (&'a TcpListener, &'a Arc<ConnectionLimits>, &'a Arc<Tls>);

impl<'a> Arrival<'a> {
    pub fn new(
        options: &'a StartOptions,
        (frontend, environment): (&'a Frontend, &'a Environment),
        dial: &'a dyn Dial,
        port: PeerPort<'a>,
    ) -> Self {
        Self { options, frontend, environment, dial, port }
    }

    /// Returns the identity, and the addresses of other frontends to ask while this one runs.
    /// Calls `tell` for each lasting change of the directory.
    pub async fn identity(
        self,
        directory: &DataDirectory,
        stop: &CancellationToken,
        tell: &(dyn Fn(&str) + Sync),
    ) -> Result<(Identity, Vec<String>), StartError> {
        let Self { options, frontend, environment, dial, .. } = self;
        let members = &options.config.members;
        self.check_proof()?;
        let helpers = bootstrap::usable(&options.helpers, frontend, environment).await?;
        let contacts = [helpers.clone(), members.others(frontend)].concat();
        if let Some(other) = environment.notes.get(Note::Disputed)? {
            return Err(Expulsion::Disputed { other, address: frontend.address() }.into());
        }
        if environment.notes.get(Note::Obsolete)?.is_some() {
            set_aside(directory, tell)?;
        }
        if let Some(identity) = directory.identity()? {
            self.closing().resume(tell)?;
            if !members.is_set() {
                bootstrap::confirm(dial, &helpers, frontend, &identity, environment).await?;
                return Ok((identity, contacts));
            }
            environment.learn_names(&members.others(frontend)).await;
            if !survey::is_dropped(dial, &contacts, &identity).await {
                return Ok((identity, contacts));
            }
            set_aside(directory, tell)?;
        }
        let entered = stop.run_until_cancelled(self.enter(directory, &helpers, stop)).await;
        if let Some(joined) = entered.ok_or(JoinError::Stopped)?? {
            self.keep_joined(directory, &joined)?;
            tell(&format!("joined cluster {} as a new frontend", joined.identity.cluster));
            return Ok((joined.identity, contacts));
        }
        self.closing().found(tell)?;
        let identity = bootstrap::founder(rand::random());
        directory.set_identity(&identity)?;
        let notice = founding(&options.config, &identity);
        tracing::warn!("{notice}");
        tell(&notice);
        self.note_host()?;
        Ok((identity, contacts))
    }

    /// Stores what a join has brought.
    pub fn keep_joined(
        &self,
        directory: &DataDirectory,
        joined: &Joined,
    ) -> Result<(), StartError> {
        self.closing().after_join(&joined.secrets)?;
        directory.set_members(&joined.members)?;
        directory.set_identity(&joined.identity)?;
        self.note_host()
    }

    /// The frontend may end before its state has its registration.
    fn note_host(&self) -> Result<(), StartError> {
        Ok(self.environment.notes.set(Note::Host, Some(self.frontend.host.clone()))?)
    }

    fn closing(&self) -> Closing<'a> {
        Closing { options: self.options, tls: self.port.2 }
    }

    /// Joins a cluster. Returns `None` if this frontend must found one.
    async fn enter(
        &self,
        directory: &DataDirectory,
        helpers: &[String],
        stop: &CancellationToken,
    ) -> Result<Option<Joined>, StartError> {
        let Self { options, frontend, environment, dial, .. } = *self;
        let (config, members) = (&options.config, &options.config.members);
        if !members.is_set() && helpers.is_empty() {
            if let Some(itself) = options.helpers.first() {
                return Err(JoinError::Itself(itself.clone()).into());
            }
            engine::check(config, FrontendKind::Follower)?;
            return self.listen().await.map(|()| None);
        }
        let tell = |waiting: &str| {
            tracing::info!("{waiting}");
            options.progress.send_replace(waiting.to_owned());
        };
        let nonce = directory.join_nonce(rand::random())?;
        let documents = Arc::new(Stores::of_frontend(config));
        let token = self.closing().prepare_join()?;
        let entrant = Entrant { nonce, token, documents: Some(documents) };
        if !members.is_set() {
            // The others can then tell a frontend that waits from one whose TLS does not fit. They
            // may have no proof here, so the nonce stays secret.
            let _serving = self.serve(&Lobby::new(frontend, members, 0))?;
            let joined =
                bootstrap::join(dial, helpers, frontend, environment, &tell, entrant, stop);
            return Ok(Some(joined.await?));
        }
        let kind = if members.lists(frontend) { FrontendKind::Follower } else { members.join_as };
        engine::check(config, kind)?;
        let lobby = Lobby::new(frontend, members, nonce);
        let _serving = self.serve(&lobby)?;
        let entry = Entry { dial, frontend, environment, helpers, lobby: &lobby, entrant };
        Ok(entry.run(&tell).await?)
    }

    /// Checks that only frontends can call, if a call is enough to join.
    fn check_proof(&self) -> Result<(), ConfigError> {
        let (config, (_, _, tls)) = (&self.options.config, self.port);
        let members = &config.members;
        let is_by_address = members.is_local() && config.is_insecure();
        if !members.is_set() || is_by_address || tls.mode(Port::EditLog) == TlsMode::Require {
            return Ok(());
        }
        let message = "frontends that join by themselves must prove that they belong to the \
                       cluster: put cluster.secret or certificates into tls_dir, and let \
                       edit_log_port require TLS (docs/operate/secure.md)";
        let source_name = "initial_members".to_owned();
        // The secret or the CA may come later than the other files.
        let transient = config.has_run_with(&["initial_members", "tls_dir", "tls"]);
        Err(ConfigError { source_name, message: message.to_owned(), transient })
    }

    /// Waits for calls of a cluster that has this frontend as its member, if other machines can
    /// reach it.
    async fn listen(&self) -> Result<(), StartError> {
        let config = &self.options.config;
        if config.bind_address.is_loopback() {
            return Ok(());
        }
        let lobby = Lobby::new(self.frontend, &config.members, 0);
        let (_serving, began) = (self.serve(&lobby)?, Instant::now());
        while began.elapsed() < LISTEN_TIME {
            sleep(LOOK_INTERVAL).await;
            let caller = match lobby.caller() {
                Some(cluster) => format!("cluster {cluster}"),
                // The CA was lost with the data, so the caller cannot say more.
                None if self.port.2.was_called_in_vain() => "a cluster".to_owned(),
                None => continue,
            };
            return Err(JoinError::Called { caller, address: self.frontend.address() }.into());
        }
        Ok(())
    }

    /// Serves the lobby until the result is dropped. The port stays bound.
    pub fn serve(&self, lobby: &Lobby) -> Result<DropGuard, StartError> {
        let (config, (listener, limits, tls)) = (&self.options.config, self.port);
        let second = listener.as_fd().try_clone_to_owned();
        let second = second.and_then(|second| TcpListener::from_std(second.into()));
        let (key, address, port) = ("edit_log_port", config.bind_address, config.edit_log_port);
        let second = second.map_err(|source| StartError::Port { key, address, port, source })?;
        let trusted = config.trusted.clone();
        let origin = move |address: IpAddr| match trusted.is_here(address) {
            true => Origin::Local,
            false => Origin::Stranger,
        };
        let tls = (Arc::clone(tls), Port::EditLog);
        let connections = accept(second, Arc::clone(limits), Arc::new(origin), tls);
        // A caller without a certificate wants to join, which it cannot do here.
        let is_insecure = config.is_insecure();
        let connections = connections.filter(move |accepted: &io::Result<Connection>| {
            ready(is_insecure || accepted.as_ref().is_ok_and(|one| one.certificate().is_some()))
        });
        let (server, stop) = (raft::server().add_routes(lobby.routes()), CancellationToken::new());
        let stopped = stop.clone().cancelled_owned();
        tokio::spawn(server.serve_with_incoming_shutdown(connections, stopped));
        Ok(stop.drop_guard())
    }
}

/// Says that a cluster was founded, why, and how to mend that if it was a mistake.
fn founding(config: &Config, identity: &Identity) -> String {
    let meta_dir = std::path::absolute(&config.meta_dir);
    let meta_dir = meta_dir.as_ref().unwrap_or(&config.meta_dir).display();
    let rest = if config.members.is_set() {
        "nor had the other initial_members. If you expected data, stop them all, and check their \
         meta_dir and its mount"
    } else {
        "and no --helper was given. If you meant to join or to restart, stop this frontend, move \
         that directory away, and start with --helper or with the right meta_dir"
    };
    format!("founded the NEW, empty cluster {}: {meta_dir} had no data, {rest}", identity.cluster)
}

fn set_aside(directory: &DataDirectory, tell: &dyn Fn(&str)) -> Result<(), StartError> {
    let place = directory.set_aside()?;
    let notice = format!(
        "this frontend was dropped, or its cluster was never completed, so it joins anew; its old \
         data is in {}, which may be deleted",
        place.display()
    );
    tracing::warn!("{notice}");
    tell(&notice);
    Ok(())
}

/// Returns the configuration of a start. Where the settings leave a choice between addresses or
/// names, the one with which the frontend is registered wins, as long as this machine has it. The
/// defaults of sizes fit the disk and the memory of this machine.
///
/// # Errors
/// As [`Config::from_settings`].
pub fn configure(settings: &Settings) -> Result<Config, ConfigError> {
    let budget = super::budget::measure(settings);
    let mut config = with_registered_address(&budget.fit(settings))?;
    config.budget = budget;
    Ok(config)
}

fn with_registered_address(settings: &Settings) -> Result<Config, ConfigError> {
    let guessed = Config::from_settings(settings);
    let meta_dir = Path::new(config::text(settings, "meta_dir"));
    let noted = Notes::Folder(meta_dir.to_owned()).get(Note::Host).ok().flatten();
    let host = noted.or_else(|| Some(registered_address(meta_dir)?.to_string()));
    let Some(host) = host else { return guessed };
    let is_stated = !matches!(config::text(settings, "frontend_address"), "" | "0.0.0.0");
    let is_same = |guessed: &Config| guessed.frontend_address.eq_ignore_ascii_case(&host);
    if is_stated || guessed.as_ref().is_ok_and(is_same) {
        return guessed;
    }
    let Some((key, value)) = keeping(settings, &host, guessed.as_ref().ok()) else {
        return guessed;
    };
    let mut kept = settings.clone();
    kept.insert(key.to_owned(), Setting { value, source_name: REGISTRY_SOURCE.to_owned() });
    // An initial member must have the name that the list gives it.
    let is_listed = |config: &Config| {
        let host = &config.frontend_address;
        config.members.initial.iter().any(|member| member.host.eq_ignore_ascii_case(host))
    };
    match Config::from_settings(&kept) {
        Ok(kept) if is_same(&kept) && !guessed.as_ref().is_ok_and(is_listed) => Ok(kept),
        _ => guessed,
    }
}

/// Returns the setting that chooses `host`, if the settings allow it and it is of this machine.
fn keeping(
    settings: &Settings,
    host: &str,
    guessed: Option<&Config>,
) -> Option<(&'static str, String)> {
    let by_name = config::text(settings, "host_type").eq_ignore_ascii_case("fqdn");
    let address = host.parse::<IpAddr>().ok();
    if by_name == address.is_some() {
        return None;
    }
    let bind = guessed.map(|config| config.bind_address).filter(|bind| !bind.is_unspecified());
    let mut found = (host, 0).to_socket_addrs().ok()?.filter(|own| UdpSocket::bind(own).is_ok());
    let Some(address) = address else {
        let works = found.any(|own| bind.is_none_or(|bind| bind == own.ip()));
        return works.then(|| ("frontend_address", host.to_owned()));
    };
    found.next()?;
    let networks = networks::list(config::text(settings, "priority_networks")).ok()?;
    if networks.is_empty() {
        let is_open = config::text(settings, "bind_address").parse::<IpAddr>();
        let is_open = is_open.is_ok_and(|bind| bind.is_unspecified()) && !address.is_loopback();
        return is_open.then(|| ("frontend_address", host.to_owned()));
    }
    // The order of the networks is the operator's choice, the address within one is not.
    let chosen: IpAddr = guessed?.frontend_address.parse().ok()?;
    let network = networks.iter().find(|network| network.contains(chosen))?;
    let bits = if address.is_ipv4() { 32 } else { 128 };
    network.contains(address).then(|| ("priority_networks", format!("{address}/{bits}")))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn the_registered_address_wins_over_a_guess_but_not_over_a_setting() {
        let folder = tempfile::tempdir().unwrap();
        let notes = Notes::Folder(folder.path().to_owned());
        notes.set(Note::Host, Some("127.0.0.7".to_owned())).unwrap();
        for (pair, expected) in [
            (("priority_networks", "127.0.0.0/8"), "127.0.0.7"),
            (("priority_networks", "127.0.0.2/32"), "127.0.0.2"),
            (("frontend_address", "127.0.0.3"), "127.0.0.3"),
        ] {
            let settings = quorate_base::testing::settings(&[
                ("meta_dir", folder.path().to_str().unwrap()),
                pair,
            ]);
            assert_eq!(configure(&settings).unwrap().frontend_address, expected, "{pair:?}");
        }
    }
}

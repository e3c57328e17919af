//! Reports the state of a frontend to systemd, for units with `Type=notify` and `WatchdogSec`.
//!
//! systemd names a datagram socket in the environment. A message consists of lines `NAME=value`:
//! see sd_notify(3). The crate `sd-notify` reaches no abstract socket, and sends without a time
//! limit, which could block a thread of Raft.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;
use std::{env, io};

use super::table;

/// Time limit for a message. systemd reads at once, unless it hangs itself.
const SEND_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two looks at the readiness of the frontend.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// The connection to systemd. `None` if it waits for no messages.
pub struct Systemd(Option<UnixDatagram>);

impl Systemd {
    /// Connects to the socket that the environment names, if any. If systemd watches this process,
    /// also starts a task that sends a sign of life at half of the time limit.
    ///
    /// The task runs on the threads of Raft. So systemd restarts the frontend if these hang. A slow
    /// disk or a cluster without a leader has no influence.
    pub fn connect() -> Self {
        let variable = |name: &str| env::var(name).ok();
        let Some(name) = variable("NOTIFY_SOCKET") else { return Self(None) };
        let connected = connect(&name).and_then(|socket| {
            if let Some(interval) = watchdog_interval(variable, std::process::id()) {
                let own = connect(&name)?;
                own.set_nonblocking(true)?;
                tokio::spawn(watch(own, interval));
            }
            Ok(socket)
        });
        if let Err(error) = &connected {
            // The variable can be left over, for example in a container.
            table::print_error(&format!("quorate: no messages to systemd at {name}: {error}"));
        }
        Self(connected.ok())
    }

    /// Sets the text that `systemctl status` shows.
    pub fn status(&self, text: &str) {
        self.send(&format!("STATUS={}", text.replace('\n', " ")));
    }

    /// Ends the start: `systemctl start` returns.
    pub fn ready(&self, text: &str) {
        self.send(&format!("READY=1\nSTATUS={}", text.replace('\n', " ")));
    }

    /// Keeps the text of `systemctl status` equal to the readiness of the frontend `who`. Never
    /// returns.
    pub async fn follow(&self, who: &str, not_ready: impl Fn() -> Option<String>) {
        if self.0.is_none() {
            return std::future::pending().await;
        }
        let mut shown = None;
        loop {
            tokio::time::sleep(LOOK_INTERVAL).await;
            let reason = not_ready();
            if reason != shown {
                self.status(&match &reason {
                    Some(reason) => format!("{who} is not ready: {reason}"),
                    None => format!("{who} serves clients"),
                });
                shown = reason;
            }
        }
    }

    /// Reports that the frontend begins to stop.
    pub fn stopping(&self) {
        self.send("STOPPING=1\nSTATUS=stopping");
    }

    fn send(&self, message: &str) {
        if let Some(socket) = &self.0
            && let Err(error) = socket.send(message.as_bytes())
        {
            tracing::warn!(%error, "cannot send a message to systemd");
        }
    }
}

/// Connects to a socket. A name that begins with `@` is that of an abstract socket.
fn connect(name: &str) -> io::Result<UnixDatagram> {
    let address = match name.strip_prefix('@') {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(name)?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.connect_addr(&address)?;
    socket.set_write_timeout(Some(SEND_TIMEOUT))?;
    Ok(socket)
}

/// Returns half of the time after which systemd restarts a process without a sign of life, or
/// `None` if it does not watch this process.
fn watchdog_interval(variable: impl Fn(&str) -> Option<String>, process: u32) -> Option<Duration> {
    let is_other = |watched: String| watched != process.to_string();
    if variable("WATCHDOG_PID").is_some_and(is_other) {
        return None;
    }
    let limit_us: u64 = variable("WATCHDOG_USEC")?.parse().ok()?;
    Some(Duration::from_micros(limit_us / 2)).filter(|interval| !interval.is_zero())
}

async fn watch(socket: UnixDatagram, interval: Duration) {
    let mut ticks = tokio::time::interval(interval);
    loop {
        ticks.tick().await;
        // After a message that did not arrive, the next one is in time.
        let _ = socket.send(b"WATCHDOG=1");
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn only_the_watched_process_sends_signs_of_life() {
        let interval = |time: Option<&str>, process: Option<&str>| {
            let variable = |name: &str| match name {
                "WATCHDOG_USEC" => time.map(str::to_owned),
                "WATCHDOG_PID" => process.map(str::to_owned),
                _ => None,
            };
            watchdog_interval(variable, 7)
        };
        assert_eq!(interval(None, None), None);
        assert_eq!(interval(Some("0"), None), None);
        assert_eq!(interval(Some("x"), None), None);
        assert_eq!(interval(Some("60000000"), Some("8")), None);
        let expected = Some(Duration::from_secs(30));
        assert_eq!(interval(Some("60000000"), Some("7")), expected);
        assert_eq!(interval(Some("60000000"), None), expected);
    }

    #[test]
    fn messages_arrive_at_the_socket_as_single_datagrams_without_line_breaks_in_texts() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let manager = UnixDatagram::bind(&path).unwrap();
        let systemd = Systemd(Some(connect(path.to_str().unwrap()).unwrap()));
        systemd.status("waits\nREADY=1");
        systemd.ready("frontend 1 serves clients");
        let mut buffer = [0; 256];
        let mut next = || {
            let length = manager.recv(&mut buffer).unwrap();
            String::from_utf8(buffer[..length].to_vec()).unwrap()
        };
        assert_eq!(next(), "STATUS=waits READY=1");
        assert_eq!(next(), "READY=1\nSTATUS=frontend 1 serves clients");
        // systemd may be gone, for example in a container. The frontend keeps running.
        drop(manager);
        systemd.stopping();
    }
}

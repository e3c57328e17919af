//! The service `tally`, which the earlier release builds, and which is never built again: its
//! commands, the check that each has run once, and live queries on it.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use serde_json::{Map, Value, json};

use super::COMPILE_LIMIT;
use super::logins::Logins;
use crate::application::Application;
use crate::prove::report::{Finding, Row};
use crate::watch::{Watch, query};
use crate::{Cluster, Ended, Frontend, author, eventually_within};

const MODULE: &str = "tally";
/// The name of the folder in which the service is built.
const AUTHOR_FOLDER: &str = "upgrade";
/// The time after the last write in which a subscriber must have got the final results.
const CURRENT_LIMIT: Duration = Duration::from_secs(30);

/// Builds and publishes the service as an author did with the program `old`, whose `module new`
/// writes the SDK of its release into the crate.
pub fn publish(old: &Path, frontend: &Frontend) -> Result<()> {
    eprintln!("building the service {MODULE} with the SDK of the old program");
    let folder = author::folder(AUTHOR_FOLDER);
    Ended::of(Command::new(old).args(["module", "new", MODULE]).current_dir(&folder))
        .expect(0, &[]);
    let project = folder.join(MODULE);
    fs::write(project.join("src/lib.rs"), include_str!("tally.rs"))?;

    // Without an adapter, the old program builds in the same way whether or not this machine has
    // `cargo component`.
    let manifest = project.join("Cargo.toml");
    fs::write(&manifest, fs::read_to_string(&manifest)?.replace("\nadapter = ", "\n# adapter = "))?;

    let mut shell = xtask::author_shell(&project)?;
    shell.args(["-c", "\"$0\" module --endpoints \"$1\" publish"]).arg(old).arg(frontend.rpc());
    Ended::of(shell.env("CARGO_TARGET_DIR", author::target(AUTHOR_FOLDER))).expect(0, &[]);
    Ok(())
}

/// The client of the service at one frontend.
pub struct Tally(Application);

impl Tally {
    pub fn at(frontend: &Frontend) -> Self {
        Self(Application::new(frontend, MODULE))
    }

    fn logged_in(&self, authorization: Option<&str>) -> Application {
        authorization.map_or_else(|| self.0.clone(), |value| self.0.with("Authorization", value))
    }

    /// Sends the command of a client's round, always with the same idempotency key. Fails unless
    /// the answer is that of the command's first run.
    pub fn note(&self, logins: &Logins, client: usize, round: usize) -> Result<()> {
        let sender = self.logged_in(logins.of_round(client, round));
        let keyed = sender.with("Idempotency-Key", &format!("{client}-{round}"));
        let answer = keyed.try_call("note", &json!({ "client": client, "round": round }));
        let answer = answer.context("no answer")?;
        ensure!(answer.status == 200 && answer.body == 1, "{} {}", answer.status, answer.body);
        Ok(())
    }

    /// Returns a row that checks that each acknowledged command has run exactly once.
    /// `acknowledged` has the rounds of each client.
    ///
    /// All commands are sent again first, so a key that the cluster has lost shows as a duplicate.
    pub fn account(&self, what: &str, logins: &Logins, acknowledged: &[Vec<usize>]) -> Row {
        let (mut lost, mut duplicate, mut failed) = (0, 0, 0);
        for (client, rounds) in acknowledged.iter().enumerate() {
            // A repetition would also bring a lost command back, so losses are counted before.
            let present = BTreeSet::from_iter(self.rounds(logins, client));
            lost += rounds.iter().filter(|round| !present.contains(*round)).count();

            failed +=
                rounds.iter().filter(|round| self.note(logins, client, **round).is_err()).count();
            let runs = self.rounds(logins, client);
            duplicate += runs.len() - BTreeSet::from_iter(&runs).len();
        }

        let all: usize = acknowledged.iter().map(Vec::len).sum();
        let measured =
            format!("{lost} LOST, {duplicate} DUP of {all}; {failed} repetitions failed");
        let violations = lost + duplicate + failed + usize::from(all == 0);
        Row::new(what, measured, Finding::Violations(violations))
    }

    fn rounds(&self, logins: &Logins, client: usize) -> Vec<usize> {
        let reader = self.logged_in(logins.current());
        // A frontend that has just started may still compile the service.
        eventually_within(COMPILE_LIMIT, "the service lists the rounds of a client", || {
            let answer = reader.try_call("rounds", &json!({ "client": client }))?;
            serde_json::from_value(answer.body).ok()
        })
    }
}

/// A stream at each frontend, which watches the rounds of all clients.
pub struct Subscribers(Vec<Watch>);

impl Subscribers {
    pub fn open(cluster: &Cluster) -> Result<Self> {
        let clients = 0..cluster.frontends.len();
        let named =
            |client: usize| (client.to_string(), query("rounds", json!({"client": client})));
        let queries = Value::Object(clients.map(named).collect());

        let open = |frontend: &Frontend| {
            let opened = Watch::open(&Tally::at(frontend).0, &queries);
            opened.map_err(|refusal| anyhow!("a live query was refused: {refusal:?}"))
        };
        cluster.frontends.iter().map(open).collect::<Result<_>>().map(Self)
    }

    /// Returns a row that checks that each stream gets exactly the acknowledged rounds, without a
    /// further request. The clients must rest.
    pub fn check_current(mut self, what: &str, acknowledged: &[Vec<usize>]) -> Row {
        let named = |(client, rounds): (usize, &Vec<usize>)| {
            (client.to_string(), json!({"result": rounds}))
        };
        let expected: Map<_, _> = acknowledged.iter().enumerate().map(named).collect();

        // A heartbeat ends the wait for an event that never comes.
        let deadline = Instant::now() + CURRENT_LIMIT;
        for watch in &mut self.0 {
            while watch.results != expected {
                watch.next_results();
                if Instant::now() > deadline {
                    break;
                }
            }
        }

        let stale = self.0.iter().filter(|watch| watch.results != expected).count();
        Row::new(what, format!("{stale} STALE of {}", self.0.len()), Finding::Violations(stale))
    }
}

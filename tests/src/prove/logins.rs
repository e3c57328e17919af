//! Measures writes while many clients log in at every frontend.
//!
//! The most expensive login is the first one of a user at a frontend with `caching_sha2_password`:
//! the frontend computes thousands of hashes. So each login with this method is by another user.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;
use tokio::time::interval;

use super::answers::ms;
use super::load::Load;
use super::report::Row;
use super::{Profile, settle};
use crate::mysql::{Connection, Login};
use crate::{Ca, Cluster, modules};

/// The positions of all frontends.
const ALL: [usize; 3] = [0, 1, 2];
/// Number of clients per frontend that write.
const CLIENTS: usize = 2;
/// Acknowledged writes per client before each measurement.
const WRITES_BEFORE: usize = 10;
/// Duration of a measurement.
const PHASE: Duration = Duration::from_secs(10);
/// Number of logins at each frontend during a measurement.
const LOGINS: u32 = 2100;
/// The password of all users.
const PASSWORD: &str = "secret";
/// Number of statements in one call of the `mariadb` client.
const STATEMENTS: usize = 500;

/// The effects of a measured time on writes.
struct Phase {
    /// Longest time without an acknowledged write.
    gap: Duration,
    elections: f64,
}

/// The logins of a measured time.
struct Logins {
    /// Number of logins per second at each frontend.
    rate: f64,
    p99: Duration,
}

/// Measures writes with logins of both methods and without logins, in turn.
///
/// # Errors
/// If a login fails, or the measurement.
///
/// # Panics
/// If the cluster does not form or stops serving.
pub fn run(dir: &Path) -> Result<Vec<Row>> {
    let ca = Ca::new(dir);
    let cluster = Cluster::start_prepared(dir, ALL.len(), Some(modules::KV), |_, frontend| {
        settle(frontend, Profile::Fast);
        // The clients that write use no TLS.
        ca.secure(frontend, "prefer");
    });
    create_users(&cluster);
    let tls = Arc::new(ca.for_clients());
    let login = |user: String, tls| Login { user, password: PASSWORD.to_owned(), tls };
    let first = |number: u32| login(format!("user{number}"), Some(Arc::clone(&tls)));
    let native = |_: u32| login("native".to_owned(), None);
    let methods: [(&str, &dyn Fn(u32) -> Login); 2] =
        [("caching_sha2_password, new users, TLS", &first), ("mysql_native_password", &native)];

    let (runtime, load) = (Runtime::new()?, Load::start(&cluster, &ALL, CLIENTS)?);
    let mut rows = Vec::new();
    for (method, login) in methods {
        let (quiet, ()) = measure(&cluster, &load, || {
            std::thread::park_timeout(PHASE);
            Ok(())
        })?;
        let (busy, logins) =
            measure(&cluster, &load, || runtime.block_on(log_in(&cluster, login)))?;
        rows.extend(report(method, &logins, &busy, &quiet));
    }
    rows.push(Row::account("writes", &load.judge()?));
    Ok(rows)
}

/// Creates the users, and waits until all frontends know them.
fn create_users(cluster: &Cluster) {
    let root = cluster.frontends[0].mariadb();
    let create = |name: &str, method: &str| {
        format!("CREATE USER {name} IDENTIFIED WITH {method} BY '{PASSWORD}'")
    };
    root.ok(&create("'native'", "mysql_native_password"));
    let first = |number| create(&format!("user{number}"), "caching_sha2_password");
    let statements: Vec<_> = (0..LOGINS).map(first).collect();
    for some in statements.chunks(STATEMENTS) {
        root.ok(&some.join("; "));
    }
    cluster.assert_agreement(0);
}

/// Measures writes while `act` runs. Returns also the result of `act`.
fn measure<T>(
    cluster: &Cluster,
    load: &Load,
    act: impl FnOnce() -> Result<T>,
) -> Result<(Phase, T)> {
    // Each election begins a term.
    let term = || cluster.frontends[0].metric("quorate_term").context("there is no term");
    let from = load.wait(&ALL, Instant::now(), WRITES_BEFORE);
    let before = term()?;
    let result = act()?;
    let gap = load.seen(&ALL, from, Instant::now()).gap;
    Ok((Phase { gap, elections: term()? - before }, result))
}

/// Logs in at all frontends at a steady rate, however long the logins take.
async fn log_in(cluster: &Cluster, login: &dyn Fn(u32) -> Login) -> Result<Logins> {
    let began = Instant::now();
    let mut pace = interval(PHASE / LOGINS);
    let mut running = JoinSet::new();
    for number in 0..LOGINS {
        pace.tick().await;
        for frontend in &cluster.frontends {
            let (port, login) = (frontend.query_port(), login(number));
            running.spawn(async move {
                let began = Instant::now();
                Connection::open(port, &login).await.map(|_| began.elapsed())
            });
        }
    }
    let mut times = running.join_all().await.into_iter().collect::<Result<Vec<_>>>()?;
    let rate = f64::from(LOGINS) / began.elapsed().as_secs_f64();
    times.sort_unstable();
    Ok(Logins { rate, p99: times[times.len() * 99 / 100] })
}

fn report(method: &str, logins: &Logins, busy: &Phase, quiet: &Phase) -> [Row; 3] {
    [
        Row::figure(
            format!("{method}: logins per second and frontend"),
            format!("{:.0}, p99 {:.1} ms", logins.rate, ms(logins.p99)),
        ),
        Row::figure(
            "longest time without an acknowledged write",
            format!("{:.1} ms, without logins {:.1} ms", ms(busy.gap), ms(quiet.gap)),
        ),
        Row::figure("elections", format!("{}, without logins {}", busy.elections, quiet.elections)),
    ]
}

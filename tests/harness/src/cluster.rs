//! A cluster of several frontend processes.

use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::{Frontend, Output, eventually};

/// A cluster in a temporary or a given folder.
pub struct Cluster {
    /// The frontends. The first one founded the cluster.
    pub frontends: Vec<Frontend>,
    dir: PathBuf,
    /// Removed after the frontends have ended.
    temporary: Option<TempDir>,
}

impl Cluster {
    /// Starts `size` followers and waits until all of them have joined and serve.
    ///
    /// # Panics
    /// If the cluster does not form.
    pub fn start(size: usize) -> Self {
        Self::start_with(size, None)
    }

    /// Works like [`start`](Self::start), with `module` as the first module instead of the catalog.
    ///
    /// # Panics
    /// If the cluster does not form.
    pub fn start_with(size: usize, module: Option<&str>) -> Self {
        let dir = TempDir::new().expect("a test may create folders");
        let mut cluster = Self::start_in(dir.path(), size, module);
        cluster.temporary = Some(dir);
        cluster
    }

    /// Works like [`start_with`](Self::start_with), in a folder that is not removed.
    ///
    /// # Panics
    /// If the cluster does not form.
    pub fn start_in(dir: &Path, size: usize, module: Option<&str>) -> Self {
        Self::start_prepared(dir, size, module, |_, _| {})
    }

    /// Works like [`start_in`](Self::start_in), but calls `prepare` for each frontend before that
    /// frontend starts. The arguments are the frontend's position in the cluster and the frontend.
    ///
    /// # Panics
    /// If the cluster does not form.
    pub fn start_prepared(
        dir: &Path,
        size: usize,
        module: Option<&str>,
        prepare: impl Fn(usize, &mut Frontend),
    ) -> Self {
        let mut first = Frontend::new(&dir.join("fe1"), None, module);
        prepare(0, &mut first);
        first.start_and_wait();
        let mut cluster = Self::grow(dir, first);
        for at in 1..size {
            cluster.add_prepared("FOLLOWER", 0, |frontend| prepare(at, frontend));
        }
        cluster.wait_whole();
        cluster
    }

    /// Creates a cluster that consists of one running frontend. Call [`add`](Self::add) to add
    /// others. The folder is not removed.
    pub fn grow(dir: &Path, first: Frontend) -> Self {
        Self { frontends: vec![first], dir: dir.to_owned(), temporary: None }
    }

    /// Registers and starts another follower, without waiting for it.
    ///
    /// # Panics
    /// If the frontend cannot be registered.
    pub fn add(&mut self) {
        self.add_prepared("FOLLOWER", 0, |_| {});
    }

    /// Registers and starts an observer, without waiting for it.
    ///
    /// # Panics
    /// If the frontend cannot be registered.
    pub fn add_observer(&mut self) {
        self.add_prepared("OBSERVER", 0, |_| {});
    }

    /// Registers a frontend of this kind (FOLLOWER or OBSERVER) through the one at position
    /// `helper`, and starts it. Calls `prepare` before the registration. Returns the position of
    /// the new frontend, which is the last one.
    ///
    /// # Panics
    /// If the frontend cannot be registered.
    pub fn add_prepared(
        &mut self,
        kind: &str,
        helper: usize,
        prepare: impl FnOnce(&mut Frontend),
    ) -> usize {
        let at = self.frontends.len();
        // After a frontend was removed from the list, the folder with the next number may be in
        // use.
        let mut folders = (at + 1..).map(|number| self.dir.join(format!("fe{number}")));
        let folder = folders.find(|folder| !folder.join("fe.log").exists());
        let helper = &self.frontends[helper];
        let folder = folder.expect("some number is not in use");
        let mut next = Frontend::new(&folder, Some(helper.address()), None);
        prepare(&mut next);
        let added = helper.mariadb();
        let added = added.ok(&format!("ALTER SYSTEM ADD {kind} \"{}\"", next.address()));
        // Once `root` has a password, the answer has the token with which the frontend joins.
        if !added.text.is_empty() {
            next.set_environment("QUORATE_JOIN_TOKEN", added.column("JoinToken")[0]);
        }
        next.start();
        self.frontends.push(next);
        at
    }

    /// Waits until every frontend is alive, has joined and serves.
    ///
    /// # Panics
    /// If that takes too long.
    pub fn wait_whole(&mut self) {
        let size = self.frontends.len();
        eventually("all frontends have joined", || {
            let shown = self.frontends[0].mariadb().run("SHOW FRONTENDS").ok()?;
            let all =
                |name| shown.column(name).iter().filter(|cell| **cell == "true").count() == size;
            (all("Alive") && all("Join")).then_some(())
        });
        self.frontends.iter_mut().for_each(Frontend::wait_ready);
    }

    /// Gives `root` a password, with which the harness logs in from now on. Waits until every
    /// frontend asks clients for their password.
    ///
    /// # Panics
    /// If `root` has a password already, or a frontend does not learn of the new one.
    pub fn close(&mut self, password: &str) {
        self.frontends[0].mariadb().ok(&format!("SET PASSWORD = PASSWORD('{password}')"));
        for frontend in &mut self.frontends {
            let stranger = frontend.mariadb();
            eventually("the frontend asks for a password", || {
                stranger.run("SELECT 1").err().filter(|error| error.contains("ERROR 1045"))
            });
            frontend.log_in("root", password);
        }
    }

    /// Returns the process ids of the frontends that run.
    pub fn processes(&self) -> Vec<u32> {
        self.frontends.iter().filter_map(Frontend::process).collect()
    }

    /// Returns the position of the leader that the frontend at position `asked` shows.
    ///
    /// # Panics
    /// If no leader is known for too long.
    pub fn leader(&self, asked: usize) -> usize {
        eventually("a leader is known", || {
            let shown = self.frontends[asked].mariadb().run("SHOW FRONTENDS").ok()?;
            let is_leader = |frontend: &Frontend| {
                let of = |column| shown.of_frontend(frontend, column);
                (of("Role"), of("Alive")) == (Some("LEADER"), Some("true"))
            };
            self.frontends.iter().position(is_leader)
        })
    }

    /// Returns the positions of the leader and of the two followers. The cluster must have three
    /// frontends.
    ///
    /// # Panics
    /// If no leader is known for too long.
    pub fn leader_and_followers(&self) -> [usize; 3] {
        let leader = self.leader(0);
        [leader, (leader + 1) % 3, (leader + 2) % 3]
    }

    /// Returns the position of a frontend that is not the leader.
    pub fn follower(&self) -> usize {
        (self.leader(0) + 1) % self.frontends.len()
    }

    /// Waits until all frontends have the same applied LSN, and checks that they have the same
    /// state digest. Returns the output of `SHOW FRONTENDS` that shows this. The frontend at
    /// position `asked` runs the statement.
    ///
    /// # Panics
    /// If the LSNs stay different, or the digests differ.
    pub fn assert_agreement(&self, asked: usize) -> Output {
        eventually("all frontends have applied the same LSN", || {
            let shown = self.frontends[asked].mariadb().run("SHOW FRONTENDS").ok()?;
            let same = |name| {
                let cells = shown.column(name);
                cells.iter().all(|cell| *cell == cells[0] && *cell != "NULL")
            };
            if !same("AppliedLsn") {
                return None;
            }
            assert!(same("StateDigest"), "digests differ at one LSN:\n{}", shown.text);
            Some(shown)
        })
    }
}

//! Writes of a client while a test does something else.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use crate::{Mariadb, eventually};

/// The writes of a client that still runs.
pub struct Writes {
    acknowledged: AtomicUsize,
    must_stop: AtomicBool,
}

impl Writes {
    /// Returns the number of acknowledged writes.
    pub fn count(&self) -> usize {
        self.acknowledged.load(Ordering::Relaxed)
    }

    /// Waits until `count` more writes are acknowledged.
    ///
    /// # Panics
    /// If that takes too long.
    pub fn wait(&self, count: usize) {
        let goal = self.count() + count;
        eventually(&format!("{count} more writes are acknowledged"), || {
            (self.count() >= goal).then_some(())
        });
    }
}

/// Stops the writing thread, also if the test panics.
struct Stop<'a>(&'a Writes);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.must_stop.store(true, Ordering::Relaxed);
    }
}

/// Runs a statement again and again while `act` runs. Each time, `{}` in the statement is replaced
/// by the next number, from 0 on. Returns for each statement its number, or the error if it failed.
///
/// # Panics
/// If `act` panics.
pub fn write_during(
    client: &Mariadb,
    statement: &str,
    act: impl FnOnce(&Writes),
) -> Vec<Result<usize, String>> {
    let writes = Writes { acknowledged: AtomicUsize::new(0), must_stop: AtomicBool::new(false) };
    thread::scope(|scope| {
        let writing = scope.spawn(|| {
            let mut results = Vec::new();
            while !writes.must_stop.load(Ordering::Relaxed) {
                let number = results.len();
                let result = client.run(&statement.replace("{}", &number.to_string()));
                writes.acknowledged.fetch_add(usize::from(result.is_ok()), Ordering::Relaxed);
                results.push(result.map(|_| number));
            }
            results
        });
        let stop = Stop(&writes);
        act(&writes);
        drop(stop);
        writing.join().expect("the writing thread does not panic")
    })
}

/// Works like [`write_during`] with `CREATE DATABASE w{}`. Returns the names of the databases whose
/// creation was acknowledged.
///
/// # Panics
/// If `act` panics.
pub fn create_databases_during(client: &Mariadb, act: impl FnOnce(&Writes)) -> Vec<String> {
    let statement = "SET query_timeout = 5; CREATE DATABASE w{}";
    let results = write_during(client, statement, act).into_iter().flatten();
    results.map(|number| format!("w{number}")).collect()
}

/// Checks that a frontend has all these databases, whose names begin with `w`.
///
/// # Panics
/// If a database is missing.
#[track_caller]
pub fn assert_present(client: &Mariadb, names: &[String]) {
    let present = client.databases("w%");
    let missing: Vec<_> = names.iter().filter(|name| !present.contains(name)).collect();
    assert!(missing.is_empty(), "databases were acknowledged and are missing: {missing:?}");
}

//! The changelog's steps from an open cluster to a closed one.

use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::process::Signal;

use crate::{Cluster, Ended, Frontend, Mariadb, eventually, run_program};

/// Returns a client that verifies the frontend with a CA.
pub fn with_ca(client: Mariadb, ca_file: &Path) -> Mariadb {
    client.with(&[format!("--ssl-ca={}", ca_file.display()), "--ssl-verify-server-cert".to_owned()])
}

/// Starts a stopped frontend of an open cluster, whose settings lack `insecure`.
///
/// # Panics
/// Unless the frontend refuses to start, names the setting, and changes no file of its data.
#[track_caller]
pub fn assert_start_refused(frontend: &mut Frontend) {
    let before = listing(&frontend.meta_dir());
    frontend.start();
    frontend.expect_end(2, &["root has no password", "no certificate", "insecure = true"]);
    assert_eq!(listing(&frontend.meta_dir()), before);
}

/// Returns the names, sizes and times of all files in a data directory.
fn listing(meta_dir: &Path) -> String {
    let mut find = Command::new("find");
    Ended::of(find.arg(meta_dir).args(["-printf", "%p %s %T@\\n"])).expect(0, &[])
}

/// Makes a CA in `dir`, and copies it to the running frontends, one after the other. Returns the
/// file that clients need.
///
/// # Panics
/// If a frontend does not offer TLS afterwards.
pub fn distribute_ca(cluster: &Cluster, dir: &Path) -> PathBuf {
    let secrets = dir.join("secrets");
    run_program(["cert", "create-ca", "--dir", &secrets.to_string_lossy()]).expect(0, &[]);
    let ca_file = secrets.join("ca.crt");

    for frontend in &cluster.frontends {
        let mut copy = Command::new("cp");
        Ended::of(copy.arg("-r").arg(&secrets).arg(frontend.meta_dir())).expect(0, &[]);
        // The frontend would look by itself within 30 seconds.
        frontend.signal(Signal::HUP);
        eventually("it offers TLS", || with_ca(frontend.mariadb(), &ca_file).run("SELECT 1").ok());
    }
    ca_file
}

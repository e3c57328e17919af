//! Changed files in `tls_dir` meet the checks of the other frontends before they are used.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate::security::issue::secret;
use quorate_tests::{Ca, Cluster, Ended, Frontend, binary, eventually};
use rcgen::{CertificateParams, ExtendedKeyUsagePurpose, Issuer, KeyPair};
use rustix::process::Signal;

use crate::causes::wait_problem;

const HOST: &str = "127.0.0.1";

/// Replaces the certificate in `tls_dir` by one of a company's template for servers.
fn renew_for_servers_only(ca: &Ca, tls_dir: &Path) {
    let read = |file: &Path| fs::read_to_string(file).expect("the CA has its files");
    let file = ca.file();
    let key = KeyPair::from_pem(&read(&Path::new(&file).with_extension("key"))).expect("a key");
    let issuer = Issuer::from_ca_cert_pem(&read(Path::new(&file)), key).expect("a CA");
    let mut parameters = CertificateParams::new([HOST.to_owned()]).expect("a host");
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let key = KeyPair::generate().expect("a key");
    let certificate = parameters.signed_by(&key, &issuer).expect("a certificate");
    fs::write(tls_dir.join("node.crt"), certificate.pem()).expect("a test may write files");
    fs::write(tls_dir.join("node.key"), key.serialize_pem()).expect("a test may write files");
}

/// Lets a frontend read its files, and waits for the value of the metric.
fn reload(frontend: &Frontend, has_failed: f64) {
    frontend.signal(Signal::HUP);
    eventually("the metric tells the result of the reload", || {
        (frontend.metric("quorate_tls_reload_failed") == Some(has_failed)).then_some(())
    });
}

fn doctor(frontend: &Frontend) -> Ended {
    Ended::of(Command::new(binary()).arg("doctor").args(frontend.setting_arguments()))
}

#[test]
fn certificates_for_servers_only_are_refused_and_the_next_crash_is_survived() {
    let dir = crate::folder();
    let ca = Ca::new(dir.path());
    let tls_dir = ca.node(HOST);
    let mut cluster = Cluster::start_prepared(dir.path(), 3, None, |_, frontend| {
        frontend.configure("tls_dir", tls_dir.display());
        frontend.client_arguments = ca.for_mariadb();
    });
    renew_for_servers_only(&ca, &tls_dir);
    cluster.frontends.iter().for_each(|frontend| reload(frontend, 1.0));

    let [leader, follower, _] = cluster.leader_and_followers();
    cluster.frontends[leader].kill();
    let client = cluster.frontends[follower].mariadb();
    eventually("the others elect a leader", || client.run("CREATE DATABASE IF NOT EXISTS a").ok());

    let found = doctor(&cluster.frontends[follower]).expect(1, &["clientAuth"]);
    assert!(!found.contains("is usable"), "{found}");
    cluster.frontends[follower].kill();
    cluster.frontends[follower].start();
    cluster.frontends[follower].expect_end(2, &["node.crt", "clientAuth"]);
}

#[test]
fn a_frontend_that_is_alone_starts_with_a_certificate_for_servers_only() {
    let dir = crate::folder();
    let ca = Ca::new(dir.path());
    let mut frontend = Frontend::new(&dir.path().join("fe1"), None, None);
    ca.secure(&mut frontend, "require");
    renew_for_servers_only(&ca, &ca.node(HOST));
    frontend.start_and_wait();
    assert!(frontend.log().contains("other frontends would refuse"), "{}", frontend.log());
}

#[test]
fn a_secret_that_the_others_lack_is_used_only_when_they_have_it_too() {
    let dir = crate::folder();
    let tls_dir = |at: usize| dir.path().join(format!("tls{at}"));
    let give = |at: usize, secret: &str| {
        fs::create_dir_all(tls_dir(at)).expect("a test may create folders");
        fs::write(tls_dir(at).join("cluster.secret"), secret).expect("a test may write files");
    };
    let (old, new) = (secret(), secret());
    let mut cluster = Cluster::start_prepared(dir.path(), 2, None, |at, frontend| {
        give(at, &old);
        frontend.configure("tls_dir", tls_dir(at).display());
    });
    give(1, &new);
    reload(&cluster.frontends[1], 1.0);
    let objection =
        format!("do not fit those of the frontend at {}", cluster.frontends[0].address());
    eventually("doctor knows the other frontend", || {
        doctor(&cluster.frontends[1]).out.contains(&objection).then_some(())
    });
    wait_problem(&cluster.frontends[0], &cluster.frontends[1], "cannot_restart", &objection);

    give(0, &new);
    cluster.frontends[0].signal(Signal::HUP);
    eventually("both use the new secret", || {
        let uses = |frontend: &Frontend| frontend.log().contains("uses the changed files");
        cluster.frontends.iter().all(uses).then_some(())
    });
    assert_eq!(cluster.frontends[1].metric("quorate_tls_reload_failed"), Some(0.0));
    eventually("no frontend has a problem", || {
        let shown = cluster.frontends[0].mariadb().run("SHOW FRONTENDS").ok()?;
        (!shown.text.contains("cannot_restart")).then_some(())
    });
    cluster.frontends[1].kill();
    cluster.frontends[1].start_and_wait();
    let client = cluster.frontends[1].mariadb();
    eventually("they connect again", || client.run("CREATE DATABASE IF NOT EXISTS a").ok());
}

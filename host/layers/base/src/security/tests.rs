//! Tests of certificates and secrets.

#![allow(clippy::unwrap_used)]

mod changes;
mod generated;

use std::fs;

use rustls::HandshakeKind;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::issue::secret;
use super::*;
use crate::testing::tls::{Certificates, HOST, server_name, tls, without_tls};

type Accepted = io::Result<(Stream, Option<Arc<PeerCertificate>>)>;

/// Lets one frontend call another one at an address of this machine.
async fn call_at(host: &str, caller: &Tls, callee: &Tls) -> (io::Result<Stream>, Accepted) {
    let listener = TcpListener::bind((host, 0)).await.unwrap();
    let to = Address { host: host.to_owned(), port: listener.local_addr().unwrap().port() };
    let attempts = caller.current.load_full().map_or(1, |own| own.callers.len());
    let answering = async {
        let mut accepted = Err(io::Error::other("nobody has called"));
        for _ in 0..attempts {
            let (stream, _) = listener.accept().await?;
            accepted = callee.accept(Port::EditLog, stream).await;
            if accepted.is_ok() {
                break;
            }
        }
        accepted
    };
    tokio::join!(caller.connect(&to), answering)
}

async fn call(caller: &Tls, callee: &Tls) -> (io::Result<Stream>, Accepted) {
    call_at(HOST, caller, callee).await
}

async fn assert_refused(caller: &Tls, callee: &Tls) {
    let (called, accepted) = call(caller, callee).await;
    assert_eq!(called.err().unwrap().kind(), io::ErrorKind::InvalidData);
    assert!(accepted.is_err());
}

#[test]
fn files_that_do_not_fit_are_refused_at_the_start() {
    let made = Certificates::new();
    let other = Certificates::new();
    let key = fs::read_to_string(other.dir.path().join("node.key")).unwrap();
    made.write("node.key", &key);
    assert!(made.refusal("").contains("node.crt cannot be used"), "the key of another one");
    made.write("node.key", "none");
    let refusal = made.refusal("");
    assert!(refusal.contains("node.key") && refusal.contains("no private key"), "{refusal}");
    fs::remove_file(made.dir.path().join("node.key")).unwrap();
    assert!(made.refusal("").contains("node.key is missing"));

    let elsewhere = other.ca.issue_for_frontend(&["fe1.example".to_owned()], 1).unwrap();
    other.write("node.crt", &elsewhere.certificate);
    other.write("node.key", &elsewhere.key);
    let dir = other.dir.path().to_str().unwrap();
    let named = |host| tls(&[("tls_dir", dir), ("bind_address", HOST), ("frontend_address", host)]);
    assert!(named("fe1.example").is_ok());
    let refusal = named("fe2.example").err().unwrap().to_string();
    assert!(refusal.contains("quorate cert create-node fe2.example"), "{refusal}");
}

#[test]
fn a_port_that_requires_tls_needs_its_files() {
    let refusal = tls(&[("tls", "require")]).err().unwrap().to_string();
    assert!(refusal.contains("edit_log_port requires TLS"), "{refusal}");
    let made = Certificates::of_secret(&secret());
    assert!(made.refusal("require").contains("rpc_port requires TLS"));
    let tls = made.tls("");
    assert_eq!(tls.mode(Port::EditLog), TlsMode::Require);
    assert_eq!(tls.mode(Port::Query), TlsMode::Off, "there is no certificate for clients");
    assert_eq!(without_tls().mode(Port::EditLog), TlsMode::Off);
}

#[test]
fn a_byte_order_mark_is_no_part_of_a_secret() {
    let (folder, secret) = (tempfile::tempdir().unwrap(), "0123456789abcdef".repeat(2));
    let secrets = |text: &str| {
        std::fs::write(folder.path().join("cluster.secret"), text).unwrap();
        super::files::Files::read(folder.path()).unwrap().secrets()
    };
    let marked = format!("\u{feff}{secret}\r\n");
    assert_eq!(secrets(&marked).unwrap(), [secret]);
    assert!(secrets(&marked.repeat(2)).unwrap_err().contains("line 2 has a byte order mark"));
}

#[test]
fn a_secret_that_could_be_guessed_is_refused_and_not_repeated() {
    let refusal = Certificates::of_secret("hunter2\n").refusal("");
    assert!(refusal.contains("32 characters") && !refusal.contains("hunter2"), "{refusal}");
}

#[test]
fn a_bad_file_keeps_the_old_certificate_until_it_is_right() {
    let made = Certificates::new();
    let tls = made.tls("");
    let first = tls.status();
    assert_eq!((first.problem, first.expires.is_some()), (None, true));

    made.write("node.crt", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    tls.reload();
    assert!(tls.status().problem.unwrap().contains("node.crt"));
    assert_eq!(tls.status().expires, first.expires);
    made.renew(0);
    tls.reload();
    assert!(tls.status().problem.unwrap().contains("expired"));
    fs::remove_file(made.dir.path().join("node.crt")).unwrap();
    fs::remove_file(made.dir.path().join("node.key")).unwrap();
    tls.reload();
    assert!(tls.status().problem.unwrap().contains("gone"));
    assert_eq!(tls.mode(Port::Query), TlsMode::Prefer);

    made.renew(7);
    tls.reload();
    assert_eq!(tls.status().problem, None);
    assert!(tls.status().expires > first.expires);
}

#[tokio::test]
async fn frontends_with_certificates_of_one_ca_know_each_other_by_name() {
    let made = Certificates::new();
    let (one, other) = (made.tls(""), made.tls("require"));
    let (called, accepted) = call(&one, &other).await;
    let ((mut there, certificate), mut here) = (accepted.unwrap(), called.unwrap());
    let certificate = certificate.unwrap();
    assert!(certificate.names(HOST) && !certificate.names("10.0.0.1"));
    assert!(here.is_encrypted() && there.is_encrypted());
    here.write_u8(7).await.unwrap();
    here.flush().await.unwrap();
    assert_eq!(there.read_u8().await.unwrap(), 7);
}

#[tokio::test]
async fn frontends_refuse_other_cas_other_names_and_expired_certificates() {
    let (made, foreign) = (Certificates::new(), Certificates::new());
    let own = made.tls("");
    assert_refused(&foreign.tls(""), &own).await;
    assert_refused(&own, &foreign.tls("")).await;
    // No certificate names this address.
    let (called, accepted) = call_at("127.0.0.2", &own, &made.tls("")).await;
    assert!(called.is_err() && accepted.is_err());
    made.renew(0);
    assert_refused(&own, &made.tls("")).await;
    assert_refused(&made.tls(""), &own).await;
}

#[tokio::test]
async fn a_ca_can_be_replaced_while_frontends_accept_both() {
    let (old, new) = (Certificates::new(), Certificates::new());
    let both = format!("{}\n{}", old.ca.certificate, new.ca.certificate);
    old.write("ca.crt", &both);
    new.write("ca.crt", &both);
    let (old, new) = (old.tls(""), new.tls(""));
    for (caller, callee) in [(&old, &new), (&new, &old)] {
        let (called, accepted) = call(caller, callee).await;
        assert!(called.unwrap().is_encrypted());
        assert!(accepted.unwrap().1.unwrap().names(HOST));
    }
}

#[tokio::test]
async fn a_user_with_a_certificate_of_the_same_ca_is_no_frontend() {
    let made = Certificates::new();
    let jack = made.ca.issue_for_user("jack", 1).unwrap();
    for own in [None, Some(&jack)] {
        let listener = TcpListener::bind((HOST, 0)).await.unwrap();
        let calling = async {
            let stream = TcpStream::connect(listener.local_addr().unwrap()).await?;
            made.client(own).connect(server_name(), stream).await?.read_u8().await
        };
        let tls = made.tls("");
        let answering = async { tls.accept(Port::EditLog, listener.accept().await?.0).await };
        let (called, accepted) = tokio::join!(calling, answering);
        assert!(called.is_err() && accepted.is_err());
    }
}

#[tokio::test]
async fn clients_are_known_by_the_user_in_their_certificate() {
    let made = Certificates::new();
    let (jack, stranger) =
        (made.ca.issue_for_user("jack", 1), Certificates::new().ca.issue_for_user("jack", 1));
    let (jack, stranger) = (jack.unwrap(), stranger.unwrap());
    for (own, user) in
        [(None, Ok(None)), (Some(&jack), Ok(Some("jack"))), (Some(&stranger), Err(()))]
    {
        let listener = TcpListener::bind((HOST, 0)).await.unwrap();
        let calling = async {
            let stream = TcpStream::connect(listener.local_addr().unwrap()).await?;
            made.client(own).connect(server_name(), stream).await
        };
        let tls = made.tls("");
        let answering = async { tls.accept(Port::Query, listener.accept().await?.0).await };
        let (_called, accepted) = tokio::join!(calling, answering);
        let certificate = accepted.map(|(_, certificate)| certificate).map_err(drop);
        let found = certificate.as_ref().map(|found| found.as_ref().and_then(|one| one.user()));
        assert_eq!(found.map_err(|_| ()), user);
    }
}

#[tokio::test]
async fn a_shared_secret_stands_for_certificates_and_can_be_replaced() {
    let (old, new) = (secret(), secret());
    let both = |first: &str, second: &str| {
        let text = format!("# one on each line\n{first}\n\n{second}\n");
        Certificates::of_secret(&text).tls("")
    };
    let (only_old, only_new) = (Certificates::of_secret(&old), Certificates::of_secret(&new));
    let (only_old, only_new) = (only_old.tls(""), only_new.tls(""));
    assert_refused(&only_old, &only_new).await;
    assert_refused(&Certificates::new().tls(""), &only_new).await;
    let (old_first, new_first) = (both(&old, &new), both(&new, &old));
    for (caller, callee) in [
        (&only_old, &only_old),
        (&only_old, &old_first),
        (&old_first, &only_old),
        (&old_first, &new_first),
        (&new_first, &old_first),
        (&new_first, &only_old),
        (&new_first, &only_new),
    ] {
        let (called, accepted) = call(caller, callee).await;
        assert!(called.unwrap().is_encrypted());
        let certificate = accepted.unwrap().1.unwrap();
        assert!(certificate.names("any.example") && certificate.user().is_none());
    }
}

#[tokio::test]
async fn while_a_cluster_is_switched_frontends_without_tls_are_called_without_it() {
    let made = Certificates::new();
    let listener = TcpListener::bind((HOST, 0)).await.unwrap();
    let to = Address { host: HOST.to_owned(), port: listener.local_addr().unwrap().port() };
    tokio::spawn(async move {
        let mut open = Vec::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            // An HTTP server answers a TLS handshake like this.
            stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await.unwrap();
            open.push(stream);
        }
    });
    assert!(!made.tls("prefer").connect(&to).await.unwrap().is_encrypted());
    let refused = made.tls("require").connect(&to).await.err().unwrap();
    assert_eq!(problem_of(&refused).unwrap(), "the other side does not use TLS");
}

#[tokio::test]
async fn a_client_shows_its_certificate_at_each_connection() {
    let made = Certificates::new();
    let tls = made.tls("");
    let client = made.client(Some(&made.ca.issue_for_user("jack", 1).unwrap()));
    let listener = TcpListener::bind((HOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    for _ in 0..2 {
        let calling = async {
            let stream = TcpStream::connect(address).await.unwrap();
            let mut stream = client.connect(server_name(), stream).await.unwrap();
            // A ticket with which the session could be resumed would come before the data.
            assert_eq!(stream.read_u8().await.unwrap(), 7);
            stream.get_ref().1.handshake_kind()
        };
        let answering = async {
            let (stream, _) = listener.accept().await.unwrap();
            let (mut stream, certificate) = tls.accept(Port::Rpc, stream).await.unwrap();
            stream.write_u8(7).await.unwrap();
            stream.flush().await.unwrap();
            certificate.unwrap()
        };
        let (handshake, certificate) = tokio::join!(calling, answering);
        assert_ne!(handshake, Some(HandshakeKind::Resumed));
        assert_eq!(certificate.user(), Some("jack"));
    }
}

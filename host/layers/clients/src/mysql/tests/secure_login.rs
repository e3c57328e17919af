//! Logins over TLS.

use std::fs;
use std::net::SocketAddr;
use std::sync::Arc;

use mysql_common::constants::CapabilityFlags;
use mysql_common::packets::AuthPlugin;
use quorate_sql::AuthMethod;
use rcgen::{CertificateParams, DnType, KeyPair};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::client::{Answer, Client, greeting};
use super::login::create_jack;
use crate::config::{Config, Setting};
use crate::mysql::connection::run;
use crate::security::Tls;
use crate::session::fake::Fake;

/// A certificate that signed itself, with its key.
struct Identity {
    certificate: rcgen::Certificate,
    key: KeyPair,
}

impl Identity {
    fn new(name: &str) -> Self {
        let mut parameters = CertificateParams::new(vec![name.to_owned()]).unwrap();
        parameters.distinguished_name.push(DnType::CommonName, name);
        let key = KeyPair::generate().unwrap();
        Self { certificate: parameters.self_signed(&key).unwrap(), key }
    }

    fn der(&self) -> CertificateDer<'static> {
        self.certificate.der().clone()
    }
}

/// A server that requires TLS and knows the certificate of `jack`.
struct SecureServer {
    address: SocketAddr,
    own: Identity,
    jack: Identity,
    _files: TempDir,
}

impl SecureServer {
    async fn open() -> Self {
        let (own, jack) = (Identity::new("localhost"), Identity::new("jack"));
        let files = tempfile::tempdir().unwrap();
        for (name, content) in [
            ("server.crt", own.certificate.pem()),
            ("server.key", own.key.serialize_pem()),
            ("client-ca.crt", jack.certificate.pem()),
        ] {
            fs::write(files.path().join(name), content).unwrap();
        }
        let dir = files.path().to_str().unwrap();
        let settings = [("tls_dir", dir), ("tls", "query_port=require")].map(|(key, value)| {
            let setting = Setting { value: value.to_owned(), source_name: "test".to_owned() };
            (key.to_owned(), setting)
        });
        let tls = Tls::new(&Config::from_settings(&settings.into()).unwrap()).unwrap();
        let (fake, sessions) = Fake::sessions(8);
        create_jack(&fake, Some(AuthMethod::CachingSha2Password));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            loop {
                let (stream, peer) = listener.accept().await.unwrap();
                let session = sessions.open(peer.ip()).unwrap();
                let stop = CancellationToken::new();
                tokio::spawn(run(stream.into(), peer.ip(), session, Arc::clone(&tls), stop));
            }
        });
        Self { address, own, jack, _files: files }
    }

    /// Logs in over TLS as `jack`, with or without the certificate.
    async fn log_in(&self, password: &str, has_certificate: bool) -> (Vec<String>, Answer) {
        let (mut client, first) = self.connect(has_certificate).await;
        client.log_in(&first, ("jack", password), AuthPlugin::CachingSha2Password).await
    }

    /// Begins TLS, with or without the certificate of `jack`. Returns the greeting, too.
    async fn connect(&self, has_certificate: bool) -> (Client, Vec<u8>) {
        let mut authorities = RootCertStore::empty();
        authorities.add(self.own.der()).unwrap();
        let config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(authorities);
        let key = PrivateKeyDer::try_from(self.jack.key.serialize_der()).unwrap();
        let config = match has_certificate {
            true => config.with_client_auth_cert(vec![self.jack.der()], key).unwrap(),
            false => config.with_no_client_auth(),
        };
        let (mut client, first) = Client::greet(self.address).await;
        assert!(greeting(&first).capabilities().contains(CapabilityFlags::CLIENT_SSL));
        client.start_tls(config).await;
        (client, first)
    }
}

#[tokio::test]
async fn a_client_without_tls_is_refused_if_tls_is_required() {
    let server = SecureServer::open().await;
    let (mut client, first) = Client::greet(server.address).await;
    let login = client.log_in(&first, ("jack", "secret"), AuthPlugin::MysqlNativePassword).await;
    assert!(matches!(login, (asked, Answer::Failed(3159, _)) if asked.is_empty()));
}

#[tokio::test]
async fn over_tls_the_client_sends_the_password_itself() {
    let server = SecureServer::open().await;
    for (password, is_right) in [("Secret", false), ("", false), ("secret", true)] {
        let (asked, answer) = server.log_in(password, false).await;
        assert_eq!(asked.last().map(String::as_str) == Some("password"), !password.is_empty());
        assert_eq!(matches!(answer, Answer::Done(_)), is_right, "{password}");
    }
    let (asked, _) = server.log_in("secret", false).await;
    assert_eq!(asked, ["caching_sha2_password", "nothing"]);
}

#[tokio::test]
async fn a_certificate_with_the_name_of_the_user_replaces_the_password() {
    let server = SecureServer::open().await;
    assert!(matches!(server.log_in("Secret", true).await.1, Answer::Failed(1045, _)));
    assert!(matches!(server.log_in("", true).await.1, Answer::Done(_)));
}

#[tokio::test]
async fn a_client_can_ask_how_its_connection_is_encrypted() {
    let server = SecureServer::open().await;
    let (mut client, first) = server.connect(false).await;
    client.log_in(&first, ("jack", "secret"), AuthPlugin::CachingSha2Password).await;
    let shown = client.texts("SHOW STATUS LIKE 'Ssl%'").await;
    let shown: Vec<_> = shown.into_iter().flatten().flatten().collect();
    let [name, cipher, other, version] = &shown[..] else { panic!("{shown:?}") };
    assert_eq!([name, other, version], ["Ssl_cipher", "Ssl_version", "TLSv1.3"]);
    assert!(cipher.starts_with("TLS_"), "{cipher}");
}

//! The TLS configurations that are made from the files in `tls_dir`.

use std::sync::Arc;
use std::time::Duration;

use rustls::client::Resumption;
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, aws_lc_rs, verify_tls12_signature,
    verify_tls13_signature,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, ResolvesServerCert, WebPkiClientVerifier};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig,
    SignatureScheme, client, server,
};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::certificate::{expiry, is_for};
use super::faults::{self, TlsFault};
use super::files::{CA, CLIENT_CA, Files, NODE, SECRET, SERVER};
use super::handshake::shake_hands;
use super::secret::{SecretKey, SecretVerifier, Secrets};
use crate::config::{Port, TlsMode, TlsSettings};

/// The protocol of frontends: HTTP/2 after one byte. The side that was called sends this byte after
/// it has accepted the certificate of the caller. Without it, the caller would learn of a refusal
/// only from its first request.
pub(super) const PEER_PROTOCOL: &[u8] = b"quorate/1";
/// The protocol that a caller without a certificate names beside the usual one, to ask for the key
/// pair of the join secret.
pub(super) const JOIN_PROTOCOL: &[u8] = b"quorate-join/1";
/// The server name of such a call. No host can have it (RFC 2606).
const JOIN_NAME: &str = "join.invalid";
const HTTP_2: &[u8] = b"h2";
const HTTP_1: &[u8] = b"http/1.1";
/// Longest duration of a TLS handshake with another frontend: two trips through full queues.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(8);

/// The TLS configurations from one reading of the files.
pub(super) struct Credentials {
    /// Recognises the files.
    pub digest: [u8; 32],
    /// For each port, the configuration for accepting connections. `None` if the files for it are
    /// missing.
    pub servers: [Option<Arc<ServerConfig>>; Port::ALL.len()],
    /// The configuration for frontends that have no certificate yet, if they can join here.
    pub for_joins: Option<Arc<ServerConfig>>,
    /// The ways in which this frontend can prove its identity to others. They are tried in order.
    pub callers: Vec<Caller>,
    /// The secrets that callers may know.
    pub secrets: Arc<Secrets>,
    /// The time at which the first of the own certificates expires, in seconds since 1970.
    pub expires: Option<i64>,
    /// The certificates that other frontends see.
    pub node_chain: Vec<CertificateDer<'static>>,
    /// The certificates that clients see.
    pub presented: Option<PresentedChain>,
    /// The reasons for which others would have refused the files when they were read.
    pub faults: Vec<TlsFault>,
}

/// A certificate with those of its issuers, and the name of their file.
#[derive(PartialEq, Eq)]
pub(super) struct PresentedChain {
    pub file: &'static str,
    pub chain: Vec<CertificateDer<'static>>,
}

impl Credentials {
    /// Creates the configurations. `hosts` has the address at which other frontends call this one,
    /// and then the further names by which clients call it.
    ///
    /// # Errors
    /// If a file cannot be used, does not fit to the others, or is missing for a port that requires
    /// TLS.
    pub fn new(files: &Files, settings: &TlsSettings, hosts: &[String]) -> Result<Self, String> {
        let host = hosts.first().map_or("", String::as_str);
        let provider = Arc::new(aws_lc_rs::default_provider());
        let secrets = files.secrets()?.into_iter();
        let secrets = secrets.map(|secret| SecretKey::derive(&secret, &provider));
        let secrets = secrets.collect::<Result<_, _>>().map(Secrets);
        let secrets = Arc::new(secrets.map_err(|error| files.wrong(SECRET, error))?);
        let peer_mode = settings.mode(Port::EditLog);
        let maker = Maker { files, provider, secrets: Arc::clone(&secrets) };
        let (node, shown) = (maker.certified(NODE)?, maker.certified(SERVER)?);
        let for_clients = maker.for_clients(shown.as_ref().or(node.as_ref()))?;
        let for_frontends = maker.for_frontends(node.as_ref(), peer_mode)?;
        let servers = Port::ALL.map(|port| {
            let config = if port == Port::EditLog { &for_frontends } else { &for_clients };
            config.as_ref().map(|config| Arc::new(speaking(config.clone(), port)))
        });
        let required = |port: &Port| settings.chosen(*port) == Some(TlsMode::Require);
        let mut missing = Port::ALL.into_iter().filter(|port| servers[*port as usize].is_none());
        // Without `insecure`, a founding or a join may still bring the missing CA.
        if settings.is_insecure
            && let Some(port) = missing.find(required)
        {
            let needed = match port {
                Port::EditLog => format!("{CA}, {} and {}, or {SECRET}", NODE.0, NODE.1),
                _ => format!("{} and {}", NODE.0, NODE.1),
            };
            return Err(format!("{} requires TLS, but {needed} are missing", port.key()));
        }
        let callers = maker.callers(node.as_ref())?;
        let speaks_for_itself = callers.iter().any(Caller::has_certificate);
        if let Some(node) = node.as_ref().filter(|_| speaks_for_itself && peer_mode != TlsMode::Off)
            && !node.cert.first().is_some_and(|own| is_for(own, host))
        {
            let reason = format!(
                "it is not for {host}, the address at which other frontends call this one; \
                 `quorate cert create-node {host}` makes a certificate for it"
            );
            return Err(files.wrong(NODE.0, reason));
        }
        let file = if shown.is_some() { SERVER.0 } else { NODE.0 };
        let presented = shown.as_ref().or(node.as_ref());
        let presented = presented.map(|own| PresentedChain { file, chain: own.cert.clone() });
        let node_chain = files.listed(NODE.0);
        let own = [node, shown].into_iter().flatten();
        let expires = own.filter_map(|own| own.cert.iter().filter_map(expiry).min()).min();
        let (digest, faults) = (files.digest(), Vec::new());
        let for_joins = if settings.is_insecure { None } else { maker.for_joins()? };
        let mut made = Self {
            digest,
            servers,
            for_joins,
            callers,
            secrets,
            expires,
            node_chain,
            presented,
            faults,
        };
        made.faults = faults::find(&made, files, settings, hosts);
        Ok(made)
    }
}

/// Lets a port accept only the protocol that it speaks.
fn speaking(mut config: ServerConfig, port: Port) -> ServerConfig {
    let protocols: &[&[u8]] = match port {
        Port::EditLog => &[PEER_PROTOCOL, HTTP_2],
        Port::Rpc => &[HTTP_2],
        Port::Http | Port::Rest => &[HTTP_1],
        // MySQL clients name no protocol.
        Port::Query => &[],
    };
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    config
}

/// Makes configurations from files.
struct Maker<'a> {
    files: &'a Files,
    provider: Arc<CryptoProvider>,
    secrets: Arc<Secrets>,
}

impl Maker<'_> {
    /// Reads a certificate with its key.
    fn certified(&self, names: (&str, &str)) -> Result<Option<Arc<CertifiedKey>>, String> {
        let Some((chain, key)) = self.files.pair(names)? else { return Ok(None) };
        let certified = CertifiedKey::from_der(chain, key, &self.provider);
        certified.map(|key| Some(Arc::new(key))).map_err(|error| self.files.wrong(names.0, error))
    }

    /// Makes the configuration for clients, who may have a certificate.
    fn for_clients(&self, own: Option<&Arc<CertifiedKey>>) -> Result<Option<ServerConfig>, String> {
        let Some(own) = own else { return Ok(None) };
        let authorities = match self.files.authorities(CLIENT_CA)? {
            Some(found) => Some(found),
            None => self.files.authorities(CA)?,
        };
        let verifier = match authorities {
            None => WebPkiClientVerifier::no_client_auth(),
            Some(authorities) => {
                let provider = Arc::clone(&self.provider);
                let builder = WebPkiClientVerifier::builder_with_provider(authorities, provider);
                let verifier = builder.allow_unauthenticated().build();
                verifier.map_err(|error| self.files.wrong(CLIENT_CA, error))?
            }
        };
        let builder = ServerConfig::builder_with_provider(Arc::clone(&self.provider));
        let builder = builder.with_safe_default_protocol_versions().map_err(unsupported)?;
        let resolver = Identities { node: Some(Arc::clone(own)), secrets: Arc::default() };
        let builder = builder.with_client_cert_verifier(verifier);
        Ok(Some(not_resumed(builder.with_cert_resolver(Arc::new(resolver)))))
    }

    /// Makes the configuration for other frontends. They must have a certificate if TLS is
    /// required.
    fn for_frontends(
        &self,
        node: Option<&Arc<CertifiedKey>>,
        mode: TlsMode,
    ) -> Result<Option<ServerConfig>, String> {
        let authorities = self.files.authorities(CA)?;
        let known = node.zip(authorities);
        if known.is_none() && self.secrets.0.is_empty() {
            return Ok(None);
        }
        let (node, authorities) = known.unzip();
        let provider = &self.provider;
        let authority = authorities.map(|authorities| {
            let provider = Arc::clone(provider);
            let builder = WebPkiClientVerifier::builder_with_provider(authorities, provider);
            builder.build().map_err(|error| self.files.wrong(CA, error))
        });
        let verifier = CallerVerifier {
            secrets: Arc::clone(&self.secrets),
            authority: authority.transpose()?,
            is_mandatory: mode == TlsMode::Require,
            algorithms: provider.signature_verification_algorithms,
        };
        let resolver = Identities { node: node.cloned(), secrets: Arc::clone(&self.secrets) };
        let builder = ServerConfig::builder_with_provider(Arc::clone(provider));
        let builder = builder.with_protocol_versions(&[&TLS13]).map_err(unsupported)?;
        let builder = builder.with_client_cert_verifier(Arc::new(verifier));
        Ok(Some(not_resumed(builder.with_cert_resolver(Arc::new(resolver)))))
    }

    /// Makes the configuration for frontends that join. They prove nothing in the handshake.
    fn for_joins(&self) -> Result<Option<Arc<ServerConfig>>, String> {
        let Some(secret) = self.files.join_secret()? else { return Ok(None) };
        let resolver = Identities { node: Some(secret.key()?.certified), secrets: Arc::default() };
        let builder = ServerConfig::builder_with_provider(Arc::clone(&self.provider));
        let builder = builder.with_protocol_versions(&[&TLS13]).map_err(unsupported)?;
        let config = builder.with_no_client_auth().with_cert_resolver(Arc::new(resolver));
        Ok(Some(Arc::new(speaking(not_resumed(config), Port::EditLog))))
    }

    /// Returns the ways to prove the identity of this frontend: its certificate, then each secret.
    fn callers(&self, node: Option<&Arc<CertifiedKey>>) -> Result<Vec<Caller>, String> {
        let mut callers = Vec::new();
        let builder = || {
            let builder = ClientConfig::builder_with_provider(Arc::clone(&self.provider));
            builder.with_protocol_versions(&[&TLS13]).map_err(unsupported)
        };
        if let Some((node, authorities)) = node.zip(self.files.authorities(CA)?) {
            let config = builder()?.with_root_certificates(authorities);
            let config = config.with_client_cert_resolver(Arc::new(Own(Arc::clone(node))));
            callers.push(Caller::new(config, None));
        }
        for key in &self.secrets.0 {
            let algorithms = self.provider.signature_verification_algorithms;
            let verifier = Arc::new(SecretVerifier { id: key.id.clone(), algorithms });
            let config = builder()?.dangerous().with_custom_certificate_verifier(verifier);
            let own = Arc::new(Own(Arc::clone(&key.certified)));
            let config = config.with_client_cert_resolver(own);
            callers.push(Caller::new(config, Some(key.server_name())));
        }
        Ok(callers)
    }
}

/// Makes the other side show its certificate at each connection. A resumed TLS session would keep
/// one that was replaced or has expired.
fn not_resumed(mut config: ServerConfig) -> ServerConfig {
    config.send_tls13_tickets = 0;
    config.session_storage = Arc::new(server::NoServerSessionStorage {});
    config
}

fn unsupported(error: Error) -> String {
    format!("TLS is not available: {error}")
}

/// A way in which this frontend proves its identity to others.
pub(super) struct Caller {
    connector: TlsConnector,
    /// The server name that belongs to the secret. Without it, the other side must have a
    /// certificate for the host that was called.
    name: Option<ServerName<'static>>,
}

impl Caller {
    fn new(mut config: ClientConfig, name: Option<ServerName<'static>>) -> Self {
        config.alpn_protocols = vec![PEER_PROTOCOL.to_vec()];
        config.resumption = Resumption::disabled();
        Self { connector: Arc::new(config).into(), name }
    }

    /// Creates the caller of a frontend that joins without a certificate. It accepts only helpers
    /// whose key pair has this id.
    pub fn joining(helper_id: &str) -> Self {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let algorithms = provider.signature_verification_algorithms;
        let verifier = Arc::new(SecretVerifier { id: helper_id.to_owned(), algorithms });
        let builder = ClientConfig::builder_with_provider(provider);
        let builder = builder.with_protocol_versions(&[&TLS13]).expect("the provider has TLS 1.3");
        let config = builder.dangerous().with_custom_certificate_verifier(verifier);
        let name = ServerName::try_from(JOIN_NAME).expect("the name is valid");
        Self::new(config.with_no_client_auth(), Some(name)).naming(JOIN_PROTOCOL)
    }

    /// Returns whether the proof is the certificate of this frontend, and not a secret.
    pub fn has_certificate(&self) -> bool {
        self.name.is_none()
    }

    pub fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(self.connector.config())
    }

    /// Returns whether a handshake in memory succeeds with a server that is called as `host`.
    pub fn fits(&self, server: &Arc<ServerConfig>, host: &str) -> bool {
        let name = self.name.clone().or_else(|| ServerName::try_from(host.to_owned()).ok());
        name.is_some_and(|name| shake_hands(self.config(), Arc::clone(server), name).is_ok())
    }

    /// Returns the same caller, which also names another protocol.
    pub fn naming(&self, protocol: &[u8]) -> Self {
        let mut config = ClientConfig::clone(self.connector.config());
        config.alpn_protocols.push(protocol.to_vec());
        Self { connector: Arc::new(config).into(), name: self.name.clone() }
    }

    /// Begins TLS on a connection to `host`. Returns after the other side has accepted the
    /// certificate of this frontend.
    ///
    /// # Errors
    /// If one side refuses the other, or the handshake takes too long.
    pub async fn connect(
        &self,
        stream: TcpStream,
        host: &str,
    ) -> std::io::Result<TlsStream<TcpStream>> {
        let name = match &self.name {
            Some(name) => name.clone(),
            None => ServerName::try_from(host.to_owned()).map_err(std::io::Error::other)?,
        };
        let handshake = async {
            let mut stream = self.connector.connect(name, stream).await?;
            stream.read_u8().await?;
            Ok(stream)
        };
        let late = |_| std::io::Error::from(std::io::ErrorKind::TimedOut);
        timeout(HANDSHAKE_TIMEOUT, handshake).await.map_err(late)?
    }
}

/// Presents the same certificate to every frontend that is called.
#[derive(Debug)]
struct Own(Arc<CertifiedKey>);

impl client::ResolvesClientCert for Own {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0))
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// Chooses the certificate for a caller: that of the secret if the caller asks for it, else that of
/// this frontend.
#[derive(Debug)]
struct Identities {
    node: Option<Arc<CertifiedKey>>,
    secrets: Arc<Secrets>,
}

impl ResolvesServerCert for Identities {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        match hello.server_name().filter(|name| Secrets::is_name(name)) {
            Some(name) => self.secrets.find(name),
            None => self.node.clone(),
        }
    }
}

/// Accepts callers that know a secret, and those with a certificate of a CA.
#[derive(Debug)]
struct CallerVerifier {
    secrets: Arc<Secrets>,
    authority: Option<Arc<dyn ClientCertVerifier>>,
    is_mandatory: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ClientCertVerifier for CallerVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_mandatory
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if self.secrets.accept(end_entity) {
            return Ok(ClientCertVerified::assertion());
        }
        match &self.authority {
            Some(authority) => authority.verify_client_cert(end_entity, intermediates, now),
            None => Err(CertificateError::UnknownIssuer.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<client::danger::HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<client::danger::HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

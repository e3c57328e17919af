//! A secret that all frontends share, instead of certificates.
//!
//! The secret is never sent. Each frontend derives the same key pair from it, and uses that key
//! pair for TLS with the others. Both sides of a connection prove that they have the private key,
//! and so know the secret. A recorded connection contains nothing that could be used again, and its
//! data is encrypted. The public key is no secret, so it may be compared in any way.
//!
//! The secret does not tell one frontend from another: whoever knows it can speak for all of them.

use std::fmt;
use std::sync::Arc;

use rcgen::{CertificateParams, DnType, KeyPair};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::{
    CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer,
    UnixTime,
};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use sha2::{Digest, Sha256};

/// Separates this use of the secret from others.
const DOMAIN: &str = "quorate: key of frontends, version 1\n";
/// The beginning of an Ed25519 private key in the format PKCS #8 (RFC 8410). The 32 bytes of the
/// key follow.
const KEY_HEAD: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];
/// The end of the server name by which a caller asks for the certificate of a secret. No host can
/// have such a name (RFC 2606).
const NAME_END: &str = ".secret.invalid";
/// Number of hexadecimal digits of the id of a key pair.
pub(super) const ID_DIGITS: usize = 32;

/// The key pair that belongs to a secret.
pub(super) struct SecretKey {
    /// The beginning of the hash of the public key.
    pub id: String,
    public_key: SubjectPublicKeyInfoDer<'static>,
    /// The key pair with a certificate that it signed itself, which TLS needs.
    pub certified: Arc<CertifiedKey>,
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretKey(***)")
    }
}

impl SecretKey {
    /// Derives the key pair of a secret.
    ///
    /// # Errors
    /// If the provider does not support the kind of key.
    pub fn derive(secret: &str, provider: &CryptoProvider) -> Result<Self, String> {
        let mut hash = Sha256::new();
        hash.update(DOMAIN);
        hash.update(secret);
        let seed: [u8; 32] = hash.finalize().into();
        let key = PrivatePkcs8KeyDer::from([KEY_HEAD.as_slice(), seed.as_slice()].concat());
        let certificate = self_signed(&key).map_err(|error| error.to_string())?;
        let public_key = public_key(&certificate).map_err(|error| error.to_string())?;
        let certified =
            CertifiedKey::from_der(vec![certificate], PrivateKeyDer::Pkcs8(key), provider);
        let certified = Arc::new(certified.map_err(|error| error.to_string())?);
        Ok(Self { id: id_of(&public_key), public_key, certified })
    }

    /// Returns the server name by which a caller asks for this key pair.
    pub fn server_name(&self) -> ServerName<'static> {
        let name = format!("{}{NAME_END}", self.id);
        ServerName::try_from(name).expect("hexadecimal digits are a valid name")
    }

    /// Returns whether a certificate has this public key.
    pub fn is_of(&self, certificate: &CertificateDer<'_>) -> bool {
        public_key(certificate).is_ok_and(|key| key == self.public_key)
    }
}

/// The key pairs of all secrets that this frontend accepts. It calls others with the first one that
/// they know.
#[derive(Debug, Default)]
pub(super) struct Secrets(pub Vec<SecretKey>);

impl Secrets {
    /// Returns whether a certificate belongs to one of the secrets.
    pub fn accept(&self, certificate: &CertificateDer<'_>) -> bool {
        self.0.iter().any(|key| key.is_of(certificate))
    }

    /// Returns whether a caller asks with this server name for a secret, and not for a host.
    pub fn is_name(name: &str) -> bool {
        name.ends_with(NAME_END)
    }

    /// Returns the key pair with this server name. Returns `None` if the caller knows another
    /// secret.
    pub fn find(&self, name: &str) -> Option<Arc<CertifiedKey>> {
        let found = self.0.iter().find(|key| name.strip_suffix(NAME_END) == Some(key.id.as_str()));
        found.map(|key| Arc::clone(&key.certified))
    }
}

fn self_signed(key: &PrivatePkcs8KeyDer<'_>) -> Result<CertificateDer<'static>, rcgen::Error> {
    // TLS only accepts certificates that name something.
    let mut parameters = CertificateParams::new([NAME_END[1..].to_owned()])?;
    parameters.distinguished_name.push(DnType::CommonName, "secret of a cluster");
    Ok(parameters.self_signed(&KeyPair::try_from(key)?)?.into())
}

fn public_key(certificate: &CertificateDer<'_>) -> Result<SubjectPublicKeyInfoDer<'static>, Error> {
    Ok(ParsedCertificate::try_from(certificate)?.subject_public_key_info())
}

fn id_of(public_key: &SubjectPublicKeyInfoDer<'_>) -> String {
    let hash: [u8; 32] = Sha256::digest(public_key).into();
    hex::encode(&hash[..ID_DIGITS / 2])
}

/// Accepts only frontends that know a certain secret.
#[derive(Debug)]
pub(super) struct SecretVerifier {
    /// The id of the secret's key pair.
    pub id: String,
    pub algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for SecretVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if id_of(&public_key(end_entity)?) == self.id {
            return Ok(ServerCertVerified::assertion());
        }
        Err(CertificateError::UnknownIssuer.into())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

//! The certificate of the other side of a connection.

use std::net::IpAddr;

use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use sha2::{Digest, Sha256};
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;

/// The certificate of the other side of a connection. TLS has verified it: a CA of this frontend
/// has issued it, it is valid now, and the other side has its key.
pub struct PeerCertificate {
    der: CertificateDer<'static>,
    user: Option<String>,
    has_host: bool,
    /// True if the other side has no certificate of a CA, but knows the secret of the cluster.
    knows_secret: bool,
}

impl PeerCertificate {
    /// Reads a verified certificate. Returns `None` if it is malformed.
    pub(super) fn read(der: &CertificateDer<'_>, knows_secret: bool) -> Option<Self> {
        let (_, parsed) = parse_x509_certificate(der).ok()?;
        let user = parsed.subject().iter_common_name().next();
        let user = user.and_then(|name| name.as_str().ok()).map(str::to_owned);
        let names = parsed.subject_alternative_name().ok().flatten();
        let has_host = names.is_some_and(|names| {
            let is_host = |name: &GeneralName<'_>| {
                matches!(name, GeneralName::DNSName(_) | GeneralName::IPAddress(_))
            };
            names.value.general_names.iter().any(is_host)
        });
        let der = der.clone().into_owned();
        Some(Self { der, user, has_host, knows_secret })
    }

    /// Returns the name of the user for whom the certificate was issued: the common name of its
    /// subject.
    pub fn user(&self) -> Option<&str> {
        self.user.as_deref().filter(|_| !self.knows_secret)
    }

    /// Returns whether the certificate was issued for a host, as that of a frontend is, and not
    /// only for a user.
    pub fn is_of_host(&self) -> bool {
        self.knows_secret || self.has_host
    }

    /// Returns whether the other side may speak for a host, given by name or IP address: the
    /// certificate names the host, or the other side knows the secret of the cluster.
    pub fn names(&self, host: &str) -> bool {
        self.knows_secret || is_for(&self.der, host)
    }

    /// Returns the SHA-256 of the certificate, by which it is recognised.
    pub fn digest(&self) -> [u8; 32] {
        Sha256::digest(&self.der).into()
    }
}

/// Returns whether a certificate names a host, given by name or IP address.
pub(super) fn is_for(certificate: &CertificateDer<'_>, host: &str) -> bool {
    let (Ok(parsed), Ok(name)) =
        (ParsedCertificate::try_from(certificate), ServerName::try_from(host))
    else {
        return false;
    };
    verify_server_name(&parsed, &name).is_ok()
}

/// Returns the names and IP addresses that a certificate is for. A name may begin with `*`.
pub(super) fn hosts(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok((_, parsed)) = parse_x509_certificate(certificate) else { return Vec::new() };
    let Ok(Some(names)) = parsed.subject_alternative_name() else { return Vec::new() };
    let host = |name: &GeneralName<'_>| match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => {
            let version_4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let address = version_4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
            address.ok().map(|address| address.to_string())
        }
        _ => None,
    };
    names.value.general_names.iter().filter_map(host).collect()
}

/// Returns the time from which a certificate is invalid, in seconds since 1970, or `None` if it is
/// malformed.
pub(super) fn expiry(certificate: &CertificateDer<'_>) -> Option<i64> {
    let (_, parsed) = parse_x509_certificate(certificate).ok()?;
    Some(parsed.validity().not_after.timestamp())
}

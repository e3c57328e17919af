//! Makes CAs, certificates and secrets for frontends and clients.

use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, Error, ExtendedKeyUsagePurpose,
    IsCa, Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256,
};
use x509_parser::time::ASN1Time;

use super::now;
use crate::types::Address;

const DAY: Duration = Duration::from_secs(24 * 3600);
/// Names by which clients on the same machine call a frontend.
const LOCAL: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// A certificate and its private key, both as text in PEM format.
pub struct Issued {
    /// The certificate.
    pub certificate: String,
    /// The private key.
    pub key: String,
}

/// The reason why a certificate cannot be made.
#[derive(Debug, thiserror::Error)]
pub enum IssueError {
    /// A host is neither a name nor an IP address.
    #[error("'{0}' is no host name or IP address")]
    Host(String),
    /// The certificate or the key of the CA cannot be used.
    #[error("the CA cannot be used: {0}")]
    Authority(Error),
    /// The certificate cannot be made.
    #[error("cannot make a certificate: {0}")]
    Certificate(#[from] Error),
}

/// Makes a CA with this name, which is valid for a number of days.
///
/// # Errors
/// If the system has no random numbers.
pub fn authority(name: &str, days: u32) -> Result<Issued, IssueError> {
    let mut parameters = parameters(Vec::new(), name, days)?;
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    let certificate = parameters.self_signed(&key)?.pem();
    Ok(Issued { certificate, key: key.serialize_pem() })
}

impl Issued {
    /// Makes the certificate of a frontend, with this CA. `hosts` are the names and IP addresses at
    /// which others call the frontend, and at least one.
    ///
    /// # Errors
    /// If a host is invalid, or this is no CA.
    pub fn issue_for_frontend(&self, hosts: &[String], days: u32) -> Result<Self, IssueError> {
        // The name `*.example.com` stands for all hosts with that domain.
        let is_host = |host: &&String| Address::is_host(host.strip_prefix("*.").unwrap_or(host));
        if let Some(wrong) = hosts.iter().find(|host| !is_host(host)) {
            return Err(IssueError::Host(wrong.clone()));
        }
        let local = LOCAL.iter().map(|name| (*name).to_owned());
        let local = local.filter(|name| !hosts.contains(name));
        let names: Vec<_> = hosts.iter().cloned().chain(local).collect();
        let name = names[0].clone();
        let purposes =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        self.issue(parameters(names, &name, days)?, purposes)
    }

    /// Makes the certificate with which a user logs in, with this CA.
    ///
    /// # Errors
    /// If this is no CA.
    pub fn issue_for_user(&self, user: &str, days: u32) -> Result<Self, IssueError> {
        let parameters = parameters(Vec::new(), user, days)?;
        self.issue(parameters, vec![ExtendedKeyUsagePurpose::ClientAuth])
    }

    fn issue(
        &self,
        mut parameters: CertificateParams,
        purposes: Vec<ExtendedKeyUsagePurpose>,
    ) -> Result<Self, IssueError> {
        parameters.is_ca = IsCa::ExplicitNoCa;
        parameters.use_authority_key_identifier_extension = true;
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages = purposes;
        let own = KeyPair::from_pem(&self.key).map_err(IssueError::Authority)?;
        let issuer = Issuer::from_ca_cert_pem(&self.certificate, own);
        let issuer = issuer.map_err(IssueError::Authority)?;
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let certificate = parameters.signed_by(&key, &issuer)?.pem();
        Ok(Self { certificate, key: key.serialize_pem() })
    }
}

fn parameters(
    names: Vec<String>,
    common_name: &str,
    days: u32,
) -> Result<CertificateParams, IssueError> {
    let mut parameters = CertificateParams::new(names)?;
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, common_name);
    let time = |seconds: i64| {
        // Only times after the year 9999 do not exist.
        let time = ASN1Time::from_timestamp(seconds).map_err(|_| Error::Time);
        time.map(|time| time.to_datetime())
    };
    let day = DAY.as_secs().cast_signed();
    // Clocks differ.
    parameters.not_before = time(now() - day)?;
    // A certificate is still valid in its last second.
    parameters.not_after = time(now() + i64::from(days) * day - 1)?;
    Ok(parameters)
}

/// Makes a secret for a cluster: 64 random hexadecimal digits.
pub fn secret() -> String {
    hex::encode(rand::random::<[u8; 32]>())
}

//! Finds the reasons for which others would refuse the files in `tls_dir`, before anybody calls.
//!
//! Connections that exist keep their certificates. So a fault in new files would show only at the
//! next failure, when all frontends need new connections at once.

use std::sync::Arc;

use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{CertificateError, ClientConfig, Error, RootCertStore, ServerConfig};
use x509_parser::certificate::X509Certificate;
use x509_parser::parse_x509_certificate;

use super::certificate::{hosts, is_for};
use super::credentials::{Credentials, PresentedChain};
use super::files::{CA, CLIENT_CA, Files, NODE};
use super::handshake::shake_hands;
use crate::config::{Port, TlsMode, TlsSettings};

/// A reason for which others would refuse the files.
#[derive(Debug, Clone)]
pub struct TlsFault {
    /// The file, the reason and the remedy.
    pub message: String,
    /// The callers that the fault shuts out, and how certain that is.
    pub effect: TlsEffect,
    judge: Judge,
    kind: FaultKind,
}

/// The consequence of a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsEffect {
    /// The frontend works, but some callers may fail or go without TLS.
    Doubtful,
    /// Each client that verifies certificates refuses the frontend.
    RefusedByClients,
    /// The frontend is cut off from the others, unless they have another clock or other CAs.
    ProbablyIsolated,
    /// The frontend is cut off from all others.
    Isolated,
}

/// The side that makes a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Judge {
    Frontends,
    Clients,
    /// This frontend, when a client has a certificate.
    Itself,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FaultKind {
    Validity,
    Usage,
    Issuer,
    IssuerValidity,
    Name,
    Other,
}

/// Returns the faults of credentials. `names` are the hosts by which clients may call, and the
/// first one is that by which other frontends call.
pub(super) fn find(
    credentials: &Credentials,
    files: &Files,
    settings: &TlsSettings,
    names: &[String],
) -> Vec<TlsFault> {
    let mut faults = Vec::new();
    if let Some(host) = names.first() {
        faults.extend(as_frontend(credentials, files, settings.mode(Port::EditLog), host));
    }

    let is_offered = |port: &Port| *port != Port::EditLog && settings.mode(*port) != TlsMode::Off;
    if Port::ALL.iter().any(is_offered)
        && let Some(presented) = &credentials.presented
        && let Some(server) = &credentials.servers[Port::Query as usize]
    {
        faults.extend(as_client(presented, server, files));
        faults.extend(beyond_handshake(presented, files, names));
        faults.extend(of_client_authorities(files));
    }
    faults
}

/// Calls this frontend with its own certificate. The one handshake checks both directions: the
/// certificate is judged as that of a server, and as that of a caller.
fn as_frontend(
    credentials: &Credentials,
    files: &Files,
    mode: TlsMode,
    host: &str,
) -> Option<TlsFault> {
    if mode == TlsMode::Off {
        return None;
    }
    let server = credentials.servers[Port::EditLog as usize].clone()?;
    let caller = credentials.callers.iter().find(|caller| caller.has_certificate())?;
    let name = ServerName::try_from(host.to_owned()).ok()?;
    let error = shake_hands(caller.config(), server, name).err()?;

    let (kind, reason) = explain(&error, Judge::Frontends);
    let has_other_way = mode == TlsMode::Prefer || !credentials.secrets.0.is_empty();
    let effect = match kind {
        _ if has_other_way => TlsEffect::Doubtful,
        FaultKind::Validity | FaultKind::Issuer => TlsEffect::ProbablyIsolated,
        _ => TlsEffect::Isolated,
    };
    let message = format!("other frontends would refuse {}: {reason}", files.path(NODE.0));
    Some(TlsFault { message, effect, judge: Judge::Frontends, kind })
}

/// Calls this frontend as a client does. The CAs of clients are not known here, so this client
/// trusts `ca.crt` and each issuer that comes with the certificate.
fn as_client(
    presented: &PresentedChain,
    server: &Arc<ServerConfig>,
    files: &Files,
) -> Option<TlsFault> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(files.listed(CA));
    roots.add_parsable_certificates(presented.chain.iter().cloned());
    let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().ok()?;
    let client = Arc::new(builder.with_root_certificates(roots).with_no_client_auth());

    // The names are judged apart. A certificate without any still meets all other checks first.
    let own_name = hosts(presented.chain.first()?)
        .into_iter()
        .find_map(|host| ServerName::try_from(host.replacen('*', "any", 1)).ok());
    let name = own_name.or_else(|| ServerName::try_from("localhost").ok())?;
    let error = shake_hands(client, Arc::clone(server), name).err()?;

    let (kind, reason) = explain(&error, Judge::Clients);
    let effect = match kind {
        FaultKind::Name => return None,
        FaultKind::Validity | FaultKind::Usage => TlsEffect::RefusedByClients,
        _ => TlsEffect::Doubtful,
    };
    let message = format!("clients may refuse {}: {reason}", files.path(presented.file));
    Some(TlsFault { message, effect, judge: Judge::Clients, kind })
}

/// Makes the checks of clients that the handshake lacks: that of the name, and those that OpenSSL
/// and Java add.
fn beyond_handshake(presented: &PresentedChain, files: &Files, names: &[String]) -> Vec<TlsFault> {
    let (Some(own), Some(last)) = (presented.chain.first(), presented.chain.last()) else {
        return Vec::new();
    };
    let mut reasons = Vec::new();
    if !names.iter().any(|name| is_for(own, name)) {
        let reason = format!(
            "it is for none of {}; make one for the name by which clients call, or add that name \
             to http_hosts",
            names.join(", ")
        );
        reasons.push((FaultKind::Name, reason));
    }

    let usage = parse(own).and_then(|own| Some(*own.key_usage().ok()??.value));
    if usage.is_some_and(|usage| !usage.digital_signature()) {
        let reason = "its keyUsage lacks digitalSignature; get a certificate that has it";
        reasons.push((FaultKind::Usage, reason.to_owned()));
    }

    let authorities = files.listed(CA);
    let mut issuers: Vec<_> = authorities.iter().filter_map(parse).collect();
    let last = parse(last);
    issuers.retain(|issuer| last.as_ref().is_some_and(|last| last.issuer() == issuer.subject()));
    if !issuers.is_empty() && !issuers.iter().any(|issuer| issuer.validity().is_valid()) {
        let reason = format!("its CA in {CA} has expired or is not valid yet; replace the CA");
        reasons.push((FaultKind::IssuerValidity, reason));
    }

    let fault = |(kind, reason)| TlsFault {
        message: format!("clients may refuse {}: {reason}", files.path(presented.file)),
        effect: TlsEffect::Doubtful,
        judge: Judge::Clients,
        kind,
    };
    reasons.into_iter().map(fault).collect()
}

/// Finds a `client-ca.crt` that can admit no client.
fn of_client_authorities(files: &Files) -> Option<TlsFault> {
    let listed = files.listed(CLIENT_CA);
    // A certificate that has signed itself admits its own holder.
    let can_admit = |one: X509Certificate<'_>| one.is_ca() || one.issuer() == one.subject();
    if listed.is_empty() || listed.iter().filter_map(parse).any(can_admit) {
        return None;
    }
    let message = format!(
        "{} has no certificate of a CA, so no client can log in with a certificate; put the CA \
         that issues them into the file",
        files.path(CLIENT_CA)
    );
    let (effect, judge, kind) = (TlsEffect::Doubtful, Judge::Itself, FaultKind::Issuer);
    Some(TlsFault { message, effect, judge, kind })
}

fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    parse_x509_certificate(certificate).ok().map(|(_, parsed)| parsed)
}

/// Returns the kind of a refusal, and its reason with the remedy. The text has no present time, so
/// that the log does not repeat it.
fn explain(error: &Error, judge: Judge) -> (FaultKind, String) {
    use CertificateError as Refusal;
    let refusal = match error {
        Error::InvalidCertificate(refusal) => Some(refusal),
        _ => None,
    };
    let (kind, reason) = match refusal {
        Some(Refusal::Expired | Refusal::ExpiredContext { .. }) => {
            (FaultKind::Validity, "it or one of its issuers has expired; replace it")
        }
        Some(Refusal::NotValidYet | Refusal::NotValidYetContext { .. }) => (
            FaultKind::Validity,
            "it or one of its issuers is not valid yet; wait, or correct this machine's clock",
        ),
        Some(Refusal::InvalidPurpose | Refusal::InvalidPurposeContext { .. }) => {
            let reason = if judge == Judge::Frontends {
                "its extendedKeyUsage, and that of its issuers, must allow both serverAuth and \
                 clientAuth; get such a certificate. One for servers only belongs in server.crt"
            } else {
                "its extendedKeyUsage lacks serverAuth; get a certificate for servers"
            };
            (FaultKind::Usage, reason)
        }
        Some(Refusal::UnknownIssuer | Refusal::BadSignature) => (
            FaultKind::Issuer,
            "its issuer is not known; append the intermediate certificates to the file, or add \
             its CA to ca.crt. An issuer with an RSA key below 2048 bits does not count",
        ),
        Some(Refusal::NotValidForName | Refusal::NotValidForNameContext { .. }) => {
            (FaultKind::Name, "it is for another host; make one for this frontend")
        }
        Some(
            Refusal::UnsupportedSignatureAlgorithmContext { .. }
            | Refusal::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
        ) => (
            FaultKind::Other,
            "the algorithm of its signature is not supported; get one that is signed with ECDSA, \
             Ed25519 or RSA with SHA-2",
        ),
        _ => {
            let reason = format!("a handshake with it fails ({error}); get another certificate");
            return (FaultKind::Other, reason);
        }
    };
    (kind, reason.to_owned())
}

/// Checks that changed files have no fault that those in use lack. A fault that both have does no
/// new harm, and must not keep a certificate from being renewed.
pub(super) fn check_none_added(old: &Credentials, new: &Credentials) -> Result<(), String> {
    let file = |credentials: &Credentials| credentials.presented.as_ref().map(|one| one.file);
    // An operator who gives clients another file means other names, and often another CA.
    let is_other_file = file(old) != file(new);
    let issuer = |credentials: &Credentials| {
        let own = parse(credentials.presented.as_ref()?.chain.first()?)?;
        Some(own.issuer().as_raw().to_vec())
    };
    let is_tolerated = |fault: &TlsFault| {
        let is_same = |known: &TlsFault| {
            let is_worse = fault.effect != known.effect && fault.effect != TlsEffect::Doubtful;
            (known.judge, known.kind) == (fault.judge, fault.kind) && !is_worse
        };
        match (fault.judge, fault.kind) {
            // A certificate may have expired since it was read.
            (Judge::Frontends, FaultKind::Validity) => old.node_chain == new.node_chain,
            (_, FaultKind::Validity) => old.presented == new.presented,
            // Clients have copies of their own, which may be newer.
            (_, FaultKind::IssuerValidity) => true,
            (Judge::Clients, FaultKind::Issuer | FaultKind::Name) if is_other_file => true,
            // Clients may know another issuer, although this frontend does not.
            (Judge::Clients, FaultKind::Issuer) if issuer(old) != issuer(new) => true,
            // Most clients accept more than rustls does, such as a CA's certificate for a server.
            (Judge::Clients, FaultKind::Other) => true,
            _ => old.faults.iter().any(is_same),
        }
    };
    match new.faults.iter().find(|fault| !is_tolerated(fault)) {
        Some(fault) => Err(fault.message.clone()),
        None => Ok(()),
    }
}

/// Checks that a renewed certificate is still for the hosts by which clients call: each of `names`
/// that the old one has, and at least one of all its hosts.
pub(super) fn check_names_kept(
    old: &PresentedChain,
    new: &PresentedChain,
    names: &[String],
) -> Result<(), String> {
    let (Some(old_own), Some(new_own)) = (old.chain.first(), new.chain.first()) else {
        return Ok(());
    };
    if old.file != new.file {
        return Ok(());
    }

    let old_hosts = hosts(old_own);
    let shares_host = old_hosts.iter().any(|host| is_for(new_own, host))
        || hosts(new_own).iter().any(|host| is_for(old_own, host) || old_hosts.contains(host));
    let mut lost = if shares_host { names.to_vec() } else { old_hosts };
    if shares_host {
        lost.retain(|name| is_for(old_own, name) && !is_for(new_own, name));
    }
    if lost.is_empty() {
        return Ok(());
    }
    Err(format!(
        "the new {} is not for {}, so clients that call by that name would refuse it; make one \
         with the names of the old one, or restart the frontend to drop them",
        new.file,
        lost.join(", ")
    ))
}

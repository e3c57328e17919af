//! TLS connections of commands.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use hyper_util::rt::TokioIo;
use quorate::config::encoding;
use quorate::config::secrets::shown_path;
use quorate::security::Names;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint, Error, Uri};
use tower::service_fn;

/// The protocol that gRPC needs: HTTP/2.
const GRPC: &[u8] = b"h2";
/// Time limit for a connection to one address of a host.
const ADDRESS_TIMEOUT: Duration = Duration::from_millis(1500);

/// Returns the settings for TLS connections. The CA of the frontends is in `ca_file`, or else among
/// those that the operating system trusts. `certificate` is the file with the user's certificate;
/// its key is in the file beside it with the ending `key`.
///
/// # Errors
/// If a file cannot be used, or this machine trusts no CA.
pub fn config(ca_file: Option<&Path>, certificate: Option<&Path>) -> anyhow::Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    match ca_file {
        Some(file) => {
            for authority in certificates(file)? {
                let wrong = || format!("{} contains a certificate that is no CA", file.display());
                roots.add(authority).with_context(wrong)?;
            }
        }
        None => {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            ensure!(!roots.is_empty(), "this machine trusts no CA; name one with --ca-file");
        }
    }
    let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots);
    let Some(file) = certificate else { return Ok(builder.with_no_client_auth()) };
    let key_file = file.with_extension("key");
    // The error could contain a part of the key.
    let key =
        pem(&key_file).ok().and_then(|pem| PrivateKeyDer::from_pem_slice(pem.as_bytes()).ok());
    let key = key.with_context(|| format!("{} contains no private key", key_file.display()))?;
    let wrong = || format!("{} does not fit to its key", file.display());
    builder.with_client_auth_cert(certificates(file)?, key).with_context(wrong)
}

/// Returns the text of a file in PEM format.
fn pem(file: &Path) -> io::Result<String> {
    Ok(encoding::decode_lossy(&std::fs::read(file)?).into_owned())
}

fn certificates(file: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let wrong = || format!("cannot read certificates from {}", shown_path(file));
    let pem = pem(file).with_context(wrong)?;
    // The error could contain a line of a key in the same file.
    let found = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>().ok();
    let found = found.with_context(|| format!("{}: it is not in PEM format", wrong()))?;
    ensure!(!found.is_empty(), "{} contains no certificate in PEM format", file.display());
    Ok(found)
}

/// Connects to a gRPC port with TLS. The endpoint has the scheme `http`, as without TLS.
///
/// # Errors
/// If the address does not answer, or has no valid certificate.
pub async fn connect(endpoint: &Endpoint, config: ClientConfig) -> Result<Channel, Error> {
    // The time limit of the endpoint must not include the look-up. `dial` reports a failed one.
    let names = Names::default();
    let _ = names.addresses(host(endpoint.uri())).await;
    let connector = service_fn(move |uri: Uri| dial(config.clone(), names.clone(), uri));
    endpoint.connect_with_connector(connector).await
}

/// Returns the host of a URI, without the brackets around an IPv6 address.
fn host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_start_matches('[').trim_end_matches(']')
}

/// Opens a connection for gRPC.
async fn dial(
    mut config: ClientConfig,
    names: Names,
    uri: Uri,
) -> io::Result<TokioIo<TlsStream<TcpStream>>> {
    config.alpn_protocols = vec![GRPC.to_vec()];
    let host = host(&uri).to_owned();
    let port = uri.port_u16().ok_or_else(|| io::Error::other("the port is missing"))?;
    let stream = names.connect(&host, port, ADDRESS_TIMEOUT).await?;
    let name = ServerName::try_from(host).map_err(io::Error::other)?;
    let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await?;
    Ok(TokioIo::new(stream))
}

//! Explains a failed call: the service, the proxy, the causes, and the setting that helps.

use std::error::Error;
use std::io;

use object_store::client::{HttpError, HttpErrorKind};
use reqwest::Url;
use rustls::CertificateError;

use super::Options;

/// Maximum number of causes of an error that are examined.
const CAUSES_MAX: usize = 16;

/// A call without an answer. Its text has only scheme, host and port of a URL, because the other
/// parts may have secrets.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct CallError {
    message: String,
    kind: HttpErrorKind,
    is_unsent: bool,
    is_lasting: bool,
}

impl CallError {
    pub(super) fn lasting(message: String) -> Self {
        Self { message, kind: HttpErrorKind::Unknown, is_unsent: false, is_lasting: true }
    }

    pub(super) fn invalid(error: &(dyn Error + 'static)) -> Self {
        Self::lasting(format!("cannot make a request of URL and login: {}", causes(error)))
    }

    /// Returns the error of this type among an error and its causes.
    pub fn within<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a Self> {
        find(error)
    }

    /// Returns whether no connection was made, so that the service has got nothing.
    pub fn is_unsent(&self) -> bool {
        self.is_unsent
    }

    /// Returns whether the call will fail again until somebody changes a setting.
    pub fn is_lasting(&self) -> bool {
        self.is_lasting
    }

    /// Converts the error for the library of stores, which repeats none of an unknown kind.
    pub(super) fn for_store(self) -> HttpError {
        HttpError::new(if self.is_lasting { HttpErrorKind::Unknown } else { self.kind }, self)
    }
}

/// Returns an error and its causes. `source` of an `io::Error` would skip the error in it.
fn chain<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    let next = |error: &&'a (dyn Error + 'static)| -> Option<&'a (dyn Error + 'static)> {
        match (*error).downcast_ref::<io::Error>() {
            Some(error) => Some(error.get_ref()?),
            None => (*error).source(),
        }
    };
    std::iter::successors(Some(error), next).take(CAUSES_MAX)
}

fn find<'a, T: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a T> {
    chain(error).find_map(|cause| cause.downcast_ref())
}

/// Returns the texts of an error and its causes, without those that only wrap another one.
pub(super) fn causes(error: &(dyn Error + 'static)) -> String {
    let telling = chain(error).filter(|cause| {
        let wraps = cause.is::<HttpError>()
            || cause.is::<reqwest::Error>()
            || cause.is::<hyper_util::client::legacy::Error>();
        !wraps || cause.source().is_none()
    });
    let mut texts: Vec<_> = telling.map(ToString::to_string).collect();
    texts.dedup();
    texts.join(": ")
}

/// Returns whether a connection has ended between a request and its answer.
pub(super) fn is_broken(error: &HttpError) -> bool {
    find::<reqwest::Error>(error)
        .is_some_and(|error| error.is_request() && !error.is_connect() && !error.is_timeout())
}

impl Options {
    pub(super) fn refusal(&self, url: &Url, cause: &str) -> CallError {
        let origin = |url: &Url| url.origin().ascii_serialization();
        let proxy = self.proxies.find(url).and_then(|proxy| proxy.url.as_ref());
        let way = proxy.map_or(String::new(), |url| format!(" through the proxy {}", origin(url)));
        CallError::lasting(format!("cannot call {}{way}: {cause}", origin(url)))
    }

    pub(super) fn explain(&self, url: &Url, error: &HttpError) -> CallError {
        let (tls, ca) = (find::<rustls::Error>(error), &self.ca_setting);
        let mut advice = match tls {
            Some(rustls::Error::InvalidCertificate(why)) => match why {
                CertificateError::NotValidForName
                | CertificateError::NotValidForNameContext { .. } => {
                    "use a host name that the certificate has".to_owned()
                }
                CertificateError::ExpiredContext { .. }
                | CertificateError::NotValidYetContext { .. } => {
                    "renew the certificate, or set this machine's clock".to_owned()
                }
                _ if matches!(self.trust, super::Trust::Machine(_)) => {
                    format!("name its CA in {ca}, or for all services in SSL_CERT_FILE")
                }
                _ => format!("name its CA in {ca}"),
            },
            Some(_) => "check that this port offers TLS 1.2 or 1.3".to_owned(),
            None => self.proxies.advice(url),
        };
        let is_unsent = find::<reqwest::Error>(error).is_some_and(reqwest::Error::is_connect);
        if error.kind() == HttpErrorKind::Timeout {
            let (name, limit) = match is_unsent {
                true => ("CONNECT_TIMEOUT", self.connect_timeout),
                false => ("TIMEOUT", self.timeout),
            };
            advice += &match &self.store {
                Some(store) => format!("; {}{name} sets the time limit", store.prefix),
                None => format!("; the time limit is {limit:?}"),
            };
        }
        let is_lasting = is_unsent
            && matches!(
                tls,
                Some(rustls::Error::InvalidCertificate(_) | rustls::Error::InvalidMessage(_))
            );
        let message = self.refusal(url, &format!("{}; {advice}", causes(error))).message;
        CallError { message, kind: error.kind(), is_unsent, is_lasting }
    }
}

//! Applies the settings that the library of object stores defines, such as `AWS_TIMEOUT`.

use std::sync::Arc;
use std::time::Duration;

use object_store::{ClientConfigKey as Key, ClientOptions};
use rand::seq::SliceRandom;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Certificate, ClientBuilder, Url};

use super::proxies::{Proxies, Proxy};
use super::{CallError, Options, Trust};
use crate::config::encoding;

/// The usual time limit for a request, including the content.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone)]
pub struct Settings {
    /// The beginning of the store's variables, such as `AWS_`.
    pub prefix: String,
    values: ClientOptions,
}

impl Options {
    /// Creates the settings for a store. `bundle` is the path of a file with further CAs. Other
    /// programs share its variable, so a wrong one matters only if a certificate is refused.
    pub fn of_store(
        prefix: &str,
        values: &ClientOptions,
        bundle: Option<&str>,
    ) -> Result<Self, CallError> {
        let prefix = prefix.to_ascii_uppercase();
        let store = Settings { prefix: prefix.clone(), values: values.clone() };
        let timeout = store.time(Key::Timeout)?.unwrap_or(TIMEOUT);
        let mut options = Self::new(timeout, &format!("{prefix}CA_BUNDLE"));
        let mut own = bundle.map_or(Ok(Vec::new()), Self::read_bundle).unwrap_or_else(|why| {
            options.ca_setting += &format!(" ({why})");
            Vec::new()
        });
        let proxy = |text: &str| {
            Some(Proxy::new(store.name(Key::ProxyUrl), text)).filter(|proxy| proxy.url.is_some())
        };
        if let Some(proxy) = store.get(Key::ProxyUrl, "a URL", proxy)? {
            let list = values.get_config_value(&Key::ProxyExcludes).unwrap_or_default();
            options.proxies = Arc::new(Proxies::one(proxy, store.name(Key::ProxyExcludes), &list));
            let parse = |text: &str| Certificate::from_pem(text.as_bytes()).ok();
            own.extend(store.get(Key::ProxyCaCertificate, "a certificate", parse)?);
        }
        let is_alone = store.flag(Key::NoSystemCertificates)?;
        Ok(Self {
            trust: if is_alone { Trust::Only(own) } else { Trust::Machine(own) },
            connect_timeout: store.time(Key::ConnectTimeout)?.unwrap_or(options.connect_timeout),
            follows_redirects: true,
            store: Some(store),
            ..options
        })
    }

    /// Returns the usable CAs in a file. Blocks.
    pub fn read_bundle(path: &str) -> Result<Vec<Certificate>, String> {
        use rustls::pki_types::CertificateDer;
        use rustls::pki_types::pem::PemObject;
        let bytes = encoding::read_bytes(std::path::Path::new(path));
        let path = crate::config::secrets::shown_path(std::path::Path::new(path));
        let bytes = bytes.map_err(|error| format!("cannot read {path}: {error}"))?;
        let text = encoding::decode_lossy(&bytes);
        let found = CertificateDer::pem_slice_iter(text.as_bytes()).map_while(Result::ok);
        let found = found.filter(|one| rustls::RootCertStore::empty().add(one.clone()).is_ok());
        let found: Vec<_> = found.filter_map(|one| Certificate::from_der(&one).ok()).collect();
        match found.is_empty() {
            true => Err(format!("{path} has no certificate in PEM format")),
            false => Ok(found),
        }
    }
}

impl Settings {
    fn name(&self, key: Key) -> String {
        format!("{}{}", self.prefix, key.as_ref().to_ascii_uppercase())
    }

    fn get<T>(
        &self,
        key: Key,
        form: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, CallError> {
        let wrong = || CallError::lasting(format!("{} must be {form}", self.name(key)));
        self.values.get_config_value(&key).map(|text| parse(&text).ok_or_else(wrong)).transpose()
    }

    fn time(&self, key: Key) -> Result<Option<Duration>, CallError> {
        self.get(key, "a time such as 30s", |text| humantime::parse_duration(text).ok())
    }

    fn number<T: std::str::FromStr>(&self, key: Key) -> Result<Option<T>, CallError> {
        self.get(key, "a number", |text| text.parse().ok())
    }

    fn flag(&self, key: Key) -> Result<bool, CallError> {
        let parse = |text: &str| match text.to_ascii_lowercase().as_str() {
            "1" | "true" | "on" | "yes" | "y" => Some(true),
            "0" | "false" | "off" | "no" | "n" => Some(false),
            _ => None,
        };
        Ok(self.get(key, "true or false", parse)?.unwrap_or(false))
    }

    /// Returns the reason why a URL must not be called, if there is one.
    pub fn objection(&self, url: &Url) -> Option<String> {
        let is_allowed = url.scheme() == "https" || self.flag(Key::AllowHttp).unwrap_or(false);
        (!is_allowed)
            .then(|| format!("it has no TLS; use https, or set {}=true", self.name(Key::AllowHttp)))
    }

    /// Applies the settings that only stores have.
    pub fn tune(&self, mut builder: ClientBuilder) -> Result<ClientBuilder, CallError> {
        if let Some(agent) = self.values.get_config_value(&Key::UserAgent) {
            builder = builder.user_agent(agent);
        }
        if let Some(time) = self.time(Key::ReadTimeout)? {
            builder = builder.read_timeout(time);
        }
        if let Some(time) = self.time(Key::PoolIdleTimeout)? {
            builder = builder.pool_idle_timeout(time);
        }
        if let Some(count) = self.number(Key::PoolMaxIdlePerHost)? {
            builder = builder.pool_max_idle_per_host(count);
        }
        if let Some(time) = self.time(Key::Http2KeepAliveTimeout)? {
            builder = builder.http2_keep_alive_timeout(time);
        }
        if self.flag(Key::Http2Only)? {
            builder = builder.http2_prior_knowledge();
        } else if self.flag(Key::Http1Only)? {
            builder = builder.http1_only();
        }
        if self.flag(Key::RandomizeAddresses)? {
            builder = builder.dns_resolver(Arc::new(Shuffled));
        }
        Ok(builder
            .http2_keep_alive_interval(self.time(Key::Http2KeepAliveInterval)?)
            .http2_keep_alive_while_idle(self.flag(Key::Http2KeepAliveWhileIdle)?)
            .http2_max_frame_size(self.number::<u32>(Key::Http2MaxFrameSize)?)
            .tls_danger_accept_invalid_certs(self.flag(Key::AllowInvalidCertificates)?)
            .https_only(!self.flag(Key::AllowHttp)?)
            // Files are read as they are stored.
            .no_gzip()
            .no_brotli()
            .no_zstd()
            .no_deflate())
    }
}

/// Spreads the connections over all addresses of a store.
struct Shuffled;

impl Resolve for Shuffled {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let mut found: Vec<_> = tokio::net::lookup_host((name.as_str(), 0)).await?.collect();
            found.shuffle(&mut rand::rng());
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

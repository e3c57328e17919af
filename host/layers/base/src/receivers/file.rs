//! Parses the file with the receivers, and finds the secrets in it.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::Url;
use reqwest::header::{AUTHORIZATION, HeaderValue};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use super::{Receiver, Scheme, Sections, TIMEOUT_MAX, request};
use crate::config::encoding;
use crate::config::reader::values::{self, Environment, Line, Parsed, Values};
use crate::config::secrets::{is_login, shown_path};
use crate::outside::is_loopback;

/// The names that a section can have once, and those that it can repeat.
const SINGLE: [&str; 6] = ["url", "token", "ca_file", "timeout", "max_requests", "signature"];
const REPEATABLE: [&str; 8] = [
    "modules",
    "owner",
    "secret_header",
    "public_header",
    "module_headers",
    "public_id",
    "secret",
    "signature_secret",
];
/// The usual time limit for a request.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The usual and the highest limit of requests in flight.
const REQUESTS: usize = 16;
const REQUESTS_MAX: usize = 1024;
/// Length in bytes from which a part of a URL or a user counts as a secret, unless it is declared.
const SECRET_BYTES_MIN: usize = 12;

/// Returns the receivers. With `is_insecure`, their secrets may cross the network without TLS.
pub(super) fn parse(
    text: &str,
    environment: Environment,
    is_insecure: bool,
) -> anyhow::Result<Parsed<Sections>> {
    let (mut all, mut values) = (Sections::new(), Values::new(text, environment));
    for (number, title, lines) in values.sections(text, "[receiver]")? {
        let place = format!("the section in line {number}");
        let receiver = section(title, lines, &values).context(place.clone())?;
        receiver.check(is_insecure).context(place.clone())?;

        // This is no error, because a refused file would leave a removed module its receiver.
        if receiver.modules.is_empty() && receiver.signing_keys.is_empty() {
            values
                .warnings
                .push(format!("{place} has no use; add modules, or secret for webhooks"));
        }
        let is_new = all.insert(receiver.name.clone(), Arc::new(receiver)).is_none();
        ensure!(is_new, "line {number} repeats a section; give it another title");
    }
    Ok((all, values.warnings))
}

fn section(name: String, mut lines: Vec<Line>, values: &Values) -> anyhow::Result<Receiver> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    ensure!(name.chars().all(is_plain), "use letters, digits, _ and - in the title");
    let mut receiver =
        Receiver { name, timeout: TIMEOUT, requests_max: REQUESTS, ..Receiver::default() };

    // These lines decide how secrets are read.
    lines.sort_by_key(|(_, name, _)| name != "signature" && name != "public_id");
    let (known, mut seen) = ([&SINGLE[..], &REPEATABLE[..]].concat(), Vec::new());
    for (number, name, value) in &lines {
        let name = name.as_str();
        ensure!(
            known.contains(&name),
            "line {number} has an unknown name; use {}",
            known.join(", ")
        );
        if value.is_empty() {
            continue;
        }
        let is_repeated = SINGLE.contains(&name) && seen.contains(&name);
        ensure!(!is_repeated, "line {number} repeats {name}; remove one of the lines");
        seen.push(name);

        let parts = match name {
            "owner" => values.list(*number, value),
            "modules" | "module_headers" | "secret" => {
                value.split_whitespace().flat_map(values::parts).collect()
            }
            _ => vec![value.as_str()],
        };
        for part in parts {
            receiver.set(name, part).with_context(|| format!("line {number}"))?;
        }
    }
    Ok(receiver)
}

impl Receiver {
    fn set(&mut self, name: &str, value: &str) -> anyhow::Result<()> {
        ensure!(!value.contains(char::is_control), "remove the control character from the value");
        match name {
            "url" => {
                let url = Url::parse(value).ok().filter(|url| {
                    ["http", "https"].contains(&url.scheme())
                        && (url.username(), url.password()) == ("", None)
                });
                let url = url.context("write http:// or https://, without a login")?;
                for secret in self.secrets_in(&url) {
                    self.secrets.add(&secret);
                }
                self.url = Some(url);
            }
            "token" => self.add_header("authorization", &format!("Bearer {value}"), true)?,
            // Neither name nor value tells whether a header is secret, so there is no default.
            "secret_header" | "public_header" => {
                let (header, value) = value.split_once(':').context("write Name: value")?;
                self.add_header(header.trim(), value.trim(), name == "secret_header")?;
            }
            "module_headers" => self.module_headers.push(request::header_name(value)?),
            "public_id" => self.public_ids.push(value.to_owned()),
            "ca_file" => self.authorities = authorities(Path::new(value))?,
            "timeout" => {
                let time = humantime::parse_duration(value).ok();
                let time = time.filter(|time| !time.is_zero() && *time <= TIMEOUT_MAX);
                self.timeout = time.context("write a time such as 30s, up to 10m")?;
            }
            "max_requests" => {
                let count =
                    value.parse::<usize>().ok().filter(|it| (1..=REQUESTS_MAX).contains(it));
                self.requests_max =
                    count.with_context(|| format!("write a number from 1 to {REQUESTS_MAX}"))?;
            }
            "modules" if value.contains('*') => bail!("there is no wildcard; name each module"),
            "modules" => self.modules.push(value.to_owned()),
            "owner" => self.owners.push(value.to_owned()),
            "signature" => self.scheme = Some(Scheme::named(value)?),
            "secret" => self.signing_keys.push(Scheme::Standard.key(value)?),
            _ => {
                let scheme = self.scheme.context("add signature = standard, stripe or github")?;
                self.verifying_keys.push(scheme.key(value)?);
            }
        }
        if name.ends_with("secret") {
            self.secrets.add(value.trim_start_matches("whsec_"));
        }
        Ok(())
    }

    fn add_header(&mut self, name: &str, text: &str, is_secret: bool) -> anyhow::Result<()> {
        let name = request::header_name(name)?;
        let value = HeaderValue::from_bytes(text.as_bytes()).ok();
        let mut value = value.context("remove the control character from the value")?;
        value.set_sensitive(is_secret || name == AUTHORIZATION);

        if let Some((scheme, login)) = text.split_once(' ')
            && name == AUTHORIZATION
        {
            self.secrets.add(login);
            if scheme.eq_ignore_ascii_case("basic") {
                let decoded = STANDARD.decode(login.trim()).unwrap_or_default();
                let decoded = String::from_utf8_lossy(&decoded);
                let (user, password) = decoded.split_once(':').unwrap_or_default();
                self.secrets.add(password);
                // Some services take their key as the user.
                if password.is_empty() || self.seems_secret("", user) {
                    self.secrets.add(user);
                }
            }
        } else if value.is_sensitive() {
            self.secrets.add(text);
        }
        let is_new = self.headers.insert(name, value).is_none();
        ensure!(is_new, "an earlier line sets the same header; remove one of the lines");
        Ok(())
    }

    fn check(&self, is_insecure: bool) -> anyhow::Result<()> {
        ensure!(self.scheme.is_none() || !self.verifying_keys.is_empty(), "add signature_secret");
        ensure!(self.url.is_some() || self.scheme.is_some(), "add url, or signature");
        let Some(url) = self.url.as_ref().filter(|url| url.scheme() == "http") else {
            return Ok(());
        };
        ensure!(self.authorities.is_empty(), "ca_file needs https://");

        // The events of webhooks are signed, so their URL need not be a secret.
        let has_secret = self.headers.values().any(HeaderValue::is_sensitive)
            || !self.modules.is_empty() && !self.secrets_in(url).is_empty();
        ensure!(
            !has_secret || is_insecure || is_loopback(url),
            "a token, or a secret in a header or the url, could be read on the way; use https://"
        );
        Ok(())
    }

    /// Returns whether a value may be a secret. The name is in lower case, or empty.
    fn seems_secret(&self, name: &str, value: &str) -> bool {
        let is_long = value.len() >= SECRET_BYTES_MIN && !name.contains("version");
        let is_public = self.public_ids.iter().any(|id| id == value);
        (is_login(name) || name.contains("auth") || is_long) && !is_public
    }

    /// Returns the parameters and the segments of the path that may be secrets.
    fn secrets_in(&self, url: &Url) -> Vec<String> {
        let is_word = |text: &str| text.chars().all(|c| c.is_ascii_lowercase() || "-_".contains(c));
        let segments = url.path().split('/').filter(|it| self.seems_secret("", it) && !is_word(it));
        let mut found = Vec::from_iter(segments.map(str::to_owned));
        for (name, value) in url.query_pairs() {
            // A parameter without a value, as in `?KEY`, may be a secret itself.
            if value.is_empty() && self.seems_secret("", &name) {
                found.push(name.into_owned());
            } else if self.seems_secret(&name.to_lowercase(), &value) && !value.is_empty() {
                found.push(value.into_owned());
            }
        }
        found
    }
}

fn authorities(path: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let shown = shown_path(path);
    let bytes = encoding::read_bytes(path).with_context(|| format!("cannot read {shown}"))?;
    let pem = encoding::decode_lossy(&bytes);
    // The error could contain a line of a key in the same file.
    let found = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>();
    let found = found.unwrap_or_default();
    let (usable, unusable) = RootCertStore::empty().add_parsable_certificates(found.clone());
    ensure!(usable > 0 && unusable == 0, "{shown} must have certificates of CAs, in PEM format");
    Ok(found)
}

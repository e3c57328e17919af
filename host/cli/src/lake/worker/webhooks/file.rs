//! Parses the file with the receivers: one section for each.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail, ensure};
use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate::config::reader::{self, Entry};
use quorate::outside::Trust;
use reqwest::Url;

use super::{Receiver, Sections};
use crate::client::tls;
use crate::lake::worker::values::{self, Environment, Parsed, Values};

/// The lengths of a secret that Standard Webhooks allows.
const SECRET_BYTES: RangeInclusive<usize> = 24..=64;

/// Returns the receivers by the titles of their sections, in lower case.
pub fn parse(text: &str, environment: Environment) -> anyhow::Result<Parsed<Sections>> {
    let (mut found, mut values) = (Vec::new(), Values::new(text, environment));
    for (number, entry) in reader::entries(text) {
        match entry {
            Entry::Section(title) => {
                found.push((number, title.to_lowercase(), Receiver::default()))
            }
            Entry::Other => bail!("line {number} is neither [receiver] nor name = value"),
            Entry::Pair(name, value) => {
                let name = name.to_lowercase();
                let value = values.one(number, &name, value)?;
                let outside = || format!("line {number} needs a section: [receiver]");
                let (.., receiver) = found.last_mut().with_context(outside)?;
                let parts = match name.as_str() {
                    "token" | "ca_file" | "owner" if value.is_empty() => Vec::new(),
                    "owner" => values.list(number, &value),
                    "secret" => value.split_whitespace().flat_map(values::parts).collect(),
                    _ => vec![value.as_str()],
                };
                for part in parts {
                    set(receiver, &name, part.to_owned())
                        .with_context(|| format!("line {number}"))?;
                }
            }
        }
    }
    let mut all = Sections::new();
    for (number, title, receiver) in found {
        check(&title, &receiver).with_context(|| format!("the section in line {number}"))?;
        ensure!(all.insert(title, Arc::new(receiver)).is_none(), "line {number} repeats a section");
    }
    Ok((all, values.warnings))
}

fn set(receiver: &mut Receiver, name: &str, value: String) -> anyhow::Result<()> {
    ensure!(!value.contains(char::is_control), "the value has a control character");
    match name {
        "url" if receiver.url.is_none() => {
            let url = Url::parse(&value).ok().filter(|url| {
                ["http", "https"].contains(&url.scheme())
                    && (url.username(), url.password()) == ("", None)
            });
            receiver.url = Some(url.context("write http:// or https://, without a login")?);
        }
        "secret" => {
            let bytes = value.strip_prefix("whsec_").and_then(|rest| STANDARD.decode(rest).ok());
            let bytes = bytes.filter(|bytes| SECRET_BYTES.contains(&bytes.len()));
            let bytes = bytes.context("write whsec_ and the output of openssl rand -base64 32")?;
            receiver.secrets.push(hmac::Key::new(hmac::HMAC_SHA256, &bytes));
        }
        "token" if receiver.token.is_none() => receiver.token = Some(value),
        "ca_file" if receiver.trust.is_none() => {
            let settings = tls::config(Some(Path::new(&value)), None)?;
            receiver.trust = Some(Trust::Settings(Box::new(settings)));
        }
        "owner" => receiver.owners.push(value),
        _ => bail!("a section can have url, token and ca_file once, and secret and owner"),
    }
    Ok(())
}

fn check(title: &str, receiver: &Receiver) -> anyhow::Result<()> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    ensure!(title.chars().all(is_plain), "use letters, digits, _ and - in the title");
    let url = receiver.url.as_ref().context("add url")?;
    ensure!(!receiver.secrets.is_empty(), "add secret");
    if url.scheme() == "http" {
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let is_here = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        ensure!(is_here || receiver.token.is_none(), "token needs https://");
        ensure!(receiver.trust.is_none(), "ca_file needs https://");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_can_have_several_secrets_or_owners() {
        let secret = format!("whsec_{}", "A".repeat(32));
        for (separator, owners) in [(", ", "a, b"), (" ", "\"a\", \"b\""), (";", "[a,b] ; ours")] {
            let text = format!(
                "[a]\nurl = http://far\ntoken =\nsecret = {secret}{separator}{secret}\n\
                 owner = {owners}\nowner = 'c, d'"
            );
            let (all, _) = parse(&text, |_| None).expect("the file is right");
            assert_eq!((all["a"].secrets.len(), &all["a"].token), (2, &None));
            assert_eq!(all["a"].owners, ["a", "b", "c, d"]);
        }
    }

    #[test]
    fn a_wrong_line_is_named_without_its_text() {
        let good = format!("[a]\nurl = http://far/hidden\nsecret = whsec_{}\n", "A".repeat(32));
        assert!(parse(&good, |_| None).is_ok());
        for (text, wanted) in [
            ("secret = hidden", "line 1 needs a section"),
            ("[a]\nhidden", "line 2 is neither"),
            ("[a]\nurl = file:///hidden", "write http://"),
            ("[a]\nurl = http://a:hidden@far", "without a login"),
            ("[a]\nurl = http://far/hidden", "add secret"),
            ("[a]\nsecret = whsec_hiddenAA", "openssl rand"),
            (&format!("{good}url = http://hidden"), "line 4: a section can have"),
            (&format!("{good}token = hidden"), "token needs https://"),
            (&good.repeat(2), "line 4 repeats"),
        ] {
            let error = format!("{:#}", parse(text, |_| None).err().expect("the file is wrong"));
            assert!(error.contains(wanted) && !error.contains("hidden"), "{error}");
        }
    }
}

//! Chooses the proxy for a URL.

use std::net::IpAddr;

use hyper_util::client::proxy::matcher::Matcher;
use reqwest::Url;

/// A proxy. There is no `Debug`, so that its login cannot be logged.
#[derive(Clone)]
pub struct Proxy {
    setting: String,
    /// `None` if the setting has no URL. Calls then go directly.
    pub url: Option<Url>,
}

pub struct Proxies {
    http: Option<Proxy>,
    https: Option<Proxy>,
    /// Matches the hosts that are no exceptions.
    hosts: Matcher,
    /// The name of the setting with the exceptions.
    exceptions: String,
}

impl Proxy {
    pub fn new(setting: String, text: &str) -> Self {
        let (scheme, rest) = text.trim().split_once("://").unwrap_or(("http", text.trim()));
        // With these characters, a part of the password would count as the host.
        let (login, host) = rest.split_at(rest.rfind('@').unwrap_or(0));
        let login = ['/', '\\', '?', '#'].into_iter().fold(login.to_owned(), |login, sign| {
            login.replace(sign, &format!("%{:02X}", u32::from(sign)))
        });
        Self { setting, url: Url::parse(&format!("{scheme}://{login}{host}")).ok() }
    }
}

impl Proxies {
    /// Reads the usual variables. A proxy cannot reach this machine by a loopback address.
    pub fn of(variable: impl Fn(&str) -> Option<String>) -> Self {
        let get = |name: &str| {
            let mut names = [name.to_owned(), name.to_ascii_lowercase()].into_iter();
            let found = names.find_map(|name| variable(&name).map(|value| (name, value)));
            found.filter(|(_, value)| !value.is_empty())
        };
        let proxy = |name: &str| {
            get(name).or_else(|| get("ALL_PROXY")).map(|(name, text)| Proxy::new(name, &text))
        };
        let (exceptions, list) = get("NO_PROXY").unwrap_or(("NO_PROXY".to_owned(), String::new()));
        let hosts = all_but(&format!("{list},localhost,127.0.0.0/8,::1"));
        Self { http: proxy("HTTP_PROXY"), https: proxy("HTTPS_PROXY"), hosts, exceptions }
    }

    /// Uses one proxy for all hosts but those in `list`, the value of the setting `exceptions`.
    pub fn one(proxy: Proxy, exceptions: String, list: &str) -> Self {
        Self { http: Some(proxy.clone()), https: Some(proxy), hosts: all_but(list), exceptions }
    }

    pub fn find(&self, url: &Url) -> Option<&Proxy> {
        let proxy = if url.scheme() == "https" { self.https.as_ref() } else { self.http.as_ref() }?;
        self.hosts.intercept(&url.origin().ascii_serialization().parse().ok()?).map(|_| proxy)
    }

    /// Returns the advice for a URL that cannot be reached.
    pub fn advice(&self, url: &Url) -> String {
        let exceptions = &self.exceptions;
        match self.find(url) {
            Some(Proxy { setting, url: Some(_) }) => format!(
                "check {setting} (http://USER:PASSWORD@HOST:PORT), or add the host to {exceptions}"
            ),
            Some(Proxy { setting, url: None }) => {
                format!("{setting} is ignored, because it is no URL such as http://HOST:PORT")
            }
            None if is_loopback(url) => "check the address, and that the service runs".to_owned(),
            None => format!(
                "check the address; if it needs a proxy, see {}_PROXY and {exceptions}",
                url.scheme().to_ascii_uppercase()
            ),
        }
    }
}

/// Returns a matcher for the hosts that are not in a list.
fn all_but(list: &str) -> Matcher {
    let entries = list.split([',', ' ']).map(|entry| match entry {
        "*" => "*,0.0.0.0/0,::/0",
        _ => entry.trim_start_matches('*'),
    });
    Matcher::builder().all("http://unused").no(entries.collect::<Vec<_>>().join(",")).build_lossy()
}

/// Returns whether a URL names this machine by a loopback address.
pub fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

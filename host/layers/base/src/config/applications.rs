//! The settings for applications that call modules over HTTP.

use reqwest::Url;

use super::{Config, ConfigError, Settings, Value};

/// The limits of a frontend for clients without a login.
#[derive(Debug, Clone, Copy)]
pub struct VisitorLimits {
    /// The calls in a second of all visitors together.
    pub calls: u32,
    /// The calls in a second from one address.
    pub calls_per_address: u32,
    /// The open streams of all visitors together.
    pub streams: usize,
    /// The open streams of one address.
    pub streams_per_address: usize,
}

impl Config {
    /// Returns the values of the keys that begin with `max_visitor_`.
    pub fn visitor_limits(&self) -> VisitorLimits {
        visitor_limits(&self.settings).expect("the values were checked")
    }

    /// Returns whether `allowed_origins` has the value of a header `Origin`.
    pub fn allows_origin(&self, origin: &str) -> bool {
        origins(&self.settings).is_ok_and(|allowed| allowed.iter().any(|it| it == origin))
    }

    /// Returns the value of `max_event_streams`.
    pub fn max_event_streams(&self) -> usize {
        max_event_streams(&self.settings).expect("the value was checked")
    }
}

/// Checks the keys of this file.
pub(super) fn check(settings: &Settings) -> Result<(), ConfigError> {
    origins(settings).and(visitor_limits(settings)).map(drop)
}

fn visitor_limits(settings: &Settings) -> Result<VisitorLimits, ConfigError> {
    let value = |key| Value::of(settings, key);
    Ok(VisitorLimits {
        calls: value("max_visitor_calls").parsed("a number")?,
        calls_per_address: value("max_visitor_calls_per_address").parsed("a number")?,
        // The other half is left to users.
        streams: max_event_streams(settings)? / 2,
        streams_per_address: value("max_visitor_streams_per_address").parsed("a number")?,
    })
}

fn max_event_streams(settings: &Settings) -> Result<usize, ConfigError> {
    Value::of(settings, "max_event_streams").parsed("a number")
}

/// Returns the origins as browsers write them. There is no `*`: while `root` has no password, it
/// would give the cluster to every web page.
fn origins(settings: &Settings) -> Result<Vec<String>, ConfigError> {
    let value = Value::of(settings, "allowed_origins");
    let origin = |text: String| {
        let url = Url::parse(&text).ok().filter(|_| !text.contains('*'))?;
        if url.origin().is_tuple() {
            let origin = url.origin().ascii_serialization();
            return (url.as_str() == format!("{origin}/")).then_some(origin);
        }
        // The web view of an app has a scheme of its own, as in `tauri://localhost`.
        let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
        let origin = format!("{}://{}{port}", url.scheme(), url.host_str()?);
        let is_whole = url.as_str().trim_end_matches('/') == origin && url.scheme() != "file";
        is_whole.then(|| origin.to_ascii_lowercase())
    };
    let all: Option<_> = value.list().into_iter().map(origin).collect();
    all.ok_or_else(|| value.wrong("origins such as https://app.example.com, without path or *"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::settings;

    #[test]
    fn an_origin_is_a_scheme_a_host_and_a_port() {
        let of = |value| Config::from_settings(&settings(&[("allowed_origins", value)]));
        let config = of("HTTPS://App.test:443/; http://localhost:8000").expect("they are origins");
        let asked = ["https://app.test", "http://localhost:8000", "http://app.test", "null", ""];
        assert_eq!(asked.map(|it| config.allows_origin(it)), [true, true, false, false, false]);
        let apps = of("capacitor://localhost; tauri://LocalHost/").expect("they are origins");
        let asked = ["capacitor://localhost", "tauri://localhost", "ionic://localhost"];
        assert_eq!(asked.map(|it| apps.allows_origin(it)), [true, true, false]);
        assert!(of("tauri://localhost/page").is_err());
        for wrong in ["*", "https://*.test", "app.test", "https://a.test/page", "file:///", "null"]
        {
            assert!(of(wrong).is_err(), "{wrong}");
        }
    }
}

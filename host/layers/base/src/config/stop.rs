//! The key `stop_delay_seconds`.

use std::net::IpAddr;
use std::time::Duration;

use super::{ConfigError, Value};

/// The default in seconds. Load balancers and Kubernetes usually turn away within it.
const DEFAULT_SECONDS: u64 = 5;
/// The greatest value. A stop must end within the time limits of `quorate stop` and of the service.
const SECONDS_MAX: u64 = 60;

/// The time for which a frontend that stops is not ready and still serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StopDelay(pub Duration);

impl StopDelay {
    /// Reads the value. A frontend that only its own machine can reach has no delay by default.
    pub(super) fn parse(value: &Value<'_>, bind_address: IpAddr) -> Result<Self, ConfigError> {
        let expected = format!("a number of seconds from 0 to {SECONDS_MAX}");
        let default = if bind_address.is_loopback() { 0 } else { DEFAULT_SECONDS };
        let seconds = value.optional(&expected)?.unwrap_or(default);
        if seconds > SECONDS_MAX {
            return Err(value.wrong(&expected));
        }
        Ok(Self(Duration::from_secs(seconds)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::settings;

    #[test]
    fn only_a_frontend_that_other_machines_reach_waits_by_default() {
        let seconds = |text: &str, address: [u8; 4]| {
            let settings = settings(&[("stop_delay_seconds", text)]);
            let value = Value::of(&settings, "stop_delay_seconds");
            StopDelay::parse(&value, address.into()).ok().map(|delay| delay.0.as_secs())
        };
        assert_eq!(seconds("", [127, 0, 0, 1]), Some(0));
        assert_eq!(seconds("", [0, 0, 0, 0]), Some(5));
        assert_eq!(seconds("0", [10, 1, 3, 11]), Some(0));
        assert_eq!(seconds("60", [127, 0, 0, 1]), Some(60));
        assert_eq!(seconds("61", [127, 0, 0, 1]), None);
    }
}

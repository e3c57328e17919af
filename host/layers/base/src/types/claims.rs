//! The claims of a caller's token, on their way from the login to the log.

use std::fmt;
use std::sync::Arc;

use quorate_wire::access::Claims;
use quorate_wire::{Failure, errors};

/// Maximum size of the names and values of the claims in one command, in bytes. The log and the
/// backups keep them, and users choose some of them.
const COMMAND_CLAIMS_BYTES_MAX: usize = 4 << 10;

/// The facts that an identity provider has stated about a caller. `Debug` hides them, because they
/// are personal data.
#[derive(Clone, Default, PartialEq, Eq)]
pub enum CallerClaims {
    /// The caller has no token of a provider, or its command needs no claim.
    #[default]
    None,
    /// All claims of a verified token. The bytes of a caller leave them out, so no log gets them.
    OfToken(Arc<Claims>),
    /// The claims that the module of a command has named.
    OfCommand(Arc<Claims>),
}

impl CallerClaims {
    /// Returns all claims, if there are any.
    pub fn values(&self) -> Option<&Claims> {
        match self {
            Self::None => None,
            Self::OfToken(claims) | Self::OfCommand(claims) => Some(claims.as_ref()),
        }
    }

    /// Returns the value of a claim.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.values()?.get(name).map(String::as_str)
    }

    /// Returns the claims for a command of a module that names these.
    ///
    /// # Errors
    /// Fails if they are too large for the log.
    pub fn for_command(&self, names: &[String]) -> Result<Self, Failure> {
        let entry = |name: &String| Some((name.clone(), self.get(name)?.to_owned()));
        let named: Claims = names.iter().filter_map(entry).collect();
        let Some((largest, _)) = named.iter().max_by_key(|(_, value)| value.len()) else {
            return Ok(Self::None);
        };

        let bytes: usize = named.iter().map(|(name, value)| name.len() + value.len()).sum();
        if bytes > COMMAND_CLAIMS_BYTES_MAX {
            let message = format!(
                "the claims that the service reads have {bytes} bytes in this token, and a \
                 command can have {COMMAND_CLAIMS_BYTES_MAX}; shorten '{largest}' at the identity \
                 provider, and log in again"
            );
            return Err(Failure::of(errors::TOO_LARGE, message));
        }
        Ok(Self::OfCommand(Arc::new(named)))
    }
}

impl fmt::Debug for CallerClaims {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.values().into_iter().flat_map(Claims::keys)).finish()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate_wire::Codec;

    use super::*;
    use crate::types::Caller;

    fn token(email: &str) -> CallerClaims {
        let claims = [("email", email), ("phone_number", "555")];
        let claims = claims.map(|(name, value)| (name.to_owned(), value.to_owned()));
        CallerClaims::OfToken(Arc::new(Claims::from(claims)))
    }

    /// Logs can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_a_caller_have_only_the_claims_that_a_module_has_named() {
        let with = |claims| Caller { claims, ..Caller::root() };
        let without_claims = b"\x01\x04root\x01\x01\x00";
        assert_eq!(with(token("a@b")).pack(), without_claims);
        assert_eq!(with(token("a@b").for_command(&[]).unwrap()).pack(), without_claims);

        let caller = with(token("a@b").for_command(&["email".into(), "name".into()]).unwrap());
        assert_eq!(caller.pack(), b"\x01\x04root\x01\x01\x02\x01\x05email\x03a@b");
        assert!(!format!("{caller:?}").contains("a@b"));
        assert_eq!(Caller::unpack(&caller.pack()), Ok(caller));
    }

    #[test]
    fn a_command_is_refused_if_its_named_claims_are_too_large() {
        let longest = "x".repeat(COMMAND_CLAIMS_BYTES_MAX - "email".len());
        let claims = token(&longest).for_command(&["email".into()]).unwrap();
        assert_eq!(claims.get("email"), Some(longest.as_str()));

        let too_long = token(&format!("{longest}x"));
        assert!(errors::TOO_LARGE.is(&too_long.for_command(&["email".into()]).unwrap_err()));
        assert!(too_long.for_command(&["phone_number".into()]).is_ok());
    }
}

//! The user on whose behalf a command runs.

use std::sync::Arc;

use quorate_wire::roles::{ROOT_ROLE, ROOT_USER};
use quorate_wire::{Codec, DecodeError, Reader, Writer};

use super::claims::CallerClaims;

/// A user and the user's active roles. The default is [`NOBODY`](Self::NOBODY).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    /// The id of the user. An id is never reused. 0 is the host itself.
    pub id: u64,
    /// The name of the user. Empty for the host itself.
    pub name: String,
    /// The ids of the roles, in ascending order. For an external user, the ids of its security
    /// integration and of its groups are among them.
    pub roles: Vec<u64>,
    /// True if the client has logged in without a password because `root` had none. Such a caller
    /// may do nothing as soon as `root` has one.
    pub is_anonymous: bool,
    /// The claims of the token of an external user.
    pub claims: CallerClaims,
}

/// The byte after the roles of a packed caller.
mod tag {
    pub const PLAIN: u8 = 0;
    pub const ANONYMOUS: u8 = 1;
    /// The claims follow. Only a module that needs level 10 can name any.
    pub const WITH_CLAIMS: u8 = 2;
}

/// This is written by hand, because a caller without claims keeps the bytes of earlier levels.
impl Codec for Caller {
    fn encode(&self, out: &mut Writer) {
        self.id.encode(out);
        self.name.encode(out);
        self.roles.encode(out);
        if self.is_anonymous {
            out.byte(tag::ANONYMOUS);
        } else if let CallerClaims::OfCommand(claims) = &self.claims {
            out.byte(tag::WITH_CLAIMS);
            claims.encode(out);
        } else {
            out.byte(tag::PLAIN);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (id, name, roles) = Codec::decode(input)?;
        let (is_anonymous, claims) = match input.byte()? {
            tag::PLAIN => (false, CallerClaims::None),
            tag::ANONYMOUS => (true, CallerClaims::None),
            tag::WITH_CLAIMS => (false, CallerClaims::OfCommand(Arc::new(Codec::decode(input)?))),
            _ => return Err(DecodeError::Range),
        };
        Ok(Self { id, name, roles, is_anonymous, claims })
    }
}

impl Caller {
    /// The host itself, for commands of background tasks. It may do everything.
    pub const HOST: Self = Self::nameless(0);

    /// A caller without any right. No user has its id.
    pub const NOBODY: Self = Self::nameless(u64::MAX);

    const fn nameless(id: u64) -> Self {
        let claims = CallerClaims::None;
        Self { id, name: String::new(), roles: Vec::new(), is_anonymous: false, claims }
    }

    /// Returns the user `root` with the role `root`, which has every privilege.
    pub fn root() -> Self {
        let (name, roles) = ("root".to_owned(), vec![ROOT_ROLE]);
        Self { id: ROOT_USER, name, roles, ..Self::NOBODY }
    }
}

impl Default for Caller {
    fn default() -> Self {
        Self::NOBODY
    }
}

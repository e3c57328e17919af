//! The user on whose behalf a command runs.

use quorate_wire::codec;
use quorate_wire::roles::{ROOT_ROLE, ROOT_USER};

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
}
codec!(struct Caller { id, name, roles, is_anonymous });

impl Caller {
    /// The host itself, for commands of background tasks. It may do everything.
    pub const HOST: Self =
        Self { id: 0, name: String::new(), roles: Vec::new(), is_anonymous: false };

    /// A caller without any right. No user has its id.
    pub const NOBODY: Self =
        Self { id: u64::MAX, name: String::new(), roles: Vec::new(), is_anonymous: false };

    /// Returns the user `root` with the role `root`, which has every privilege.
    pub fn root() -> Self {
        let (name, roles) = ("root".to_owned(), vec![ROOT_ROLE]);
        Self { id: ROOT_USER, name, roles, is_anonymous: false }
    }
}

impl Default for Caller {
    fn default() -> Self {
        Self::NOBODY
    }
}

//! The part of `client_mem_limit` that one user can fill with uploads and unread answers.
//!
//! The limit of an account gives error 1041, which clients take as final. But a user's part becomes
//! free again. So its account has no limit, and [`UserMemory::check`] refuses with error 1037.

use std::sync::Arc;

use quorate_wire::{Failure, errors};

use crate::query::{Held, Memory};
use crate::session::Sessions;

/// The memory of one user on this frontend.
#[derive(Clone)]
pub struct UserMemory {
    /// The account, whose parts are those of the user's sessions and requests.
    pub account: Arc<Memory>,
    bytes_max: usize,
}

/// The charge for the data of a request that has arrived.
pub(crate) struct UploadCharge {
    pub account: Arc<Memory>,
    held: Held,
    bytes_free: usize,
    user: UserMemory,
}

impl Sessions {
    /// Returns the memory of the user with this number.
    pub fn memory_of(&self, user: u64) -> UserMemory {
        let settings = self.settings();
        let account = self.user_memory.get(user, || settings.memory.part("a user", usize::MAX, 0));
        UserMemory { account, bytes_max: settings.user_memory_bytes_max }
    }
}

impl UserMemory {
    /// Checks that the user has room for further bytes. Half of the part is room for any number, so
    /// that the largest answers stay possible.
    ///
    /// # Errors
    /// 1037 if it has not.
    pub fn check(&self, more_bytes: usize) -> Result<(), Failure> {
        let Self { account, bytes_max } = self;
        if account.used() + more_bytes.min(bytes_max / 2) <= *bytes_max {
            return Ok(());
        }
        let message = format!(
            "the requests and unread answers of one user can have {bytes_max} bytes of \
             client_mem_limit; repeat it later or on another frontend, or raise the limit"
        );
        Err(Failure::of(errors::OUT_OF_MEMORY, message))
    }

    /// Begins the charge for a request of this user. Its first `bytes_free` bytes always pass.
    pub(crate) fn upload(self, bytes_max: usize, bytes_free: usize) -> UploadCharge {
        let account = self.account.part("data that a request can have", bytes_max, bytes_free);
        UploadCharge { held: Held::none(&account), account, bytes_free, user: self }
    }
}

impl UploadCharge {
    /// Charges further bytes, unless the request, its user or the frontend has no room for them.
    pub fn grow(&mut self, bytes: usize) -> Result<(), Failure> {
        if self.account.used() + bytes > self.bytes_free {
            self.user.check(bytes)?;
        }
        self.held.grow(bytes)
    }
}

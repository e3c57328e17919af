//! Admits callers to the calls of a service, as the host does.

use quorate_wire::Failure;
use quorate_wire::access::CallerRights;

use super::accounts::{Accounts, MemoryAccounts};
use super::harness::Harness;
use crate::Tokens;
use crate::machine::{Caller, Request};

impl<M> Harness<M> {
    /// Checks that a caller may make the call with this name. An empty name stands for no call.
    pub(super) fn check_call(&self, caller: &Caller, call: &str) -> Result<(), Failure> {
        let rights = CallerRights {
            id: caller.id,
            roles: &caller.roles,
            may_use_module: self.accounts.may(caller, "USE MODULE"),
            find_role: &|name| self.accounts.find_role(name),
        };
        // The tests of a module without marks need not grant `USE MODULE`, so it counts as guarded.
        self.api.check_access(call, rights, true)
    }

    pub(super) fn check_request(
        &self,
        caller: &Caller,
        request: Request<'_>,
    ) -> Result<(), Failure> {
        let call = match request {
            Request::Http(request) => request.path.strip_prefix('/'),
            Request::Text(text) => {
                let mut tokens = Tokens::new(text);
                let name = tokens.expect("CALL").and_then(|()| tokens.name()).unwrap_or_default();
                let mut names = self.api.calls.iter().map(|call| call.name.as_str());
                names.find(|declared| declared.eq_ignore_ascii_case(&name))
            }
            Request::Bytes(_) => None,
        };
        self.check_call(caller, call.unwrap_or_default())
    }

    /// Returns the accounts with only those claims that the module has named.
    pub(super) fn accounts_of_module(&self) -> MemoryAccounts {
        self.accounts.clone().with_claims_among(&self.api.claims)
    }
}

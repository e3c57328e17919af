//! Who may make the calls of a service, and what the service learns of a caller's token.

use std::collections::BTreeMap;

use crate::roles::{ROOT_ROLE, VISITOR};
use crate::{Api, Failure, codec, errors};

/// The maximum number of claims that a service names.
pub const CLAIMS_MAX: usize = 16;
/// The maximum length of the name of a claim or a role, in bytes. Some claims are named by URLs.
pub const NAME_BYTES_MAX: usize = 128;

/// The claims of a verified token, by their names. A claim that is no string is its JSON. One that
/// is `null` or `false` is left out, so that no function takes the text `false` for a yes.
pub type Claims = BTreeMap<String, String>;

/// The callers that a command or a query admits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Access {
    /// All users, and visitors, who have not logged in.
    Public,
    /// The users who have activated the role with this name, or the role `root`.
    Role(String),
}
codec!(enum Access { 0 = Public, 1 = Role(name) });

/// The facts about a caller that decide which calls it may make.
#[derive(Clone, Copy)]
pub struct CallerRights<'a> {
    /// The number of the user, or [`VISITOR`]. 0 is the host itself.
    pub id: u64,
    /// The numbers of the active roles.
    pub roles: &'a [u64],
    /// True if the caller has the privilege `USE MODULE` for the module.
    pub may_use_module: bool,
    /// Returns the number of the role with a name.
    pub find_role: &'a dyn Fn(&str) -> Option<u64>,
}

impl Api {
    /// Checks that a caller may make a call. A name that the interface lacks counts as a call
    /// without a mark. `is_guarded` is [`Description::guarded`](crate::Description::guarded).
    ///
    /// # Errors
    /// 1045 if the call needs a login, and 5203 if it needs a role or `USE MODULE`.
    pub fn check_access(
        &self,
        call: &str,
        caller: CallerRights<'_>,
        is_guarded: bool,
    ) -> Result<(), Failure> {
        let missing = match self.access.get(call) {
            Some(Access::Public) => return Ok(()),
            _ if caller.id == VISITOR => {
                let message = "this call is not public; log in to make it";
                return Err(Failure::of(errors::ACCESS_DENIED, message));
            }
            _ if caller.id == 0 || caller.roles.contains(&ROOT_ROLE) => return Ok(()),
            Some(Access::Role(name)) => match (caller.find_role)(name) {
                Some(role) if caller.roles.contains(&role) => return Ok(()),
                Some(_) => format!("the role '{name}', which must be granted and active"),
                None => format!("the role '{name}', which CREATE ROLE has not made yet"),
            },
            // With the first mark, a guarded service stops admitting everyone. So a forgotten mark
            // closes a call.
            None if caller.may_use_module || is_guarded && self.access.is_empty() => return Ok(()),
            None => "the USE MODULE privilege".to_owned(),
        };
        Err(Failure::of(errors::DENIED, format!("Access denied; this call needs {missing}")))
    }

    /// Returns whether a visitor may make any call.
    pub fn has_public_calls(&self) -> bool {
        self.access.values().any(|access| *access == Access::Public)
    }

    /// Returns whether the interface marks a call or names a claim.
    pub fn declares_callers(&self) -> bool {
        !self.access.is_empty() || !self.claims.is_empty()
    }

    /// Checks the marks of the calls and the names of the claims.
    ///
    /// # Errors
    /// Returns the reason why the module cannot be used.
    pub fn check_caller_declarations(&self) -> Result<(), String> {
        if let Some(name) = self.access.keys().find(|name| self.call(name).is_none()) {
            return Err(format!("{name:?} has an access, but is no command or query"));
        }
        if self.claims.len() > CLAIMS_MAX {
            return Err(format!("there are more than {CLAIMS_MAX} claims"));
        }

        let roles = self.access.values().filter_map(|access| match access {
            Access::Public => None,
            Access::Role(name) => Some(name),
        });
        let mut names = roles.chain(&self.claims);
        match names.find(|name| name.is_empty() || name.len() > NAME_BYTES_MAX) {
            Some(name) => Err(format!(
                "the names of roles and claims have 1 to {NAME_BYTES_MAX} bytes, and {name:?} has \
                 not"
            )),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Codec;
    use crate::roles::PUBLIC;

    const CLERKS: u64 = 100;

    fn marked() -> Api {
        let role = |name: &str| Access::Role(name.to_owned());
        let marks = [("look", Access::Public), ("refund", role("clerks")), ("audit", role("none"))];
        Api { access: marks.map(|(name, it)| (name.to_owned(), it)).into(), ..Api::default() }
    }

    /// Returns the code of the refusal, or 0, for each marked call and for one without a mark.
    fn codes(api: &Api, id: u64, roles: &[u64], may_use_module: bool, guarded: bool) -> [u16; 4] {
        let find_role = |name: &str| (name == "clerks").then_some(CLERKS);
        let caller = CallerRights { id, roles, may_use_module, find_role: &find_role };
        ["look", "refund", "audit", "unmarked"]
            .map(|call| api.check_access(call, caller, guarded).err().map_or(0, |it| it.code))
    }

    #[test]
    fn each_mark_admits_its_own_callers_whether_or_not_the_service_is_guarded() {
        for guarded in [false, true] {
            let codes = |id, roles: &[u64], may_use| codes(&marked(), id, roles, may_use, guarded);
            assert_eq!(codes(VISITOR, &[], false), [0, 1045, 1045, 1045]);
            assert_eq!(codes(7, &[PUBLIC], false), [0, 5203, 5203, 5203]);
            assert_eq!(codes(7, &[PUBLIC], true), [0, 5203, 5203, 0]);
            assert_eq!(codes(7, &[PUBLIC, CLERKS], false), [0, 0, 5203, 5203]);
            assert_eq!(codes(7, &[ROOT_ROLE], true), [0; 4]);
        }
    }

    #[test]
    fn a_guarded_service_without_marks_admits_all_users_and_no_visitor() {
        let api = Api::default();
        assert_eq!(codes(&api, 7, &[PUBLIC], false, true), [0; 4]);
        assert_eq!(codes(&api, 7, &[PUBLIC], false, false), [5203; 4]);
        assert_eq!(codes(&api, VISITOR, &[], true, true), [1045; 4]);
    }

    #[test]
    fn marks_and_claims_precede_the_earlier_form_of_an_interface() {
        let access = [("a".to_owned(), Access::Public), ("b".to_owned(), Access::Role("r".into()))];
        let api = Api { access: access.into(), claims: vec!["c".to_owned()], ..Api::default() };
        let bytes = [7, 2, 1, b'a', 0, 1, b'b', 1, 1, b'r', 1, 1, b'c', 1, 0, 0, 0, 0, 0, 0];
        assert_eq!(api.pack(), bytes);
        assert_eq!(Api::unpack(&bytes), Ok(api));
    }

    #[test]
    fn a_mark_without_a_call_and_bad_lists_of_claims_are_refused() {
        let claiming = |claims: Vec<String>| Api { claims, ..Api::default() };
        let url = "https://shop.example/tier".to_owned();
        assert_eq!(claiming(vec![url]).check_caller_declarations(), Ok(()));
        for (api, words) in [
            (marked(), "no command or query"),
            (claiming(vec![String::new()]), "1 to 128 bytes"),
            (claiming((0..=CLAIMS_MAX).map(|it| it.to_string()).collect()), "more than 16"),
        ] {
            let refusal = api.check_caller_declarations().expect_err(words);
            assert!(refusal.contains(words), "{refusal}");
        }
    }
}

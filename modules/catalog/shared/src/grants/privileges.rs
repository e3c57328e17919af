//! Sets of privileges.

use quorate_guest::codec;
use quorate_sql::ObjectPrivilege;

/// The privileges on a database that also reach its tables, each with the bit of its mark.
const MARKS: [(ObjectPrivilege, u32); 2] =
    [(ObjectPrivilege::Alter, 1 << 30), (ObjectPrivilege::Drop, 1 << 31)];

/// The bit with which `CREATE BRANCH` is stored.
const CREATE_BRANCH_BIT: u32 = 1 << 28;

/// A set of privileges. Bit `n` stands for the privilege at position `n` of
/// [`ObjectPrivilege::ALL`], so that list may only be extended at its end. Only `CREATE BRANCH` has
/// another bit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Privileges(u32);
codec!(struct Privileges(bits));

impl Privileges {
    /// A mark that is never stored. With the mark, a store says that these are all privileges of
    /// the caller on an object, whatever roles and sets have.
    pub const FINAL: Self = Self(1 << 29);

    /// Returns whether the set has no privileges.
    pub fn is_empty(self) -> bool {
        self.without(Self::FINAL).0 == 0
    }

    /// Returns whether the set has a privilege.
    pub fn has(self, privilege: ObjectPrivilege) -> bool {
        self.contains(Self::from(privilege))
    }

    /// Returns whether the set has all privileges of another one.
    pub fn contains(self, others: Self) -> bool {
        self.0 & others.0 == others.0
    }

    /// Returns the privileges of both sets.
    pub fn with(self, others: Self) -> Self {
        Self(self.0 | others.0)
    }

    /// Returns the privileges that the other set does not have.
    pub fn without(self, others: Self) -> Self {
        Self(self.0 & !others.0)
    }

    /// Returns the marks for these privileges. In a grant on a database, a mark says that the user
    /// has the privilege only as the creator. The privilege then spares the tables of others.
    pub fn marks(self) -> Self {
        Self(MARKS.iter().filter(|(privilege, _)| self.has(*privilege)).map(|(_, bit)| bit).sum())
    }

    /// Returns the privileges in the order of [`ObjectPrivilege::ALL`].
    pub fn iter(self) -> impl Iterator<Item = ObjectPrivilege> {
        ObjectPrivilege::ALL.into_iter().filter(move |privilege| self.has(*privilege))
    }
}

impl From<ObjectPrivilege> for Privileges {
    fn from(privilege: ObjectPrivilege) -> Self {
        match privilege {
            ObjectPrivilege::CreateBranch => Self(CREATE_BRANCH_BIT),
            _ => Self(1 << privilege as u32),
        }
    }
}

impl FromIterator<ObjectPrivilege> for Privileges {
    fn from_iter<I: IntoIterator<Item = ObjectPrivilege>>(privileges: I) -> Self {
        privileges.into_iter().map(Self::from).fold(Self::default(), Self::with)
    }
}

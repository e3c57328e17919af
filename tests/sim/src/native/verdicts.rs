//! Lets the frontends of one cluster apply a commit in both ways.
//!
//! A commit may carry the verdict of its expressions, on which `apply` then relies. Every second
//! host spoils that verdict, and so judges the commit again. If the two ways wrote different rows,
//! the hosts would get different digests.

use catalog_format::metadata::accepted::Accepted;
use catalog_iceberg::state::command::Command;
use catalog_shared::keys::tag;
use quorate_guest::{Codec, Table};

use crate::checks::PASSING_RULE;
use crate::installed::InstalledReleases;
use crate::mutation::Mutation;

/// The first byte of a command of the Iceberg catalog.
const ICEBERG: u8 = 12;

/// The way in which a host applies a commit that carries a verdict.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Way {
    #[default]
    Relies,
    JudgesAgain,
    /// An injected defect: the host does not notice that a rule was bound after the evaluation.
    OverlooksRule,
}

/// Gives the hosts of a cluster their ways.
pub fn assign_ways<'a>(
    hosts: impl Iterator<Item = &'a InstalledReleases>,
    mutation: Option<Mutation>,
) {
    let is_defective = mutation == Some(Mutation::OverlookedRule);
    let first = if is_defective { Way::OverlooksRule } else { Way::Relies };
    hosts.zip([first, Way::JudgesAgain].iter().cycle()).for_each(|(host, way)| host.set_way(*way));
}

/// Returns a command of the catalog with a verdict that fits no state. Returns `None` if the
/// command carries no verdict.
pub fn spoiled(command: &[u8]) -> Option<Vec<u8>> {
    let mut command = Command::unpack(command.strip_prefix(&[ICEBERG])?).ok()?;
    let swap = command.action.only_swap_mut().filter(|swap| swap.summary.carries::<Accepted>())?;
    swap.summary.carry(&Accepted { grounds: [0; 16] });
    Some([vec![ICEBERG], command.pack()].concat())
}

/// Returns the key of the row that [`Way::OverlooksRule`] does not find.
pub fn overlooked_key() -> Vec<u8> {
    Table::<String, u8>::new(tag::BINDINGS).stored_key(&PASSING_RULE.to_owned())
}

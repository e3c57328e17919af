//! Founds and keeps a cluster whose frontends all have one configuration, with `initial_members`.
//!
//! | file | work |
//! |---|---|
//! | `survey` | the question to which cluster a frontend belongs, and the answer of a member |
//! | `entry` | an empty frontend joins the cluster of the others, or founds one if all are empty |
//! | `welcome` | the leader registers a frontend that asks to join, in place of its old self |
//! | `unfinished` | holds back the first module until all initial members vote, and gives up a founding that a lost disk has stopped |
//! | `further` | other frontends give back their votes when they stop, and are dropped when they stay away |
//!
//! Two clusters cannot arise, because only the first of the sorted list founds, and only after all
//! others have answered that they are empty. That answer voids their earlier requests to join
//! ([`Lobby`](super::lobby::Lobby)). All changes are commands that an operator could send too.

pub mod entry;
pub mod further;
pub mod survey;
pub(in crate::cluster) mod unfinished;
pub(in crate::cluster) mod welcome;

use tokio::sync::Mutex;

/// Orders the changes of the registry that one frontend makes by itself.
#[derive(Default)]
pub(in crate::cluster) struct Turns {
    /// Held while a frontend is registered. A drop names an address, so the drop of a concurrent
    /// request could hit the frontend that has just got this address.
    welcome: Mutex<()>,
    /// Held while this frontend changes its own role. True once it stops.
    stops: Mutex<bool>,
}

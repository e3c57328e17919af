//! A network between frontends that can be cut. During a cut no data arrives, and connections stay
//! open.
//!
//! With root rights and the command `ip`, each frontend runs in its own network namespace, and a
//! bridge connects them ([`Namespaces`]). Otherwise each frontend is registered under its own
//! loopback address, where a proxy forwards connections and can stop doing so ([`Proxies`]).
//! Clients keep their connections in both cases.

mod namespaces;
mod proxies;
pub mod site;
mod switch;

use anyhow::Result;

use crate::Frontend;
pub use namespaces::{Internal, Namespaces, address};
pub use proxies::Proxies;
pub use switch::{Loss, Switch};

/// A network of one of the two kinds.
pub enum Network {
    /// Network namespaces of the kernel.
    Namespaces(Namespaces),
    /// Proxies in this process.
    Proxies(Proxies),
}

impl Network {
    /// Creates a network for `size` frontends. Uses namespaces if they are available and `proxies`
    /// is false.
    ///
    /// # Errors
    /// If neither kind is available.
    pub fn new(size: usize, proxies: bool) -> Result<Self> {
        if !proxies {
            match Namespaces::new(size, std::env::current_exe()?) {
                Ok(namespaces) => return Ok(Self::Namespaces(namespaces)),
                Err(error) => eprintln!("network namespaces cannot be used: {error:#}"),
            }
        }
        Ok(Self::Proxies(Proxies::new()?))
    }

    /// Returns the name of the method, for the report.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Namespaces(_) => "netns",
            Self::Proxies(_) => "proxy",
        }
    }

    /// Connects a frontend that was never started to the network. `at` is its position in the
    /// cluster.
    ///
    /// # Errors
    /// If the connections cannot be created.
    pub fn place(&self, at: usize, frontend: &mut Frontend) -> Result<()> {
        match self {
            Self::Namespaces(namespaces) => namespaces.place(at, frontend),
            Self::Proxies(proxies) => proxies.place(at, frontend),
        }
    }

    /// Cuts the connections between a frontend and the others, or restores them. During a cut no
    /// data passes, and neither side gets an error.
    ///
    /// # Errors
    /// If the network cannot be changed.
    pub fn connect(&self, at: usize, is_connected: bool) -> Result<()> {
        match self {
            Self::Namespaces(namespaces) => namespaces.connect(at, is_connected)?,
            Self::Proxies(proxies) => proxies.connect(at, is_connected),
        }
        Ok(())
    }
}

//! Names of release 0.1.0, which called levels engine epochs.

use crate::state_machine::{Machine, MachineView};
use crate::types::{Level, Levels, NodeId};
use crate::wasm::Runtime;

impl MachineView {
    pub fn epoch(&self) -> Level {
        self.level()
    }

    pub fn epochs_of(&self, node: NodeId) -> Levels {
        self.levels_of(node)
    }
}

impl Machine {
    pub fn epochs(&self) -> Levels {
        self.levels()
    }
}

impl Runtime {
    pub fn epochs(&self) -> Levels {
        self.levels()
    }

    pub fn in_epochs(self, levels: Levels) -> Self {
        self.in_levels(levels)
    }
}

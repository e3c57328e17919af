//! Tests with the modules of this repository: statements are evaluated on a view, and their
//! commands are applied through the log, as for a client.

use super::cluster::*;
use super::support::*;
use crate::types::{Action, Outcome};
use crate::wasm::{Codegen, Evaluation};

impl Cluster {
    fn execute(&mut self, text: &str) -> Outcome {
        let evaluated = evaluate(&self.node.machine.view(), text);
        let Ok(Evaluation::Command(payload)) = evaluated else { panic!("{text}: {evaluated:?}") };
        let digest = self.active().0;
        let [outcome] = self.run([Action::Module { digest, payload }]);
        outcome
    }
}

#[test]
fn statements_of_the_key_value_module_change_and_read_the_state() {
    let runtime = runtime_of(Codegen::Native);
    let guest = Guest::built(&runtime, "kv-1.0.0.wasm");
    for disk in Disk::kinds() {
        let mut cluster = Cluster::on(&disk, &runtime, &guest);
        cluster.execute("PUT a 1");
        assert_eq!(affected(&cluster.execute("CAS a 2 3")), 0);
        assert_eq!(affected(&cluster.execute("CAS a 1 2")), 1);
        cluster.execute("PUT b 1");
        assert_eq!(affected(&cluster.execute("DELETE b")), 1);
        let view = cluster.restart(&disk, &runtime).node.machine.view();
        assert_eq!(first_value(&view, "GET a").as_deref(), Some("2"));
        assert_eq!(first_value(&view, "GET b"), None);
    }
}

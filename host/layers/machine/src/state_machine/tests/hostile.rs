//! Tests with malicious modules on several machines. Each command ends as the table of failures
//! says, alike on every machine and engine, and later commands still run.

use bytes::Bytes;

use super::support::*;
use crate::state_machine::{CHECK_PAGES_MAX, MIGRATION_STEPS_MAX};
use crate::types::{Action, Entry, HostCommand, Outcome, Rejection};
use crate::wasm::{Codegen, Evaluation, ReadError};

/// Machines with the same log: one for each way to run modules, and one with its state on disk.
struct Machines {
    nodes: Vec<(String, Node)>,
    _disk: Disk,
    log: Log,
    client: Client,
}

impl Machines {
    fn started(guest: &Guest) -> Self {
        let mut client = Client::new(1);
        let log = started(guest, &mut client);
        let disk = Disk::Rocks(tempfile::TempDir::new().unwrap());
        let memory = CODEGENS.map(|codegen| (Disk::memory().open(), codegen));
        let all = memory.into_iter().chain([(disk.open(), Codegen::Native)]);
        let mut nodes = Vec::new();
        for (number, (state, codegen)) in all.enumerate() {
            let mut node = Node::open(state, &runtime_of(codegen));
            node.apply(&log.entries);
            nodes.push((format!("{codegen:?} {number}"), node));
        }
        Self { nodes, _disk: disk, log, client }
    }

    /// Runs commands as one entry on every machine. Checks that the outcomes are equal and returns
    /// them.
    fn run(&mut self, actions: Vec<Action>) -> Vec<Outcome> {
        let commands: Vec<_> =
            actions.into_iter().map(|action| self.client.command(action)).collect();
        let entry: Entry = self.log.commands(&commands).clone();
        let mut agreed: Option<(Vec<Outcome>, _)> = None;
        for (name, node) in &mut self.nodes {
            let outcomes = node.outcomes(&entry).into_iter().map(|(_, outcome)| outcome);
            let ended = (outcomes.collect(), node.machine.applied());
            let agreed = agreed.get_or_insert_with(|| ended.clone());
            assert_eq!(&ended, agreed, "{name}");
        }
        agreed.unwrap().0
    }

    fn host(&mut self, command: HostCommand) -> Outcome {
        self.run(vec![Action::Host(command)]).remove(0)
    }

    fn evaluate(&self, text: &str) -> Vec<Result<Evaluation, ReadError>> {
        self.nodes.iter().map(|(_, node)| evaluate(&node.machine.view(), text)).collect()
    }

    /// Evaluates a script and returns its command. Checks that it is equal on every machine.
    fn command(&self, script: &str) -> Action {
        let mut payloads = self.evaluate(script).into_iter().map(|evaluated| match evaluated {
            Ok(Evaluation::Command(payload)) => payload,
            other => panic!("{script}: {other:?}"),
        });
        let payload: Bytes = payloads.next().unwrap();
        assert!(payloads.all(|other| other == payload));
        let digest = self.nodes[0].1.machine.view().active().unwrap().digest;
        Action::Module { digest, payload }
    }

    fn script(&mut self, script: &str) -> Outcome {
        let command = self.command(script);
        self.run(vec![command]).remove(0)
    }

    /// Returns the value of a key. Checks that it is equal on every machine.
    fn stored(&self, key: &str) -> String {
        let text = format!("EVALUATE GET {key}");
        let views = self.nodes.iter().map(|(_, node)| node.machine.view());
        let mut values = views.map(|view| first_value(&view, &text).unwrap());
        let value = values.next().unwrap();
        assert!(values.all(|other| other == value));
        value
    }

    fn assert_same_rows(&self) {
        let dumps: Vec<_> = self.nodes.iter().map(|(_, node)| node.dump()).collect();
        assert!(dumps.iter().all(|dump| *dump == dumps[0]));
    }
}

fn faulty() -> [Guest; 2] {
    let runtime = runtime_of(Codegen::Native);
    ["faulty-1.0.0.wasm", "faulty-2.0.0.wasm"].map(|file| Guest::built(&runtime, file))
}

#[test]
fn each_hostile_command_ends_alike_everywhere_and_its_neighbours_run() {
    let [first, _] = faulty();
    let mut machines = Machines::started(&first);
    let rejected = |rejection| Some(Outcome::Rejected(rejection));
    let cases = [
        ("TRAP", rejected(Rejection::Aborted)),
        ("LOOP", rejected(Rejection::OutOfFuel)),
        ("ALLOCATE", rejected(Rejection::Aborted)),
        ("RECURSE", rejected(Rejection::Aborted)),
        ("OVERSIZE", rejected(Rejection::Limit)),
        ("REPLY 1100000", rejected(Rejection::Limit)),
        ("FILL 65", rejected(Rejection::Limit)),
        ("EMIT t 1025", rejected(Rejection::Limit)),
        ("PUT a b; TRAP", rejected(Rejection::Aborted)),
        // These are allowed. Their results must not depend on the processor or on a random seed.
        ("FLOATS f", None),
        ("HASH h", None),
        ("COUNT", None),
        ("DEEP 500", None),
        ("REPLY 100000", None),
        ("LOG 1000", None),
    ];
    for (script, expected) in cases {
        let before = machines.command("PUT neighbour 1; EMIT before 1");
        let hostile = machines.command(script);
        let after = machines.command("PUT neighbour 2; CONTEXT");
        let outcomes = machines.run(vec![before, hostile, after]);
        let applied = |outcome: &Outcome| matches!(outcome, Outcome::Applied(_));
        assert!(applied(&outcomes[0]) && applied(&outcomes[2]), "{script}: {outcomes:?}");
        match expected {
            Some(expected) => assert_eq!(outcomes[1], expected, "{script}"),
            None => assert!(applied(&outcomes[1]), "{script}: {}", outcomes[1]),
        }
    }
    // The writes exceed the limit of an entry, not that of a command. The same command must fail on
    // every machine.
    let fill = machines.command("FILL 60");
    let outcomes = machines.run(vec![fill; 5]);
    let over = outcomes.iter().position(|o| *o == Outcome::Rejected(Rejection::Limit));
    assert_eq!(over, Some(4), "{outcomes:?}");
    machines.assert_same_rows();
}

#[test]
fn a_read_only_call_that_misbehaves_gets_an_error_and_changes_nothing() {
    let [first, _] = faulty();
    let mut machines = Machines::started(&first);
    machines.script("PUT a 1");
    let before: Vec<_> = machines.nodes.iter().map(|(_, node)| node.dump()).collect();
    for script in ["TRAP", "RECURSE", "OVERSIZE", "PUT a 2", "DELETE a", "EMIT t 1"] {
        for ended in machines.evaluate(&format!("EVALUATE {script}")) {
            let Err(ReadError::Trap(why)) = ended else { panic!("{script}: {ended:?}") };
            assert!(!why.contains("0x"), "an address in {why}");
        }
    }
    for ended in machines.evaluate("EVALUATE ALLOCATE") {
        assert!(matches!(&ended, Err(ReadError::Failure(it)) if it.code == 1041), "{ended:?}");
    }
    for ended in machines.evaluate("EVALUATE GET a") {
        assert!(matches!(ended, Ok(Evaluation::Reply(_))), "{ended:?}");
    }
    let after: Vec<_> = machines.nodes.iter().map(|(_, node)| node.dump()).collect();
    assert!(before == after);
}

#[test]
fn a_migration_that_fails_at_any_step_leaves_the_old_module_and_all_that_was_stored() {
    let [first, second] = faulty();
    let mut machines = Machines::started(&first);
    for command in second.install().into_iter().chain([second.acknowledge(1)]) {
        assert_eq!(affected(&machines.host(command)), 1);
    }
    machines.script("PUT a 1; PUT b 2; PUT c 3");
    let ways = [
        ("TRAP", "aborted"),
        ("LOOP", "used up the fuel"),
        ("FAIL 1105 not_here", "not_here"),
        ("ALLOCATE", "aborted"),
        ("RECURSE", "aborted"),
        ("OVERSIZE", "size limit"),
        ("EMIT t 1", "aborted"),
    ];
    for step in ["a", "b", "c"] {
        for (way, said) in ways {
            // This case is slow, so it runs once.
            if way == "LOOP" && step != "b" {
                continue;
            }
            machines.script(&format!("PUT migrate@{step} {way}"));
            let refused = machines.host(second.activate(Some(&first)));
            assert!(refusal(&refused).contains(said), "{step} {way}: {refused}");
            for (name, node) in &machines.nodes {
                assert_eq!(node.machine.view().active().unwrap().digest, first.digest(), "{name}");
            }
        }
        machines.script(&format!("DELETE migrate@{step}"));
        for (key, value) in [("a", "1"), ("b", "2"), ("c", "3")] {
            assert_eq!(machines.stored(key), value, "as it was");
        }
    }
    let ways = [
        ("migrate-endless", "1", format!("more than {MIGRATION_STEPS_MAX} steps")),
        ("check-endless", "1", format!("more than {CHECK_PAGES_MAX} pages")),
        ("check", "TRAP", "aborted".to_owned()),
        ("wrong", "two_owners", "the migrated state is wrong: two_owners+".to_owned()),
    ];
    for (key, value, said) in ways {
        machines.script(&format!("PUT {key} {value}"));
        let refused = machines.host(second.activate(Some(&first)));
        assert!(refusal(&refused).contains(&said), "{key}: {refused}");
        machines.script(&format!("DELETE {key}"));
    }
    // Each step is within its limits, but together they write more than a migration may.
    for step in ["a", "b", "c"] {
        machines.script(&format!("PUT migrate@{step} FILL 30"));
    }
    let refused = machines.host(second.activate(Some(&first)));
    assert!(refusal(&refused).contains("writes more than"), "{refused}");
    machines.script("DELETE migrate@a; DELETE migrate@b; DELETE migrate@c");

    assert_eq!(affected(&machines.host(second.activate(Some(&first)))), 1);
    assert_eq!(machines.stored("b"), "2+");
    assert_eq!(affected(&machines.host(first.activate(Some(&second)))), 1);
    assert_eq!(machines.stored("b"), "2");
    machines.assert_same_rows();
}

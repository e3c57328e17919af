//! Golden tests for the logged bytes of commands. They must never change, because later versions of
//! the module must be able to read them.

use quorate_guest::testing::assert_golden;

use super::*;
use crate::format::refusal::Reason;

fn text(text: &str) -> String {
    text.to_owned()
}

fn properties() -> Properties {
    [(text("a"), text("b"))].into()
}

#[test]
fn commands_are_logged_in_these_bytes() {
    let named = || Named { id: 7, namespace: 6, name: text("t") };
    for (action, bytes) in [
        (
            Action::CreateWarehouse {
                name: text("w"),
                location: text("l"),
                properties: properties(),
            },
            &b"\x00\x01w\x01l\x01\x01a\x01b"[..],
        ),
        (Action::DropWarehouse { warehouse: Ref { id: 5, name: text("w") } }, b"\x01\x05\x01w"),
        (
            Action::CreateNamespace {
                warehouse: 5,
                levels: vec![text("x")],
                properties: properties(),
            },
            b"\x02\x05\x01\x01x\x01\x01a\x01b",
        ),
        (
            Action::SetProperties { namespace: 6, set: properties(), remove: vec![text("c")] },
            b"\x03\x06\x01\x01a\x01b\x01\x01c",
        ),
        (Action::DropNamespace { namespace: 6 }, b"\x04\x06"),
        (
            Action::Rename { object: named(), namespace: 8, name: text("u") },
            b"\x07\x07\x06\x01t\x08\x01u",
        ),
        (Action::Drop { object: named(), purge: true }, b"\x08\x07\x06\x01t\x01"),
        (
            Action::Recover {
                id: 7,
                warehouse: 5,
                from: (vec![text("x")], text("t")),
                to: (6, text("u")),
            },
            b"\x09\x07\x05\x01\x01x\x01t\x06\x01u",
        ),
        (Action::Refuse(Refusal::new(Reason::Conflict, "no")), b"\x0a\x0e\x02no"),
        (
            Action::ForceDropWarehouse { warehouse: Ref { id: 5, name: text("w") } },
            b"\x0d\x05\x01w",
        ),
        (Action::ForceDropNamespace { namespace: 6 }, b"\x0e\x06"),
        (
            Action::Transaction { swaps: Vec::new(), unchanged: vec![(7, 3)] },
            b"\x0f\x00\x01\x07\x03",
        ),
    ] {
        let command = Command { action, client: Client::Http { key: Some((1, 2)) } };
        assert_golden(&command, &[bytes, b"\x01\x01\x01\x02"].concat());
    }
    let (action, client) = (Action::DropNamespace { namespace: 6 }, Client::Engine { key: None });
    assert_golden(&Command { action, client }, b"\x04\x06\x02\x00");
}

#[test]
fn a_commit_is_logged_in_these_bytes() {
    let swap = |target| Swap {
        target,
        metadata: Pointer { location: text("l"), digest: [1; 16] },
        uuid: text("u"),
        location: text("f"),
        summary: Summary { operation: text("append"), format_version: 2, ..Summary::default() },
    };
    let tail = b"\x01u\x01f\x01\x06append\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00";
    let tail = [&b"\x01l"[..], &[1; 16], tail].concat();
    for (target, bytes) in [
        (
            Target::New { kind: Kind::Table, namespace: 6, name: text("t"), version: 0 },
            &b"\x00\x00\x06\x01t\x00"[..],
        ),
        (Target::Existing { id: 7, version: 3 }, b"\x01\x07\x03"),
        (Target::Replaced { id: 7, version: 3 }, b"\x02\x07\x03"),
    ] {
        assert_golden(&swap(target), &[bytes, &tail].concat());
    }
}

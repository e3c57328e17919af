use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

/// Returns each entry as `line name=value`, followed by its doubt.
fn shown(bytes: &[u8]) -> String {
    let show = |(line, entry)| match entry {
        Entry::Pair(name, Value { text, doubt: None }) => format!("{line} {name}={text}"),
        Entry::Pair(name, Value { text, doubt: Some(doubt) }) => {
            format!("{line} {name}={text} {doubt:?}")
        }
        Entry::Section(title) => format!("{line} [{title}]"),
        Entry::Other => format!("{line} ?"),
    };
    entries(&decode(bytes)).into_iter().map(show).collect::<Vec<_>>().join("|")
}

#[test]
fn each_form_is_read_as_its_writer_means_it() {
    for (text, wanted) in [
        ("\u{feff}a=1\r\nb=2\rc=3\r\r\n\u{feff}d=4\n\u{1a}", "1 a=1|2 b=2|3 c=3|4 d=4"),
        ("a\u{a0}=\u{a0}1\u{200b}\t", "1 a=1"),
        ("export\ta=1\nb: c=d\nexport = 2", "1 a=1|2 b=c=d|3 export=2"),
        ("; x\n  # y \\\na = /m  # it's fast \\\nb = # none", "3 a=/m|4 b="),
        ("a = 'x # y' # \"z\"\nb = \"x\"# z\nc = “x”", "1 a=x # y|2 b=x|3 c=x"),
        ("a = x#y$z\\n'\"\nb=#x\nc = \"x\"y\"", "1 a=x#y$z\\n'\"|2 b=#x|3 c=x\"y"),
        ("a = x #y\nb = 'x\nc = x\\\nd = 1", "1 a=x Remark|2 b='x Quote|3 c=x\\ Backslash|4 d=1"),
        ("J=\"-a \\\n  -Db=c\" # heap\nK=\"-a\n-b\"\nd=1", "1 J=-a -Db=c|3 K=-a -b|5 d=1"),
        ("a = x;\\\n  p=y\nb = h:1,\\\ni:2\nc = 1", "1 a=x;p=y|3 b=h:1,i:2|5 c=1"),
        ("a = x \\\ntls = require", "1 a=x \\ Backslash|2 tls=require"),
        ("[ read s3://b ] # [x]\n[x\nword\na b = 1\ns3://b", "1 [read s3://b]|2 ?|3 ?|4 ?|5 ?"),
    ] {
        assert_eq!(shown(text.as_bytes()), wanted, "{text:?}");
    }
}

#[test]
fn another_encoding_may_be_in_remarks_only() {
    assert_eq!(shown(b"# gr\xf6\xdfe\na = 1 # \xd6\xd0\nb = \xe4"), "2 a=1|3 b=\u{fffd} Encoding");
}

#[test]
fn a_slip_is_near_and_another_word_is_not() {
    let near = |name| nearest(name, ["tls", "tls_dir", "root_password_file"]);
    assert_eq!(near("TSL"), Some("tls"));
    assert_eq!(near("root-pasword-fiel"), Some("root_password_file"));
    assert_eq!(near("tmp_dir"), None);
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn the_way_of_saving_changes_no_value(
        values in prop::collection::vec("[a-zä/$][!-~]{0,12}[a-z#'\"]", 1..5),
        quote in "[\"']?",
        (before, sign, after) in ("(export )?", " ?= ?|: ", "( |\t# it is so)?"),
        (mark, end, encoding) in ("\u{feff}?", "\n|\r\n|\r", 0..3),
    ) {
        let line = |value| format!("{before}key{sign}{quote}{value}{quote}{after}");
        let text = mark + &values.iter().map(line).collect::<Vec<_>>().join(&end);
        let bytes: Vec<u8> = match encoding {
            0 => text.into_bytes(),
            1 => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            _ => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        };
        let wanted = (1..).zip(&values).map(|(line, value)| format!("{line} key={value}"));
        prop_assert_eq!(shown(&bytes), wanted.collect::<Vec<_>>().join("|"));
    }

    #[test]
    fn any_text_has_at_most_one_entry_for_each_line(text in "[a=:#;'\"“”\\\\\\[\\] \u{a0}\r\n-]{0,40}") {
        prop_assert!(entries(&text).len() <= lines(&text).count());
    }
}

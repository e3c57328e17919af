#![allow(clippy::unwrap_used)]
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
    let text = saved(bytes, read).unwrap();
    entries(&text).into_iter().map(show).collect::<Vec<_>>().join("|")
}

/// Saves a file, and reads it.
fn saved(bytes: &[u8], read: fn(&Path) -> io::Result<String>) -> Result<String, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, bytes).unwrap();
    read(file.path()).map_err(|error| error.to_string())
}

#[test]
fn each_form_is_read_as_its_writer_means_it() {
    for (text, wanted) in [
        ("\u{feff}a=1\r\nb=2\nc=3", "1 a=1|2 b=2|3 c=3"),
        ("# “a”\u{200b}\na = Ann’s # “b”\u{200b}", "2 a=Ann’s"),
        ("a\u{a0}=\u{a0}1\t", "1 a=1"),
        ("export\ta=1\nb: c=d\nexport = 2", "1 a=1|2 b=c=d|3 export=2"),
        ("; x\n  # y \\\na = /m  # it's fast \\\nb = # none", "3 a=/m|4 b="),
        ("a = 'x # y' # \"z\"\nb = \"x\"# z\nc = '“x”'", "1 a=x # y|2 b=x|3 c=“x”"),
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
fn a_line_that_means_something_else_than_it_seems_to_is_refused_with_its_cause() {
    for (line, wanted) in [
        ("meta_dir = “/hidden”", "curly quotes"),
        ("meta_dir = ‘/hidden’ # ours", "curly quotes"),
        ("meta_dir = \\\n  „/hidden“", "curly quotes"),
        ("owner = 'a', “hidden”, 'b'", "curly quotes"),
        ("[a,“hidden”]", "curly quotes"),
        ("\u{200b}meta_dir = /hidden", "U+200B"),
        ("meta\u{ad}_dir = /hidden", "U+00AD"),
        ("meta_dir = /hidden\u{200b} # ours", "U+200B"),
        ("meta_dir = \"/hid\u{200e}den\"", "U+200E"),
        ("meta_dir = /hidden\u{fffd}", "U+FFFD"),
        ("secret = 'hidden'\u{200b}", "U+200B"),
        ("secret = 'hidden'\u{1a}", "U+001A"),
        ("[\u{200b}hidden]", "U+200B"),
        ("\u{200b}# hidden", "U+200B"),
        ("\u{1a}", "U+001A"),
        ("# ours\rmeta_dir = /hidden", "a CR"),
    ] {
        let error = saved(format!("a = 1\n{line}").as_bytes(), read).unwrap_err();
        assert!(error.starts_with("line 2 ") && error.contains(wanted), "{line:?}: {error}");
        assert!(!error.contains("hidden"), "{error}");
    }
}

#[test]
fn a_secret_is_the_whole_first_line_or_is_refused() {
    for secret in ["“a” # b", " a\u{200b}\u{1a}"] {
        for text in [secret.to_owned(), format!("\u{feff}{secret}\r\nmore")] {
            assert_eq!(saved(text.as_bytes(), first_line).as_deref(), Ok(secret));
        }
    }
    for bytes in [&b"a\r"[..], b"a\rb\n", b"a\0b\0", b"\xe4", b"a\xef\xbf\xbd", b"\na"] {
        assert!(saved(bytes, first_line).unwrap_err().starts_with("line 1 "), "{bytes:?}");
    }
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
        (end, encoding) in ("\n|\r\n", 0..4),
    ) {
        let line = |value| format!("{before}key{sign}{quote}{value}{quote}{after}");
        let text = values.iter().map(line).collect::<Vec<_>>().join(&end);
        let marked = format!("\u{feff}{text}");
        let bytes: Vec<u8> = match encoding {
            0 => text.into_bytes(),
            1 => marked.into_bytes(),
            2 => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            _ => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        };
        let wanted = (1..).zip(&values).map(|(line, value)| format!("{line} key={value}"));
        prop_assert_eq!(shown(&bytes), wanted.collect::<Vec<_>>().join("|"));
    }

    #[test]
    fn any_text_has_at_most_one_entry_for_each_line(text in "[a=:#;'\"“”\\\\\\[\\] \u{a0}\r\n-]{0,40}") {
        prop_assert!(entries(&text).len() <= text.lines().count());
    }
}

//! The file, and the users of its sections. No test here connects.

use std::fs;
use std::path::Path;

use super::*;
use crate::testing::settings;

fn open(path: &Path) -> Result<Receivers, ConfigError> {
    let settings = settings(&[("receivers_file", path.to_str().unwrap())]);
    Receivers::open(&Config::from_settings(&settings).unwrap())
}

#[test]
fn a_section_has_defaults_lists_and_variables() {
    let text = format!(
        "[Pay]\nurl = https://127.0.0.1/v1\ntoken = ${{KEY}}\npublic_header = X-Team: ${{KEY}}\n\
         modules = shop, till\nmodules = desk\n\
         [hook]\nurl = https://127.0.0.1\ntoken =\ntimeout = 10m\nmax_requests = 2\n\
         secret = {OLD_SECRET} {NEW_SECRET}\nowner = [a,b] ; ours\nowner = 'c, d'"
    );
    let (all, warnings) = file::parse(&text, |_| Some("k1".to_owned()), false).unwrap();
    assert_eq!(warnings, Vec::<String>::new());

    let (pay, hook) = (&all["pay"], &all["hook"]);
    assert_eq!((pay.timeout.as_secs(), pay.requests_max), (30, 16));
    assert_eq!(pay.headers["authorization"], "Bearer k1");
    assert_eq!(pay.headers["x-team"], "k1");
    assert_eq!(pay.modules, ["shop", "till", "desk"]);
    assert_eq!((hook.timeout, hook.requests_max), (TIMEOUT_MAX, 2));
    assert_eq!((hook.signing_keys.len(), hook.headers.len()), (2, 0));
    assert_eq!(hook.owners, ["a", "b", "c, d"]);
}

#[test]
fn a_wrong_line_is_named_without_its_text() {
    let good = format!("[a]\nurl = http://127.0.0.1/hidden\nsecret = {OLD_SECRET}\n");
    assert!(Receivers::of_text(&good).is_ok());
    let with = |lines: &str| format!("{good}{lines}");
    for (text, wanted) in [
        ("secret = hidden".to_owned(), "line 1 needs a section"),
        ("[a]\nhidden".to_owned(), "line 2 is neither"),
        ("[a]\nurl = file:///hidden".to_owned(), "write http://"),
        ("[a]\nurl = http://a:hidden@127.0.0.1".to_owned(), "without a login"),
        ("[a]\ntoken = hidden".to_owned(), "add url, or signature"),
        (with("hidden ="), "line 4 has an unknown name"),
        (with("url = http://hidden"), "line 4 repeats url"),
        (with("token = ${hidden}"), "line 4 is not set"),
        (with("secret = whsec_hiddenAA"), "line 4: write whsec_"),
        (with("modules = *"), "no wildcard"),
        (with("timeout = 11m"), "up to 10m"),
        (with("max_requests = 0"), "from 1 to 1024"),
        (with("header = A: hidden"), "secret_header, public_header"),
        (with("secret_header = hidden"), "Name: value"),
        (with("module_headers = Range"), "range cannot be set"),
        (with("public_header = Host: hidden"), "host cannot be set"),
        (with("token = hidden\nsecret_header = Authorization: hidden"), "line 5: an earlier line"),
        (with("signature = hidden"), "standard, stripe or github"),
        (with("signature = github\nsignature_secret ="), "add signature_secret"),
        (with("signature = github\nsignature_secret = hidden"), "at least 16"),
        (with("signature_secret = hidden"), "add signature ="),
        (good.repeat(2), "line 4 repeats"),
    ] {
        let error = format!("{:#}", Receivers::of_text(&text).err().unwrap());
        assert!(error.contains(wanted) && !error.contains("hidden"), "{error}");
    }
}

#[test]
fn a_secret_crosses_the_network_in_clear_text_only_if_that_is_permitted() {
    for (rest, has_secret) in [
        ("\nmodules = shop\npublic_header = Accept: application/json", false),
        ("\nmodules = shop\ntoken = t", true),
        ("\nmodules = shop\nsecret_header = X-Api-Key: k", true),
        ("?key=k\nmodules = shop", true),
        ("T0123456789abcdef\nmodules = shop", true),
        ("T0123456789abcdef", false),
    ] {
        let is_accepted = |origin: &str, is_insecure: bool| {
            file::parse(&format!("[a]\nurl = {origin}/{rest}"), |_| None, is_insecure).is_ok()
        };
        assert_eq!(is_accepted("http://far.invalid", false), !has_secret, "{rest}");
        assert!(is_accepted("http://far.invalid", true), "{rest}");
        assert!(is_accepted("https://far.invalid", false), "{rest}");
        assert!(is_accepted("http://[::1]", false), "{rest}");
    }
}

#[test]
fn only_the_listed_modules_and_owners_get_a_receiver() {
    let common = format!("url = http://127.0.0.1\nsecret = {OLD_SECRET}\nowner = ann");
    let text = format!(
        "[pay]\n{common}\nmodules = shop\n[hook]\n{common}\n[idle]\nurl = http://127.0.0.1\n\
         [in]\nmodules = shop\nsignature_secret = {OLD_SECRET}\nsignature = standard"
    );
    let all = Receivers::of_text(&text).unwrap();
    let serves = |name: &str, module: &str| all.for_module(name, module).is_ok();
    assert!(serves("Pay", "shop") && serves("in", "shop"));
    assert!(!serves("pay", "till") && !serves("hook", "shop") && !serves("other", "shop"));
    assert!(!all.named("in").unwrap().takes_requests());

    let admits = |name: &str, user: &str| all.named(name).unwrap().admit_owner(user).is_ok();
    assert!(admits("hook", "root") && admits("hook", "ann") && admits("pay", "ann"));
    assert!(!admits("hook", "bob") && !admits("pay", "root") && !admits("idle", "root"));
}

#[tokio::test(start_paused = true)]
async fn a_file_of_windows_is_read_again_and_a_wrong_one_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("receivers.conf");
    let save = |lines: &str| {
        fs::write(&path, format!("\u{feff}[a]\r\nurl = http://127.0.0.1\r\n{lines}\r\n")).unwrap();
    };
    save("modules = shop");
    let receivers = open(&path).unwrap();

    for (lines, is_served) in [("no pair", true), ("modules =", false), ("modules = shop", true)] {
        save(lines);
        tokio::time::advance(FRESH).await;
        receivers.0.fresh();
        assert_eq!(receivers.for_module("a", "shop").is_ok(), is_served, "{lines}");
    }

    save("no pair");
    let error = open(&path).err().unwrap();
    assert!(error.message.contains("receivers.conf: line 3 is neither"), "{error}");
}

#[test]
fn the_setting_has_a_second_name() {
    let (settings, _) = crate::config::parse("fe.conf", "lake_webhooks_file = /a.conf").unwrap();
    let config = Config::from_settings(&settings).unwrap();
    assert_eq!(config.receivers_file().unwrap(), Path::new("/a.conf"));
}

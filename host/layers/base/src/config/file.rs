//! Parser for `fe.conf`, a file with lines of the form `key = value`.

use super::environment::key_of_script;
use super::reader::{self, Doubt, Entry};
use super::secrets::HIDDEN;
use super::{ConfigError, Scope, Setting, Settings, names};

/// Parses the text of a configuration file, in the forms of [`reader`]. Returns the settings, and a
/// warning for each key that this version does not know or that can only be set for the whole
/// cluster. Files written for StarRocks contain many unknown keys.
///
/// Of the names in upper case that belong to StarRocks' start scripts, `LOG_DIR` and `PID_DIR`
/// count unless the file also has their keys. If a key occurs twice, the last value counts.
///
/// # Errors
/// Returns the first line that is not of the form `key = value`, that can be read in two ways, or
/// that has a slip in a key which protects something.
pub fn parse(name: &str, text: &str) -> Result<(Settings, Vec<String>), ConfigError> {
    let (mut settings, mut of_scripts) = (Settings::new(), Settings::new());
    let (mut warnings, mut unused) = (Vec::new(), Vec::new());
    for (number, entry) in reader::entries(text) {
        let source_name = format!("{name}:{number}");
        let Entry::Pair(written, value) = entry else {
            let message = "this line is not of the form key = value; a remark begins with #";
            return Err(ConfigError { source_name, message: message.to_owned(), transient: false });
        };
        let key = names::key(&written).filter(|key| key.scope != Scope::Cluster);
        let (key, of_script) = (key.map(|key| key.name), key_of_script(&written));
        let counts = |doubt: &Doubt| match doubt {
            Doubt::Remark => false,
            Doubt::Quote if !is_of_script(&written) && value.text.starts_with('"') => true,
            _ => key.or(of_script).is_some(),
        };
        if let Some(doubt) = value.doubt.filter(counts) {
            let message = format!("the value of {written} {}", doubt.advice());
            return Err(ConfigError { source_name, message, transient: false });
        }
        let setting = Setting { value: value.text, source_name };
        match (key, of_script) {
            (Some(key), None) => {
                let old = settings.insert(key.to_owned(), setting.clone());
                if let Some(old) = old.filter(|old| old.value != setting.value) {
                    let (here, there) = (setting.source_name, old.source_name);
                    warnings.push(format!("{here}: {key} replaces the value in {there}"));
                }
            }
            (_, Some(key)) => drop(of_scripts.insert(key.to_owned(), setting)),
            (None, None) => unused.push((written, setting)),
        }
    }
    for (written, setting) in unused {
        // A secret in base64 on a line of its own ends like a name without a value.
        let is_base64 = ["", "="].contains(&setting.value.as_str())
            && written.contains(char::is_uppercase)
            && !written.contains(['_', '.', '-']);
        let shown = if is_base64 { HIDDEN } else { &written };
        let unknown = || format!("{}: unknown key '{shown}' is ignored", setting.source_name);
        let warning = names::unused(&written, &setting, &settings)?;
        warnings.extend(warning.or_else(|| (!is_of_script(&written)).then(unknown)));
    }
    of_scripts.extend(settings);
    Ok((of_scripts, warnings))
}

fn is_of_script(name: &str) -> bool {
    !name.contains(char::is_lowercase)
}

/// Parses the argument of `--set`. A shell has read it before, so it has no remarks.
///
/// # Errors
/// If it is not `key=value` with a key that a frontend can have.
pub fn parse_option(option: &str) -> Result<(String, Setting), ConfigError> {
    let source_name = "--set".to_owned();
    let wrong =
        |message| ConfigError { source_name: source_name.clone(), message, transient: false };
    let pair = option.split_once('=').map(|(name, value)| (name.trim(), value.trim()));
    let (name, value) =
        pair.ok_or_else(|| wrong(format!("'{option}' is not of the form key = value")))?;
    let value = value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(value);
    let setting = Setting { value: value.to_owned(), source_name: source_name.clone() };
    let key = names::key(name).filter(|key| key.scope != Scope::Cluster).map(|key| key.name);
    if let Some(key) = key.or(key_of_script(name)) {
        return Ok((key.to_owned(), setting));
    }
    let warning = names::unused(name, &setting, &Settings::new())?.unwrap_or_default();
    Err(wrong(match warning.split_once(": ") {
        Some((_, reason)) => reason.replace(" is ignored", ""),
        None => format!("unknown key '{name}'; docs/reference/settings.md lists all keys"),
    }))
}

/// Replaces each `${NAME}` in the values with the environment variable `NAME`, as StarRocks does.
///
/// # Errors
/// Returns the first variable that is not set.
pub fn expand(
    settings: &mut Settings,
    environment: impl Fn(&str) -> Option<String>,
) -> Result<(), ConfigError> {
    for (key, setting) in settings {
        let mut rest = setting.value.as_str();
        let mut value = String::new();
        while let Some((before, behind)) = rest.split_once("${")
            && let Some((name, after)) = behind.split_once('}')
        {
            let found = environment(name).ok_or_else(|| ConfigError {
                source_name: setting.source_name.clone(),
                message: format!("{key}: the environment variable ${{{name}}} is not set"),
                transient: false,
            })?;
            value.push_str(before);
            value.push_str(&found);
            rest = after;
        }
        value.push_str(rest);
        setting.value = value;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_line_that_is_no_setting_is_named_by_file_and_line() {
        for (text, line) in [("\nhttp_port", 2), ("= 3", 1), ("a b = 3", 1), ("x = \"y", 1)] {
            let error = parse("fe.conf", text).unwrap_err();
            assert_eq!(error.source_name, format!("fe.conf:{line}"), "{error}");
        }
    }

    #[test]
    fn a_protecting_key_counts_in_any_case_and_a_slip_in_it_stops() {
        let (settings, _) = parse("f", "TLS = require\nRoot-Password-File: pw").unwrap();
        assert_eq!(settings.keys().collect::<Vec<_>>(), ["root_password_file", "tls"]);
        for (line, right) in [
            ("root_pasword_file = secret", "root_password_file"),
            ("root_password = secret", "root_password_file"),
            ("TSL = require", "tls"),
            ("metadri = /m", "meta_dir"),
            ("require_module_signatures = true", "ADMIN SET"),
        ] {
            for error in [parse("f", line).unwrap_err(), parse_option(line).unwrap_err()] {
                let message = error.message;
                assert!(message.contains(right) && !message.contains("secret"), "{message}");
            }
        }
    }

    #[test]
    fn a_file_of_starrocks_gives_its_folders_and_ports() {
        let text = "LOG_DIR = '/l' # logs\nPID_DIR = /p\npid_dir = /q\nDATE = \"$(date +%Y)\"\n\
                    JAVA_OPTS=\"-Xmx8g \\\n -Da=b\" # heap\nexport JAVA_HOME=/j\nrpc_port = 1\n\
                    mysql_service_nio_enabled = true\ntmp_dir = /t\naudit_log_dir = /a";
        let (settings, warnings) = parse("fe.conf", text).unwrap();
        let values: Vec<_> = settings.values().map(|setting| &setting.value).collect();
        assert_eq!(values, ["/q", "1", "/l"]);
        assert_eq!(warnings.len(), 3, "{warnings:?}");
    }

    #[test]
    fn an_unknown_key_warns_and_a_script_key_does_not() {
        let (settings, warnings) = parse("fe.conf", "JAVA_OPTS = -X=1\nsome_key = 1").unwrap();
        assert!(settings.is_empty());
        assert_eq!(warnings, ["fe.conf:2: unknown key 'some_key' is ignored"]);
    }

    #[test]
    fn a_line_for_another_program_that_asks_for_no_protection_only_warns() {
        for line in ["some_key = 'a' b", "ssl_force_secure_transport = FALSE", "ssl_dir ="] {
            assert_eq!(parse("fe.conf", line).unwrap().1.len(), 1, "{line}");
        }
    }

    #[test]
    fn a_key_of_the_cluster_warns_and_an_alias_counts_as_its_key() {
        let text = "allow_colocated = true\nmax_clock_delta_ms = 7";
        let (settings, warnings) = parse("fe.conf", text).unwrap();
        assert_eq!(settings.keys().collect::<Vec<_>>(), ["max_bdbje_clock_delta_ms"]);
        assert_eq!(warnings.len(), 1);
        assert!(warnings[0].contains("ADMIN SET FRONTEND CONFIG"), "{}", warnings[0]);
    }

    #[test]
    fn variables_of_the_environment_are_put_in_once_and_unknown_ones_named() {
        let text = "meta_dir = ${A}/x/${B}\nsys_log_dir = ${open\npid_dir = $A}";
        let (mut settings, _) = parse("fe.conf", text).unwrap();
        let error = expand(&mut settings.clone(), |_| None).unwrap_err();
        assert_eq!(error.source_name, "fe.conf:1");
        assert!(error.message.contains("${A}"), "{error}");
        expand(&mut settings, |name| Some(format!("<{name}${{A}}>"))).unwrap();
        assert_eq!(settings["meta_dir"].value, "<A${A}>/x/<B${A}>");
        assert_eq!(settings["sys_log_dir"].value, "${open");
        assert_eq!(settings["pid_dir"].value, "$A}");
    }

    #[test]
    fn comments_blanks_quotes_and_repetitions_are_as_in_starrocks() {
        let text = "# ports\n\n http_port=8031\nhttp_port = \"8032\"\r\nmeta_dir = a = b";
        let (settings, warnings) = parse("fe.conf", text).unwrap();
        assert_eq!(warnings, ["fe.conf:4: http_port replaces the value in fe.conf:3"]);
        assert_eq!(settings["http_port"].value, "8032");
        assert_eq!(settings["http_port"].source_name, "fe.conf:4");
        assert_eq!(settings["meta_dir"].value, "a = b");
    }
}

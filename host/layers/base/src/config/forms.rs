//! The forms in which people write values: sizes, words in any case, lists, log levels and paths.

use std::path::Path;

use super::keys::{Key, Kind, LOG_LEVEL, lookup};

/// Keys whose values are words of a fixed list.
const WORDS: [&str; 5] = ["election_profile", "module_engine", "tls", "join_as", "sys_log_format"];
/// Keys whose defaults could lose data or call a service, if the writer has meant another value.
const NEVER_GUESSED: [&str; 3] = ["meta_dir", "backup_keep", "storage_keys_from_metadata"];
/// The levels of the log, from the quietest.
const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];

impl Key {
    /// Returns a value in the one form that frontends of all releases read. A value that does not
    /// fit the key stays wrong.
    pub fn normal(&self, value: &str) -> String {
        let normal = match self.name {
            _ if self.kind == Kind::Flag => Some(value.trim().to_ascii_lowercase()),
            name if name.contains("_bytes") || name.ends_with("_mem_limit") => {
                size(value).map(|bytes| bytes.to_string())
            }
            name if WORDS.contains(&name) => Some(value.to_ascii_lowercase().replace(',', ";")),
            "module_trusted_keys" => Some(value.replace(',', ";")),
            "sys_log_level" => directives(value).map(|parts| parts.join(",")),
            _ => None,
        };
        normal.unwrap_or_else(|| value.to_owned())
    }
}

/// Returns whether a value is empty, as a template leaves it, and has no meaning of its own.
pub fn is_unset(name: &str, value: &str) -> bool {
    let has_default =
        name == "election_profile" || lookup(name).is_some_and(|key| !key.default.is_empty());
    value.trim().is_empty() && has_default && !NEVER_GUESSED.contains(&name)
}

/// Parses a size such as `2G`, `1.5 GB` or `512MiB`. All units are powers of 1024, as in StarRocks.
fn size(text: &str) -> Option<u64> {
    let text = text.trim().to_ascii_lowercase();
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let is_unit = |letter: &&str| {
        unit.strip_prefix(*letter).is_some_and(|rest| ["", "b", "i", "ib"].contains(&rest))
    };
    let power = match unit {
        "" | "b" => 0,
        _ => ["k", "m", "g", "t"].iter().position(is_unit)? + 1,
    };
    let (whole, fraction) = number.trim().split_once('.').unwrap_or((number.trim(), ""));
    // The point in `1.024K` may separate thousands.
    if fraction.len() > 2 || (power == 0 && !fraction.is_empty()) {
        return None;
    }
    let digits: u64 = format!("{whole}{fraction}").parse().ok()?;
    let bytes = (u128::from(digits) << (10 * power)) / 10_u128.pow(fraction.len() as u32);
    u64::try_from(bytes).ok()
}

/// Returns the level that a word means. Other programs have other names for some.
fn level(word: &str) -> Option<&'static str> {
    match word.trim().to_ascii_lowercase().as_str() {
        "warning" => Some("warn"),
        "fatal" => Some("error"),
        word => match word.parse::<usize>() {
            Ok(number) => LEVELS.get(number).copied(),
            Err(_) => LEVELS.into_iter().find(|level| *level == word),
        },
    }
}

/// Returns the parts of a log filter. `None` if a word is neither a level nor a part of the
/// program, because such a filter would keep the log empty.
fn directives(filter: &str) -> Option<Vec<String>> {
    // A filter of spans has a syntax of its own.
    if filter.contains('[') {
        return Some(vec![filter.to_owned()]);
    }
    // Beside a level, any word may be the name of a library.
    let has_level = filter.split([',', ';']).any(|part| level(part).is_some());
    let is_part = |word: &str| {
        !word.contains(' ')
            && (has_level || word.contains("::") || ["quorate", "openraft"].contains(&word))
    };
    let directive = |part: &str| match part.split_once('=') {
        Some((target, word)) => Some(format!("{}={}", target.trim(), level(word)?)),
        None => level(part).or(is_part(part).then_some(part)).map(str::to_owned),
    };
    filter.split([',', ';']).map(str::trim).filter(|part| !part.is_empty()).map(directive).collect()
}

/// Returns the filter for a value of `sys_log_level`. The parts that the default keeps quiet stay
/// quiet, unless the value asks for something else about them.
pub(super) fn log_filter(value: &str) -> Option<String> {
    let mut parts = directives(value)?;
    let quiet = || LOG_LEVEL.split(',').skip(1);
    let is_loud = parts.iter().any(|part| LEVELS[2..].contains(&part.as_str()));
    let is_own = |part: &String| part.contains("openraft") && quiet().all(|one| one != part);
    if is_loud && !parts.iter().any(is_own) {
        parts.retain(|part| !part.contains("openraft"));
        parts.extend(quiet().map(str::to_owned));
    }
    Some(parts.join(","))
}

/// Returns the advice about a path with signs that were probably not meant as a part of it. A path
/// that begins with `/` or `./` and exists is meant as it is.
pub(super) fn path_advice(path: &str) -> Option<&'static str> {
    if (path.starts_with('/') || path.starts_with("./")) && Path::new(path).exists() {
        return None;
    }
    let quotes = ['"', '\'', '`', '“', '”', '‘', '’'];
    let signs = ["# ", " ;", "\t;", "; ", " //", " /*", " -- "];
    let has_remark = signs.iter().any(|sign| path.contains(sign));
    if path.starts_with('~') {
        Some("~ is not replaced; write the whole path, or ${HOME} in a file")
    } else if path.starts_with(['$', '%']) || path.contains("/$") || path.contains("${") {
        Some("only ${NAME} in a file is replaced by a variable; write that, or the whole path")
    } else if path.starts_with('=') {
        Some("it begins with a second sign; write key = value")
    } else if path.contains("://") {
        Some("it is a URL; write a path of this machine")
    } else if path.starts_with(quotes) || path.ends_with(quotes) {
        Some("a quote is left in it; put the whole path between two quotes, or use none")
    } else if path.ends_with([';', ',', '\\']) {
        Some("it ends with a sign that is no part of a path; remove that")
    } else if has_remark || path.starts_with('#') {
        Some("it seems to contain a remark; in a file, begin that with a blank, # and a blank")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::keys::find;

    #[test]
    fn a_value_gets_the_form_that_all_releases_read_or_stays_as_it_is() {
        for (key, written, normal) in [
            ("query_mem_limit", "2G", "2147483648"),
            ("query_mem_limit", "1.5 kb", "1536"),
            ("snapshot_max_bytes_per_second", "512MiB", "536870912"),
            ("ballast_bytes", "1.024K", "1.024K"),
            ("ballast_bytes", "1.5", "1.5"),
            ("ballast_bytes", "99999999999T", "99999999999T"),
            ("ballast_bytes", "G", "G"),
            ("snapshot_log_entries", "2G", "2G"),
            ("change_feed", "FALSE", "false"),
            ("tls", "Require, HTTP_PORT=prefer", "require; http_port=prefer"),
            ("sys_log_level", "WARNING, quorate = Debug", "warn,quorate=debug"),
        ] {
            assert_eq!(find(key).normal(written), normal);
        }
    }

    #[test]
    fn a_bare_level_keeps_the_quiet_parts_quiet() {
        for value in ["INFO", "info,openraft=warn", LOG_LEVEL] {
            assert_eq!(log_filter(value).as_deref(), Some(LOG_LEVEL));
        }
        for value in ["error", "info,openraft=debug", "quorate::raft", "error,h2"] {
            assert_eq!(log_filter(value).as_deref(), Some(value));
        }
        for value in ["verbose", "INFO # was DEBUG", "quorate=loud"] {
            assert_eq!(log_filter(value), None);
        }
    }

    #[test]
    fn a_path_with_signs_of_a_shell_is_not_taken() {
        for path in ["~/m", "$HOME/m", "/d/$USER/m", "'/d'/m", "/d/m;", "/d/m# x", "/d/m // x"] {
            assert!(path_advice(path).is_some(), "{path}");
        }
        for path in ["= m", "file:///m", "m\t;x", "m -- x", "m /* x */"] {
            assert!(path_advice(path).is_some(), "{path}");
        }
        for path in ["", "meta", "/a$b/it's/m#1", "/my disk/m~"] {
            assert_eq!(path_advice(path), None, "{path}");
        }
    }
}

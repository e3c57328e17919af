//! `quorate subscribe`: prints committed changes, one JSON object per line.
//!
//! When the connection to a frontend is lost, the subscription continues at the next frontend,
//! without gaps or duplicates.

mod follow;
pub(super) mod json;

use clap::{Args, ValueEnum};
use follow::Follower;
use quorate::proto::client::ChangeKind;

use super::Exit;
use super::client::Endpoints;
use super::signals::StopSignals;

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    endpoints: Endpoints,
    /// Start with the first entry after this LSN
    #[arg(long, value_name = "LSN", conflicts_with_all = ["from_now", "from_oldest"])]
    after: Option<u64>,
    /// Start with the next entry that is applied (default)
    #[arg(long, conflicts_with = "from_oldest")]
    from_now: bool,
    /// Start with the oldest entry whose changes the frontend still keeps
    #[arg(long)]
    from_oldest: bool,
    /// Cluster id that --after refers to, from a progress line; other clusters are refused
    #[arg(long, value_name = "ID", requires = "after")]
    cluster: Option<u64>,
    /// Epoch that --after refers to, from a progress line; refused if a recovery discarded its
    /// history
    #[arg(long, requires = "after")]
    generation: Option<u64>,
    /// Kinds of changes to print (default: all; with --prefix: keys and events)
    #[arg(long = "kind", value_enum, value_delimiter = ',')]
    kinds: Vec<Kind>,
    /// Print only keys and events whose key starts with this prefix; \xNN is a byte, \\ a backslash
    #[arg(long, value_parser = prefix, default_value = "")]
    prefix: Prefix,
    /// Print the keys and events of this module, or of all with '*' (default: the default module)
    #[arg(long, value_name = "NAME")]
    module: Option<String>,
    /// Also print progress lines, at least one per second
    #[arg(long)]
    progress: bool,
    /// Stop after all changes up to this LSN are printed
    #[arg(long, value_name = "LSN")]
    until: Option<u64>,
    /// Stop after this number of changes
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Time to keep trying after the connection to all frontends is lost, in seconds
    #[arg(long, default_value_t = 30)]
    retry: u32,
}

/// The kinds of changes, as named on the command line.
#[derive(Clone, Copy, ValueEnum)]
enum Kind {
    /// Keys of modules
    Keys,
    /// Events of modules
    Events,
    /// Changes of frontends, modules, settings and membership
    Cluster,
    /// All kinds, even with --prefix
    All,
}

/// The bytes with which the printed keys start.
#[derive(Clone)]
struct Prefix(Vec<u8>);

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let connector = arguments.endpoints.connector().await?;
    let mut signals = StopSignals::new()?;
    // Use a separate task, because a write blocks while the reader of the pipe does not read.
    let following = tokio::spawn(Follower::new(arguments, connector).run());
    tokio::select! {
        followed = following => followed?,
        () = signals.next() => Ok(()),
    }
}

/// Converts the kinds to numbers of [`ChangeKind`].
fn kinds(chosen: &[Kind]) -> Vec<i32> {
    let all = [ChangeKind::Keys, ChangeKind::Events, ChangeKind::Cluster];
    let kinds = chosen.iter().flat_map(|kind| match kind {
        Kind::Keys => &all[0..1],
        Kind::Events => &all[1..2],
        Kind::Cluster => &all[2..3],
        Kind::All => &all[..],
    });
    kinds.map(|kind| i32::from(*kind)).collect()
}

/// Parses a prefix, in which `\xNN` is a byte and `\\` a backslash.
fn prefix(text: &str) -> Result<Prefix, String> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('\\') {
        bytes.extend_from_slice(&rest.as_bytes()[..at]);
        let escape = &rest[at + 1..];
        if let Some(after) = escape.strip_prefix('\\') {
            bytes.push(b'\\');
            rest = after;
            continue;
        }
        let digits = escape.strip_prefix('x').and_then(|digits| digits.get(..2));
        let byte = digits.and_then(|digits| hex::decode(digits).ok());
        bytes.extend(byte.ok_or("after a backslash, write xNN (hexadecimal) or a backslash")?);
        rest = &escape[3..];
    }
    bytes.extend_from_slice(rest.as_bytes());
    Ok(Prefix(bytes))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_prefix_may_hold_any_byte_and_no_other_escape() {
        for wrong in ["\\", "a\\n", "\\x", "\\x0", "\\xg0", "\\x\u{e9}0"] {
            assert!(prefix(wrong).is_err(), "{wrong}");
        }
        assert_eq!(prefix("\\x01or\\\\d\\xff/\u{e9}").unwrap().0, b"\x01or\\d\xff/\xc3\xa9");
    }
}

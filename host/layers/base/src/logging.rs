//! The macros with which the layers write to the program's log.
//!
//! They are those of `tracing`, but the target of a line is its module's path in `quorate`, such
//! as `quorate::raft::proposer`. So filters like `quorate::raft=debug` do not depend on the crates.

pub use tracing;

/// Returns the length of the target of a module.
pub const fn target_length(module: &str) -> usize {
    ROOT.len() + module.len() - crate_length(module)
}

/// Returns the path of a module with `quorate` in the place of its crate.
pub const fn target<const LENGTH: usize>(module: &str) -> [u8; LENGTH] {
    let mut target = [0; LENGTH];
    let (root, rest) = target.split_at_mut(ROOT.len());
    root.copy_from_slice(ROOT.as_bytes());
    rest.copy_from_slice(module.as_bytes().split_at(crate_length(module)).1);
    target
}

const ROOT: &str = "quorate";

const fn crate_length(module: &str) -> usize {
    let mut length = 0;
    while length < module.len() && module.as_bytes()[length] != b':' {
        length += 1;
    }
    length
}

/// Expands to the path of the calling module, with `quorate` in the place of its crate.
#[macro_export]
macro_rules! log_target {
    () => {{
        const LENGTH: usize = $crate::logging::target_length(module_path!());
        const BYTES: [u8; LENGTH] = $crate::logging::target(module_path!());
        const TARGET: &str = match ::std::str::from_utf8(&BYTES) {
            Ok(target) => target,
            Err(_) => unreachable!(),
        };
        TARGET
    }};
}

/// Writes a line at a level such as `INFO`. The default target is that of the calling module.
#[macro_export]
macro_rules! log_line {
    ($level:ident, target: $target:expr, $($rest:tt)+) => {
        $crate::logging::tracing::event!(
            target: $target,
            $crate::logging::tracing::Level::$level,
            $($rest)+
        )
    };
    ($level:ident, $($rest:tt)+) => {
        $crate::log_line!($level, target: $crate::log_target!(), $($rest)+)
    };
}

/// Works as `tracing::debug!`, with the module's path in `quorate` as the default target.
#[macro_export]
macro_rules! log_debug {
    ($($all:tt)+) => { $crate::log_line!(DEBUG, $($all)+) };
}

/// Works as `tracing::info!`, with the module's path in `quorate` as the default target.
#[macro_export]
macro_rules! log_info {
    ($($all:tt)+) => { $crate::log_line!(INFO, $($all)+) };
}

/// Works as `tracing::warn!`, with the module's path in `quorate` as the default target.
#[macro_export]
macro_rules! log_warn {
    ($($all:tt)+) => { $crate::log_line!(WARN, $($all)+) };
}

/// Works as `tracing::error!`, with the module's path in `quorate` as the default target.
#[macro_export]
macro_rules! log_error {
    ($($all:tt)+) => { $crate::log_line!(ERROR, $($all)+) };
}

pub use {log_debug as debug, log_error as error, log_info as info, log_warn as warn};

/// Notes one costly step of a request, for the filter `quorate::cost=trace`. Counts of such lines
/// do not depend on the speed of the machine.
#[inline]
pub fn cost(step: &'static str) {
    tracing::trace!(target: "quorate::cost", %step);
}

#[test]
fn the_target_of_a_line_is_the_path_of_its_module_in_quorate() {
    assert_eq!(log_target!(), "quorate::logging");
}

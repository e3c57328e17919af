//! Connects the generated bindings with the function of a rule. Compiled only for wasm.

use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering::Relaxed};

use crate::{Change, CheckSettings, Judge, SETTINGS_CALL, SETTINGS_TAG};

#[allow(unsafe_code, missing_docs, clippy::all)]
#[rustfmt::skip]
pub mod bindings;
mod build_mark;

pub use build_mark::marked;

/// The maximum length of the text of a panic, in bytes. The rest is cut off.
const PANIC_BYTES_MAX: usize = 1 << 10;

/// The place and the message of a panic. The host reads them after the trap, which has neither.
static PANIC: [AtomicU8; PANIC_BYTES_MAX] = [const { AtomicU8::new(0) }; PANIC_BYTES_MAX];

/// Implements `buffer` of the interface `panics`: returns the address of a list's address and
/// length.
pub fn panic_buffer() -> *const AtomicUsize {
    static LIST: [AtomicUsize; 2] = [AtomicUsize::new(0), AtomicUsize::new(PANIC_BYTES_MAX)];
    LIST[0].store(PANIC.as_ptr().expose_provenance(), Relaxed);
    LIST.as_ptr()
}

/// Implements `judge` of the interface `judging`.
pub fn judge(rule: Judge, change: &str, settings: Vec<(String, String)>) -> Option<String> {
    answer((rule, |_| Ok(())), change, settings)
}

/// Works as [`judge`], for a rule that checks its settings.
pub fn answer(
    (rule, check): (Judge, CheckSettings),
    change: &str,
    settings: Vec<(String, String)>,
) -> Option<String> {
    std::panic::set_hook(Box::new(|panic| {
        let text = panic.to_string();
        PANIC.iter().zip(text.bytes()).for_each(|(place, byte)| place.store(byte, Relaxed));
    }));
    // Takes the only bytes that `wasi/stubs.wat` gives, so that no crate takes them for random.
    #[cfg(all(target_os = "wasi", target_env = "p1"))]
    std::hint::black_box(std::hash::RandomState::new());
    let settings = settings.into_iter().collect();
    if change == SETTINGS_CALL {
        return check(&settings).err().map(|why| format!("{SETTINGS_TAG}{why}"));
    }
    let change = Change::parse(change).unwrap_or_else(|error| panic!("{error}"));
    rule(&change, &settings).err()
}

/// Exports a function of the type [`Judge`] as a rule, with the name and the version in
/// `Cargo.toml`. Use it once, at the top level of the crate. A second argument is of the type
/// [`CheckSettings`].
#[macro_export]
macro_rules! export {
    ($judge:expr) => {
        $crate::export!($judge, |_| ::core::result::Result::Ok(()));
    };
    ($judge:expr, $check:expr) => {
        const QUORATE_JUDGE: ($crate::Judge, $crate::CheckSettings) = ($judge, $check);

        #[allow(unsafe_code)] // generated
        mod quorate_export {
            use $crate::glue::bindings::exports::quorate::rule::judging;

            struct Exported;

            impl judging::Guest for Exported {
                fn describe() -> (String, String) {
                    let version = $crate::glue::marked(env!("CARGO_PKG_VERSION").to_owned());
                    (env!("CARGO_PKG_NAME").to_owned(), version)
                }

                fn judge(change: String, settings: Vec<(String, String)>) -> Option<String> {
                    $crate::glue::answer(super::QUORATE_JUDGE, &change, settings)
                }
            }

            #[unsafe(export_name = "quorate:rule/panics@0.2.2#buffer")]
            extern "C" fn buffer() -> *const std::sync::atomic::AtomicUsize {
                $crate::glue::panic_buffer()
            }

            $crate::glue::bindings::export!(Exported with_types_in $crate::glue::bindings);
        }
    };
}

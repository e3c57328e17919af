//! Writes diagnostics to the local log of the frontend that runs the module. `quorate module logs`
//! shows them. Each call of the module can write 64 lines of 1 KiB; the rest is dropped. On native
//! targets all lines are dropped.

macro_rules! levels {
    ($($(#[$doc:meta])* $name:ident $level:ident;)*) => {$(
        $(#[$doc])*
        pub fn $name(text: &str) {
            #[cfg(target_family = "wasm")]
            crate::glue::trace(crate::glue::Level::$level, text);
            #[cfg(not(target_family = "wasm"))]
            let _ = text;
        }
    )*};
}

levels! {
    /// Writes a line for debugging.
    debug Debug;
    /// Writes an informational line.
    info Info;
    /// Writes a warning.
    warn Warn;
    /// Writes an error. A panic writes one automatically.
    error Error;
}

//! A depot of goods, which uses each feature of `#[service]`.
//!
//! `tests/typescript/depot/service.ts` is the same service in TypeScript. Tests let each replace
//! the other, so a change here needs the same change there.

#[cfg(feature = "first")]
mod first;
#[cfg(not(feature = "first"))]
mod second;

#[cfg(feature = "first")]
quorate_guest::export!(first::depot::Module);
#[cfg(not(feature = "first"))]
quorate_guest::export!(second::depot::Module);

//! Tests of the internal catalog that read or damage its rows.

mod bin;
mod check;
mod costs;
mod define;
mod views;

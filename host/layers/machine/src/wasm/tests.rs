//! Tests of the module runtime.

mod accounts;
mod apply;
mod attempts;
mod component;
mod interfaces;
mod load;
mod mutation;
mod read;
mod rounds;
mod rules;
mod space;

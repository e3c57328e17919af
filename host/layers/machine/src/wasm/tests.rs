//! Tests of the module runtime.

mod accounts;
mod apply;
mod attempts;
mod bounds;
mod component;
mod engines;
mod exports;
mod features;
mod generated;
mod interfaces;
mod load;
mod mutation;
mod read;
mod rounds;
mod rules;
mod space;

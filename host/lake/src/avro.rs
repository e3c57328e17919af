//! Reads single fields from Avro files. The catalog uses the same reader, `quorate-avro`.

pub use quorate_avro::{Datum, read};

#[cfg(test)]
mod tests;

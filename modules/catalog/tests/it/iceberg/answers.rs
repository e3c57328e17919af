//! Answers are safe for a client of which the catalog knows nothing.

mod expiry;
mod files;
mod places;

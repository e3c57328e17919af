//! A module that causes faults on request, to test how the host handles them.
//!
//! A statement is a script: steps separated by `;`, which run in order. The script is proposed as a
//! command and runs in `apply`. If the word `EVALUATE` precedes it, it runs in `evaluate` instead,
//! where a write is a fault.
//!
//! `WRITE location text THEN script` writes a document in a folder that it claims, and then
//! proposes the script. `READ location` answers the text of a document.
//!
//! | step | does |
//! |---|---|
//! | `PUT key value` | writes a pair |
//! | `DELETE key` | removes a pair |
//! | `GET key` | answers `value` |
//! | `CONTEXT` | answers `lsn`, `index`, `time_us`, `schema`, `seed`, and `caller` as `id name roles` |
//! | `JOB key n` | adds a job that is due in n seconds and runs the script stored under the key |
//! | `COUNT` | counts its calls in guest memory, and answers the count as affected rows |
//! | `EMIT topic n` | emits n events, keys `0` to n-1 |
//! | `LOG n` | writes n lines to the trace |
//! | `FAIL code message` | refuses the script with this MySQL error number |
//! | `TRAP`, `LOOP`, `ALLOCATE`, `RECURSE` | panics; loops, allocates or recurses forever |
//! | `TRAP schema` | panics in the module version with this schema |
//! | `OVERSIZE` | writes a value over the limit |
//! | `FLOATS key`, `HASH key` | writes bits that depend on the processor, or on a hash seed |
//! | `REPLY n` | answers n bytes |
//! | `FILL n`, `FILL n prefix` | writes n values of 1 MiB, under `fill` or under the prefix |
//! | `DEEP n` | makes n nested calls and returns |
//! | `NEST n` | the same without frames in the module's memory, so only the host limits n |
//!
//! The answer of the last step is the answer of the script. A script that is stored under the key
//! `scan` or `check` runs at the start of each call of that function. One under `migrate` runs at
//! the start of a migration. For example, `PUT migrate FAIL 1105 no` makes a later migration fail.
//! A script under `migrate@k` runs in the step that migrates the key `k`. If the key
//! `migrate-endless` or `check-endless` exists, `migrate` or `check` returns the same cursor each
//! time and never ends. If the key `wrong` exists, `check` reports an error. The relation
//! `faulty.pairs` has two rows per page.
//!
//! The feature `schema2` builds version 2.0.0. Each version migrates from the other, one pair per
//! step. In schema 2, all values end in `+`. The feature `stepped` builds version 2.0.1, which
//! migrates to schema 2 between other commands.

mod fault;
mod machine;
mod script;
#[cfg(test)]
mod tests;

pub use machine::Faulty;

quorate_guest::export!(Faulty);

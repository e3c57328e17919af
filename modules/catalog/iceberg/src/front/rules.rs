//! The statements and system tables of commit rules, which can refuse a change of a table or view.
//!
//! A *binding*, made by `CREATE COMMIT RULE`, attaches a rule to a catalog, database or table. A
//! *trial* is a dry run of a rule on the present tables and on recent changes.
//! `docs/internals/rules.md` has the design.
//!
//! - [`statements`]: `CREATE`, `ALTER`, `DROP`, `SHOW` and `CHECK COMMIT RULE`
//! - [`trial`]: the dry run. `admission` uses it to reject a binding that does not work
//! - [`condition`]: the clauses that tie a statement to the rule that its user has seen
//! - `doubts`: warnings about rules that do less than they seem to
//! - [`relation`] and `refused`: `quorate.commit_rules` and `quorate.rule_refusals`

pub mod admission;
pub mod condition;
pub mod doubts;
pub mod refused;
pub mod relation;
pub mod statements;
pub mod trial;

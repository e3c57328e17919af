//! Checks the limits of the machine that a frontend can reach. The start reports them too.

use rustix::process::{Resource, getrlimit};

use super::{Finding, Verdict};
use crate::backend::threads;
use crate::config::{Config, Limit};
use crate::server::budget::number;
use crate::server::engine::READ_SLOTS;
use crate::wasm::RuntimeOptions;

/// The value of `vm.overcommit_memory` with which reserved memory counts as used.
const STRICT_OVERCOMMIT: u64 = 2;

pub(super) fn check(config: &Config) -> Vec<Finding> {
    let made = |check, (verdict, text): (Verdict, String)| verdict.of(check, text);
    let mut found = vec![
        made("descriptors", descriptors(config)),
        made("limits", limits(|resource| getrlimit(resource).current)),
    ];
    found.extend(config.budget.memory.map(|limit| made("memory", memory(config, limit))));
    found.extend(config.budget.threads.map(|limit| made("threads", thread_limit(limit))));
    found.extend(config.disk_excess().map(|text| Verdict::Warning.of("disk", text)));
    found
}

/// Returns the warnings of a start about the limits of its machine.
///
/// # Errors
/// If the start would run out of threads, and hang or abort.
pub fn check_limits(config: &Config) -> Result<Vec<String>, String> {
    if let Some((Verdict::Failed, text)) = config.budget.threads.map(thread_limit) {
        return Err(text);
    }
    let problems = check(config).into_iter().filter(|it| it.verdict == Verdict::Warning);
    Ok(problems.map(|it| it.message).collect())
}

fn memory(config: &Config, Limit { value, name }: Limit) -> (Verdict, String) {
    if let Some(text) = config.memory_excess() {
        return (Verdict::Warning, text);
    }
    if config.query_mem_limit > config.client_mem_limit {
        let text = format!(
            "query_mem_limit is above client_mem_limit, which is {} MiB here; set both",
            config.client_mem_limit >> 20
        );
        return (Verdict::Warning, text);
    }
    if number("/proc/sys/vm/overcommit_memory") == Some(STRICT_OVERCOMMIT) {
        let text =
            "vm.overcommit_memory is 2, so a frontend can end although memory is free; set it to 0";
        return (Verdict::Warning, text.to_owned());
    }
    (Verdict::Ok, format!("{name} is {} MiB, and the settings fit", value >> 20))
}

/// An idle frontend has about half of the threads that it needs.
fn thread_limit(limit: Limit) -> (Verdict, String) {
    let needed = threads::needed();
    let text = format!("{} allows {} threads", limit.name, limit.value);
    if limit.value >= needed {
        return (
            Verdict::Ok,
            format!("{text}, so {} queries at once", threads::queries(Some(limit))),
        );
    }
    let verdict = if limit.value < needed / 2 { Verdict::Failed } else { Verdict::Warning };
    (verdict, format!("{text}, but a frontend needs {needed}; raise that limit"))
}

/// A frontend raises its limit to the hard one, and has 3/8 of it for clients of other machines.
fn descriptors(config: &Config) -> (Verdict, String) {
    let needed = (config.qe_max_connection as u64).saturating_mul(8).div_ceil(3);
    match getrlimit(Resource::Nofile).maximum.filter(|limit| *limit < needed) {
        None => (Verdict::Ok, "the limit of open files is enough for qe_max_connection".to_owned()),
        Some(limit) => (
            Verdict::Warning,
            format!(
                "{limit} files may be open, but qe_max_connection needs {needed}; raise LimitNOFILE or ulimit -Hn"
            ),
        ),
    }
}

/// Judges the limits of memory and files that a frontend inherits.
fn limits(limit: impl Fn(Resource) -> Option<u64>) -> (Verdict, String) {
    let [own, shadow] =
        [READ_SLOTS, 1].map(|read_slots| RuntimeOptions { read_slots }.address_space());
    if let Some(limit) = limit(Resource::As).filter(|limit| *limit < own + shadow) {
        let text = format!(
            "the address space is limited to {} GiB, but a frontend needs {} GiB, and {} GiB \
             during CHECK MODULE; raise LimitAS or ulimit -v, and limit memory with MemoryMax",
            limit >> 30,
            own >> 30,
            (own + shadow) >> 30
        );
        return (if limit < own { Verdict::Failed } else { Verdict::Warning }, text);
    }
    let others = [
        (Resource::Data, "reserves more memory", "LimitDATA or ulimit -d"),
        (Resource::Fsize, "writes a larger file", "LimitFSIZE or ulimit -f"),
    ];
    let found = others.into_iter().find_map(|(resource, action, name)| {
        let mib = limit(resource)? >> 20;
        Some(format!("a frontend ends if it {action} than {mib} MiB; remove {name}"))
    });
    let found = found.or_else(|| {
        let seconds = limit(Resource::Cpu)?;
        Some(format!(
            "a frontend ends after {seconds} s of processor time; remove LimitCPU or ulimit -t"
        ))
    });
    match found {
        Some(text) => (Verdict::Warning, text),
        None => (Verdict::Ok, "address space, memory and file size have room".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_that_ends_a_frontend_is_named() {
        for (limited, gib, verdict, wanted) in [
            (Resource::As, 32, Verdict::Failed, "needs 465 GiB, and 668 GiB"),
            (Resource::As, 512, Verdict::Warning, "ulimit -v"),
            (Resource::As, 1024, Verdict::Ok, ""),
            (Resource::Data, 1, Verdict::Warning, "ulimit -d"),
            (Resource::Fsize, 1, Verdict::Warning, "ulimit -f"),
            (Resource::Cpu, 1, Verdict::Warning, "ulimit -t"),
        ] {
            let (found, text) = limits(|resource| (resource == limited).then_some(gib << 30));
            assert!(found == verdict && text.contains(wanted), "{found:?}: {text}");
        }
    }
}

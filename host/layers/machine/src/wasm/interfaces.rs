//! The interfaces that modules may import and export, and the level and release that they need.
//!
//! An interface never changes after its release. New functions go into a new interface, whose
//! version is the number of the release that brings it. So a release can name the release that a
//! newer module needs. A new interface has a folder in `wit/deps` and a row in [`INTERFACES`], with
//! a new level. If modules export it, it is optional: see [`exports`](super::exports).

use semver::Version;
use wasmtime::Engine;
use wasmtime::component::types::ComponentItem;
use wasmtime::component::{Component, Linker, LinkerInstance};

use super::call::Call;
use super::imports;
use super::module::LoadError;
use crate::types::Level;

/// The interface that every module exports.
pub(super) const MACHINE: &str = "quorate:machine/machine@0.1.0";
/// The interface that every commit rule exports, and the one that it may export, too.
pub(super) const JUDGING: &str = "quorate:rule/judging@0.2.2";
pub(super) const PANICS: &str = "quorate:rule/panics@0.2.2";
/// The beginning of the names of all interfaces of Quorate.
pub(super) const NAMESPACE: &str = "quorate:";
/// The first level and release that accept an import with another, compatible version.
const RANGES_SINCE: (Level, &str) = (Level::SECOND, "0.2.0");

type Link = fn(&mut LinkerInstance<'_, Call>) -> wasmtime::Result<()>;

/// An interface of `wit/`.
pub(super) struct Interface {
    /// The name, with the release that brought the interface as its version.
    name: &'static str,
    level: Level,
    functions: &'static [&'static str],
    /// Defines the functions; `None` if modules export the interface.
    pub link: Option<Link>,
}

const fn first(name: &'static str, functions: &'static [&'static str], link: Link) -> Interface {
    Interface { name, level: Level::FIRST, functions, link: Some(link) }
}

/// All interfaces, the oldest first.
const INTERFACES: &[Interface] = &[
    Interface {
        name: MACHINE,
        level: Level::FIRST,
        functions: &[
            "describe",
            "evaluate",
            "http-failure",
            "apply",
            "run-job",
            "relation",
            "scan",
            "migrate",
            "check",
        ],
        link: None,
    },
    first("quorate:machine/types@0.1.0", &[], |_| Ok(())),
    first(
        "quorate:machine/store@0.1.0",
        &["get", "get-many", "put", "delete", "delete-range", "scan"],
        imports::link_store,
    ),
    first("quorate:machine/context@0.1.0", &["current", "seed"], imports::link_context),
    first(
        "quorate:machine/accounts@0.1.0",
        &["find-user", "find-role", "name-of", "may", "inactive-roles"],
        imports::accounts::link,
    ),
    first("quorate:machine/events@0.1.0", &["emit"], imports::link_events),
    first("quorate:machine/jobs@0.1.0", &["put", "delete"], imports::link_jobs),
    first("quorate:machine/trace@0.1.0", &["line"], imports::link_trace),
    Interface {
        name: "quorate:documents/cleanup@0.2.0",
        level: Level::SECOND,
        functions: &["delete-after-command"],
        link: Some(imports::cleanup::link),
    },
    Interface {
        name: "quorate:session/requests@0.2.1",
        level: Level::THIRD,
        functions: &["continue-with", "generation", "lsn-of"],
        link: Some(imports::requests::link),
    },
    Interface {
        name: "quorate:parts/parts@0.2.2",
        level: Level::FOURTH,
        functions: &["read-as", "size", "slice", "find", "splice"],
        link: Some(imports::parts::link),
    },
    Interface {
        name: "quorate:turns/turns@0.2.2",
        level: Level::FOURTH,
        functions: &["take", "waiting", "serve"],
        link: Some(imports::turns::link),
    },
    Interface {
        name: "quorate:rules/rules@0.2.2",
        level: Level::FOURTH,
        functions: &["judge", "retain", "release"],
        link: Some(imports::rules::link),
    },
    Interface {
        name: JUDGING,
        level: Level::FOURTH,
        functions: &["describe", "judge"],
        link: None,
    },
    Interface { name: PANICS, level: Level::FOURTH, functions: &["buffer"], link: None },
    Interface {
        name: "quorate:folders/folders@0.3.0",
        level: Level::SIXTH,
        functions: &["survey"],
        link: Some(imports::folders::link),
    },
    Interface {
        name: "quorate:clock/clock@0.4.0",
        level: Level::SEVENTH,
        functions: &["paused-at", "last-reset"],
        link: Some(imports::clock::link),
    },
    Interface {
        name: "quorate:space/space@0.6.0",
        level: Level::NINTH,
        functions: &["declare"],
        link: Some(imports::space::link),
    },
    Interface {
        name: "quorate:watch/watch@0.6.0",
        level: Level::NINTH,
        functions: &["valid-until"],
        link: Some(imports::watch::link),
    },
    Interface {
        name: "quorate:outbox/outbox@0.7.0",
        level: Level::TENTH,
        functions: &["send"],
        link: Some(imports::outbox::link),
    },
    Interface {
        name: "quorate:claims/claims@0.7.0",
        level: Level::TENTH,
        functions: &["get"],
        link: Some(imports::claims::link),
    },
    // Tests have an optional export.
    #[cfg(test)]
    Interface { name: "quorate:test/idle@0.2.0", level: Level::SECOND, functions: &[], link: None },
];

/// The oldest cluster in which a module runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Needs {
    /// The highest level of the module's interfaces.
    pub level: Level,
    /// The first release that has them.
    pub release: String,
    /// The interface that decides both.
    pub interface: String,
}

impl Needs {
    /// Returns the needs of a module that has only interfaces of the first release.
    pub(super) fn first() -> Self {
        Self::of(MACHINE, &INTERFACES[0])
    }

    /// Returns the needs for an interface that a component has under `name`.
    fn of(name: &str, known: &Interface) -> Self {
        let since = (known.level, known.name.rsplit('@').next().unwrap_or_default());
        let is_in_range = name != known.name && known.link.is_some();
        let (level, release) =
            if is_in_range && since.0 < RANGES_SINCE.0 { RANGES_SINCE } else { since };
        Self { level, release: release.to_owned(), interface: name.to_owned() }
    }
}

/// Splits the name of an interface of Quorate from its version.
fn split(name: &str) -> Option<(&str, Version)> {
    let (plain, version) = name.strip_prefix(NAMESPACE)?.split_once('@')?;
    Some((plain, Version::parse(version).ok()?))
}

/// Returns the interface with this name and a compatible version, as the component model defines
/// that: 0.1.x or 1.x.y, and no pre-release.
pub(super) fn find(name: &str) -> Option<&'static Interface> {
    let (plain, version) = split(name).filter(|(_, version)| version.pre.is_empty())?;
    let range = |version: &Version| (version.major, (version.major == 0).then_some(version.minor));
    INTERFACES.iter().find(|known| {
        split(known.name)
            .is_some_and(|(own, since)| own == plain && range(&since) == range(&version))
    })
}

/// Returns the interface with this name if modules may import it.
pub(super) fn importable(name: &str) -> Option<&'static Interface> {
    find(name).filter(|known| known.link.is_some())
}

/// Returns a linker with all interfaces that modules may import.
pub(super) fn linker(engine: &Engine) -> wasmtime::Result<Linker<Call>> {
    let mut linker = Linker::new(engine);
    for Interface { name, link, .. } in INTERFACES {
        if let Some(link) = link {
            link(&mut linker.instance(name)?)?;
        }
    }
    Ok(linker)
}

/// An import or export of a component: a function of a known interface, or any other item.
pub(super) struct Item {
    /// The name of the interface, followed by the function if the interface is known.
    pub name: String,
    /// True if this release has it.
    pub is_known: bool,
}

/// Returns all imports of a component.
pub(super) fn imported(component: &Component) -> Vec<Item> {
    let (engine, types) = (component.engine(), component.component_type());
    let items = |(name, item)| items(engine, name, &item, importable(name));
    types.imports(engine).map(|(name, import)| (name, import.ty)).flat_map(items).collect()
}

fn exported(component: &Component) -> Vec<Item> {
    let (engine, types) = (component.engine(), component.component_type());
    let items = |(name, item)| items(engine, name, &item, find(name));
    types.exports(engine).map(|(name, export)| (name, export.ty)).flat_map(items).collect()
}

fn items(
    engine: &Engine,
    name: &str,
    item: &ComponentItem,
    known: Option<&Interface>,
) -> Vec<Item> {
    let (ComponentItem::ComponentInstance(instance), Some(known)) = (item, known) else {
        return vec![Item { name: name.to_owned(), is_known: false }];
    };
    let functions = instance.exports(engine);
    let functions = functions.filter(|(_, export)| !matches!(export.ty, ComponentItem::Type(_)));
    let item = |function: &str| Item {
        name: format!("{name}#{function}"),
        is_known: known.functions.contains(&function),
    };
    functions.map(|(function, _)| item(function)).collect()
}

/// Returns the release that has an item which this one lacks. Returns `None` if no release can have
/// it, because it is foreign or has the version of an interface that is frozen.
fn later_release(item: &str) -> Option<(Version, String)> {
    let interface = item.split('#').next()?;
    let (_, version) = split(interface)?;
    let newest = INTERFACES.iter().filter_map(|known| split(known.name)).map(|it| it.1).max()?;
    if version > newest {
        let release = format!("release {version}");
        return Some((version, release));
    }
    let (_, since) = split(find(interface)?.name)?;
    (version > since).then(|| (version, format!("a release after {newest}")))
}

/// Checks the imports and exports of a component, and returns what it needs. Foreign exports are
/// ignored.
///
/// # Errors
/// Names the imports that no release has, or else the item that needs the latest release.
pub(super) fn check(component: &Component) -> Result<Needs, LoadError> {
    let unknown = |items: Vec<Item>| items.into_iter().filter(|it| !it.is_known).map(|it| it.name);
    let (later, forbidden): (Vec<_>, Vec<_>) =
        unknown(imported(component)).partition(|name| later_release(name).is_some());
    if !forbidden.is_empty() {
        return Err(LoadError::Forbidden(forbidden));
    }
    let later = later.into_iter().chain(unknown(exported(component)));
    let latest = later.filter_map(|name| Some((later_release(&name)?, name))).max();
    if let Some(((_, release), interface)) = latest {
        return Err(LoadError::TooNew { interface, release });
    }
    let (engine, types) = (component.engine(), component.component_type());
    let names = types.imports(engine).map(|(name, _)| name);
    let names = names.chain(types.exports(engine).map(|(name, _)| name));
    let all = names.filter_map(|name| Some(Needs::of(name, find(name)?)));
    Ok(all.fold(Needs::first(), |most, one| if one.level > most.level { one } else { most }))
}

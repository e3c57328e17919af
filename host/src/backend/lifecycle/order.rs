//! Converts statements that activate a module to the commands that are written to the log.

use quorate_sql::{ActivateModule, ModuleFrom, ModuleGate, ModuleTime, RollbackModule};
use quorate_wire::{Description, Failure, errors};

use super::{find, unreadable};
use crate::state_machine::{Active, MachineView};
use crate::types::{
    AckPolicy, ActivationRequest, ActivationTime, BreakToken, BreakingApproval, HostCommand, Lsn,
    ModuleDigest, PlaceCommand,
};

/// An activation and its place.
pub struct Order {
    /// The name of the module if it is to be active beside the default one.
    pub beside: Option<String>,
    pub request: ActivationRequest,
}

impl Order {
    pub fn activation(view: &MachineView, wanted: &ActivateModule) -> Result<Self, Failure> {
        let approval = match &wanted.breaking {
        None => BreakingApproval::None,
        Some(text) => BreakToken::parse(text).map(BreakingApproval::Token).ok_or_else(|| {
            let message = format!(
                "'{text}' is not a token, which has 16 hexadecimal digits; EXPLAIN ACTIVATE MODULE \
                 shows it"
            );
            Failure::of(errors::OTHER, message)
        })?,
    };
        let when = match wanted.time {
            ModuleTime::Now => ActivationTime::Now,
            ModuleTime::AtLsn(lsn) => ActivationTime::AtLsn(Lsn(lsn)),
            ModuleTime::After(seconds) => ActivationTime::After(seconds.saturating_mul(1_000_000)),
        };
        let to = find(view, &wanted.module)?.manifest.digest;
        let name = &wanted.module.name;
        let beside = is_beside(view, name, wanted.beside).then(|| name.clone());
        let expected = expected(view, beside.as_deref(), wanted.from.as_ref())?;
        let ack_policy = required(wanted.gate);
        Ok(Self { beside, request: ActivationRequest { to, expected, ack_policy, when, approval } })
    }

    /// Returns the order to activate the module that was active before the current one. It waives
    /// the check for breaking changes, because clients know that module. Blocks.
    pub fn rollback(view: &MachineView, wanted: &RollbackModule) -> Result<Self, Failure> {
        let mut place = None;
        if let Some(name) = wanted.name.as_deref() {
            let active = view.module(Some(name)).ok_or_else(|| {
                let message = format!(
                    "no module with the name '{name}' is active; SHOW MODULES lists the modules"
                );
                Failure::of(errors::UNUSABLE_MODULE, message)
            })?;
            place = active.place();
        }
        let expected = expected(view, place, wanted.from.as_ref())?;
        let to =
            view.previous(place).map_err(unreadable)?.ok_or_else(|| no_previous(view, place))?;
        if let Some(named) = &wanted.to
            && find(view, named)?.manifest.digest != to
        {
            let message = format!("'{named}' is not the previous module; check the plan again");
            return Err(Failure::of(errors::CONFLICT, message));
        }
        let request = ActivationRequest {
            ack_policy: required(wanted.gate),
            approval: BreakingApproval::Waived,
            ..ActivationRequest::new(to, expected)
        };
        Ok(Self { beside: place.map(str::to_owned), request })
    }

    pub fn place(&self) -> Option<&str> {
        self.beside.as_deref()
    }

    pub fn command(&self) -> HostCommand {
        PlaceCommand::Activate(self.request.clone()).at(self.place())
    }
}

/// Returns the error for a rollback in a place that has had no earlier module.
fn no_previous(view: &MachineView, place: Option<&str>) -> Failure {
    let present = view.place(place).active.as_ref();
    let present = present.map_or_else(|| "now".to_owned(), |it| format!("'{}'", it.name()));
    let beside = view.active_modules().find_map(Active::place);
    let advice = match (place, beside) {
        (Some(name), _) => format!("; DEACTIVATE MODULE '{name}' ends its service"),
        (None, Some(other)) => format!(
            "; to roll back another module than the default one, name it, as in ROLLBACK MODULE \
             '{other}' or `quorate module rollback {other}`"
        ),
        (None, None) => String::new(),
    };
    let message =
        format!("there is nothing to roll back to: no module was active before {present}{advice}");
    Failure::of(errors::UNUSABLE_MODULE, message)
}

/// Returns whether a statement about the module `name` is for the place beside the default module:
/// it says so, or a version of the module is active there.
pub fn is_beside(view: &MachineView, name: &str, says_beside: bool) -> bool {
    says_beside || view.place(Some(name)).active.is_some()
}

/// Returns the place in which the activation of the module `name` is scheduled. Without a name it
/// is that of the default module.
pub fn scheduled_place<'a>(
    view: &'a MachineView,
    name: Option<&str>,
) -> Result<Option<&'a str>, Failure> {
    let waiting = view.places().filter_map(|(at, place)| {
        let to = view.description(place.scheduled.as_ref()?.order.to)?;
        Some((at, to.name.as_str()))
    });
    let waiting: Vec<_> = waiting.collect();
    let message = match (name, waiting.first()) {
        (Some(name), _) => match waiting.iter().rfind(|(_, of)| *of == name) {
            Some((at, _)) => return Ok(*at),
            None => format!("no activation of module '{name}' is scheduled"),
        },
        (None, Some((Some(other), _))) => format!(
            "no activation of a default module is scheduled; name the module, as in CANCEL MODULE \
             ACTIVATION '{other}'"
        ),
        (None, _) => return Ok(None),
    };
    Err(Failure::of(errors::OTHER, message))
}

/// Returns the module that must be active when the activation is applied. It is the module after
/// FROM, or without FROM the currently active module. If another module is activated meanwhile, the
/// activation is refused.
fn expected(
    view: &MachineView,
    place: Option<&str>,
    from: Option<&ModuleFrom>,
) -> Result<Option<ModuleDigest>, Failure> {
    let active = view.place(place).active.as_ref();
    let digest = active.map(|active| active.digest);
    let named = match from {
        None => return Ok(digest),
        Some(ModuleFrom::Nothing) => None,
        Some(ModuleFrom::Module(module)) => Some(find(view, module)?.manifest.digest),
    };
    if named == digest {
        return Ok(digest);
    }
    let active = active.map_or_else(
        || "no module".to_owned(),
        |active| {
            let Description { name, version, .. } = active.module.description();
            format!("'{name}@{version}'")
        },
    );
    let wanted = match from {
        Some(ModuleFrom::Module(module)) => format!("'{module}'"),
        _ => "no module".to_owned(),
    };
    let message = format!("FROM says {wanted}, but {active} is active; check the plan again");
    Err(Failure::of(errors::CONFLICT, message))
}

fn required(ack_policy: ModuleGate) -> AckPolicy {
    match ack_policy {
        ModuleGate::All => AckPolicy::All,
        ModuleGate::Quorum => AckPolicy::Quorum,
        ModuleGate::Force => AckPolicy::One,
    }
}

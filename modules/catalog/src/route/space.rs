//! Tells the host which commands may run on a disk that is nearly full.

use quorate_guest::space::{self, SpaceEffect};
use quorate_guest::{Evaluation, ReadStore, Request, Then, Writing};
use quorate_sql::{begins_with_any, tokens};

/// Declares the effect of the command that a request has become, if it has one.
pub fn declare<C>(store: &dyn ReadStore, request: Request<'_>, evaluation: &Evaluation<C>) {
    let has_command = matches!(
        evaluation,
        Evaluation::Command(_) | Evaluation::Write(Writing { then: Then::Command(_), .. })
    );
    if has_command && let Some(effect) = effect_of(request) {
        space::declare(store, effect);
    }
}

fn effect_of(request: Request<'_>) -> Option<SpaceEffect> {
    let text = match request {
        Request::Text(text) => text,
        Request::Http(request) if request.method == "DELETE" => return Some(SpaceEffect::Removal),
        Request::Http(_) | Request::Bytes(_) => return None,
    };
    if begins_with_any(text, &["REVOKE", "CANCEL", "RELEASE"]) {
        return Some(SpaceEffect::Revocation);
    }

    // History keeps dropped objects, so an operator must be able to shorten it too.
    let may_shorten_history = begins_with_any(text, &["ALTER"])
        && tokens(text).is_ok_and(|all| all.get(1).is_some_and(|second| second.is_word("CATALOG")));
    if may_shorten_history || begins_with_any(text, &["DROP", "ERASE"]) {
        return Some(SpaceEffect::Removal);
    }
    None
}

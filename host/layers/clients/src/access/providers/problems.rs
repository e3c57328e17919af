//! Tells administrators why an integration gives users less than they expect.

use std::time::Duration;

use tokio::time::Instant;

use super::Providers;
use super::jwt::{Jwt, Lack};
use super::settings::Settings;
use crate::state_machine::Accounts;
use crate::types::{ExternalUser, Integration, Properties, format_time};

/// Minimum time between two lines in the log about the same lack at one integration.
const LOG_PAUSE: Duration = Duration::from_secs(60);

/// The last login whose token had a certain lack.
pub(super) struct Notice {
    user: String,
    reason: String,
    time_us: u64,
    /// The properties by which the token was read.
    properties: Properties,
    logged: Instant,
}

impl Providers {
    /// Records why a valid token gives no roles, or forgets that if the user's token does now.
    pub(in crate::access) fn note(
        &self,
        token: &Jwt<'_>,
        user: &ExternalUser,
        accounts: &Accounts,
    ) {
        let Integration { name, properties, .. } = &accounts.integrations()[&user.integration];
        let settings = Settings(properties);
        let has_roles = !accounts.groups_of_user(user).is_empty();
        let lack = match token.lack(settings) {
            // Some providers have no groups, so that their users get roles by name.
            Some(Lack::Claim) if has_roles && settings.get("groups_field").is_none() => None,
            None if !has_roles => Some(Lack::Grant),
            lack => lack,
        };
        let explained = lack.map(|lack| (lack, token.explain(lack, settings)));
        let contact = self.contact(user.integration);
        let mut notices = contact.notices.lock();
        notices.retain(|_, notice| notice.properties == *properties);
        let Some((lack, reason)) = explained else {
            // The notice stays for its time in the log, so that no client can flood that.
            let own = notices.values_mut().filter(|notice| notice.user == user.name);
            own.for_each(|notice| notice.reason.clear());
            return;
        };
        let logged = notices.get(&lack).map(|notice| notice.logged);
        let logged = logged.filter(|at| at.elapsed() < LOG_PAUSE).unwrap_or_else(|| {
            crate::logging::warn!(
                integration = name,
                user = user.name,
                ?reason,
                "a login lacks groups"
            );
            Instant::now()
        });
        let (user, time_us) = (user.name.clone(), self.source.now_us());
        notices
            .insert(lack, Notice { user, reason, time_us, properties: properties.clone(), logged });
    }

    /// Returns the problems of an integration: older ones that take its tokens, and what tokens
    /// have lacked at this frontend since its properties last changed.
    pub fn problems(&self, id: u64) -> Vec<String> {
        let accounts = self.source.accounts();
        let Some(own) = accounts.integrations().get(&id) else { return Vec::new() };
        let older = accounts.integrations().range(..id);
        let mut problems: Vec<_> = older.filter_map(|(_, older)| overlap(older, own)).collect();
        let contact = self.contact(id);
        for Notice { user, reason, time_us, properties, .. } in contact.notices.lock().values() {
            if *properties == own.properties && !reason.is_empty() {
                let time = format_time(time_us.cast_signed());
                problems.push(format!("'{user}' at {time} UTC: {reason}"));
            }
        }
        problems
    }

    /// Returns the warnings for the statement that has created or changed an integration.
    pub fn warnings(&self, id: u64) -> Vec<String> {
        let accounts = self.source.accounts();
        let all = accounts.integrations();
        let Some(own) = all.get(&id) else { return Vec::new() };
        let unread = self.failure(id).map(|reason| {
            format!("the provider's keys cannot be read; frontends try again: {reason}")
        });
        let older = all.range(..id).filter_map(|(_, older)| overlap(older, own));
        let newer = all.range(id + 1..).filter_map(|(_, newer)| overlap(own, newer));
        let settings = Settings(&own.properties);
        let fields = settings.list("principal_field").chain(settings.get("groups_field"));
        let dotted = fields.filter(|field| field.contains('.') && !field.contains(['/', ':']));
        let dotted = dotted.map(|field| {
            let pointer = field.trim_start_matches("$.").replace('.', "/");
            format!("'{field}' names a claim with a dot in its key; a nested one is '/{pointer}'")
        });
        unread.into_iter().chain(older).chain(newer).chain(dotted).collect()
    }
}

/// Describes the tokens that never reach an integration because an older one decides on them.
fn overlap(older: &Integration, newer: &Integration) -> Option<String> {
    let (first, second) = (Settings(&older.properties), Settings(&newer.properties));
    let shared = second.audiences().find(|name| first.audiences().any(|other| other == *name))?;
    (first.issuer() == second.issuer()).then(|| {
        format!(
            "the integration '{}' is never used for the audience '{shared}', because the older \
             '{}' has the same issuer and audience; choose another audience, or list several \
             claims in the principal_field of one integration",
            newer.name, older.name
        )
    })
}

//! Hides the owner of a view from an engine that *acts* for its users: one that has a login of its
//! own, and sends requests in their names.
//!
//! Trino runs a view with the privileges of the user whom the view's property `trino.run-as-owner`
//! names. Anyone who may write the view can name any user there, such as an administrator, and the
//! engine would then read tables in the name of that user.
//!
//! So when such an engine loads a view, `objects.rs` asks this file first, and the answer lacks
//! that property.
//!
//! A `Call` is one REST request with the state that it reads. `branch` is set if the request is on
//! a branch.

use quorate_guest::Evaluation;
use quorate_guest::roles::actor;

use super::branches::copy_of_base;
use super::{Call, Evaluated, reply};
use crate::format::metadata::View;
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::SHOWN_BYTES_MAX;
use crate::state::answer;
use crate::state::client_settings;
use crate::state::model::{Kind, Object};

/// The property with the user as whom Trino runs the view.
const OWNER: &str = "trino.run-as-owner";

impl Call<'_> {
    /// Answers the load of a view by an acting engine. Returns `None` for a table, and for other
    /// clients.
    pub(super) fn view_for_actor(&self, object: &Object) -> Option<Evaluated> {
        // The roles of the request tell whether an engine acts for the caller.
        let acts = actor(&self.scope.context.caller.roles).is_some();
        if !acts || object.kind != Kind::View {
            return None;
        }
        Some(self.load_without_owner(object))
    }

    fn load_without_owner(&self, object: &Object) -> Evaluated {
        let location = &object.metadata.location;
        // `document` is the view's metadata file, or `None` if the host has not read it yet.
        // `Evaluation::Read` asks the host to read the file and to evaluate the request again.
        let document = match self.branch {
            Some(branched) => self.scope.shown_metadata(&branched.warehouse, object)?,
            None => self.scope.metadata(&object.metadata)?,
        };
        let Some(document) = document else { return Ok(Evaluation::Read(vec![location.clone()])) };

        let mut view = View::parse(&document)?;
        view.properties.remove(OWNER);
        // Also remove the properties that a client could take for settings of its own.
        client_settings::remove(&self.scope.warehouse(self.warehouse())?, &mut view.properties);

        let json = String::from_utf8(view.to_json()).expect("metadata is written as UTF-8");
        if json.len() > SHOWN_BYTES_MAX {
            let message = format!(
                "{} has more than {SHOWN_BYTES_MAX} bytes of metadata. Drop the view, and create \
                 it again",
                object.name
            );
            return Err(Refusal::new(Reason::TooLarge, message));
        }

        // If the branch has not written the view, the view's record still names a metadata file of
        // the main catalog. An engine on the branch must not get that file.
        if self.branch.is_some_and(|branched| !branched.branch.has_written(object)) {
            // So the answer names a copy in the branch's own location, which is written if it is
            // missing.
            return self.with_copy(copy_of_base(object, json.into_bytes()), |copy| {
                answer::shown(Some(&copy.location), &copy.json, None, None)
            });
        }
        Ok(reply(answer::shown(Some(location), &json, None, None)))
    }
}

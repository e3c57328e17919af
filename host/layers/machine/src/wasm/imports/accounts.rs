//! The interface `accounts`: users, roles and privileges as of the state that the call sees.

use wasmtime::component::{LinkerInstance, WasmStr};

use super::{Cx, asked, charge, given};
use crate::types::AccountName;
use crate::wasm::call::Call;
use crate::wasm::call_error::ImportError;
use crate::wasm::tracer::Datum;
use crate::wasm::user_directory::UserDirectory;

/// The host in the account name of each external user.
const EXTERNAL_HOST: &str = "%";

pub(in crate::wasm) fn link(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("find-user", find_user)?;
    to.func_wrap("find-role", find_role)?;
    to.func_wrap("name-of", name_of)?;
    to.func_wrap("may", may)?;
    to.func_wrap("inactive-roles", inactive_roles)
}

fn find_user(mut cx: Cx<'_>, (name, host): (WasmStr, WasmStr)) -> wasmtime::Result<(Option<u64>,)> {
    asked(&cx, "find-user", |cx| vec![("name", text(cx, &name)), ("host", text(cx, &host))]);
    cx.data().may_read_accounts()?;
    let (user, bytes) = {
        let (name, host) = (name.to_str(&cx)?, host.to_str(&cx)?);
        let Call { api, prefix, space, context, .. } = cx.data();
        let mut user = context.accounts.find_user(&name, &host);
        if user.is_none()
            && host == EXTERNAL_HOST
            && let Some(directory) = UserDirectory::of(api.as_deref(), prefix.clone())
        {
            user = directory.find(space, &name).map_err(ImportError::from)?;
        }
        (user, name.len() + host.len())
    };
    charge(&mut cx, |price| price.call + price.seek, bytes)?;
    given(&cx, || vec![("user", user.map_or(Datum::Absent, Datum::Number))]);
    Ok((user,))
}

fn find_role(mut cx: Cx<'_>, (name,): (WasmStr,)) -> wasmtime::Result<(Option<u64>,)> {
    asked(&cx, "find-role", |cx| vec![("name", text(cx, &name))]);
    cx.data().may_read_accounts()?;
    let (role, bytes) = {
        let name = name.to_str(&cx)?;
        (cx.data().context.accounts.find_role(&name), name.len())
    };
    charge(&mut cx, |price| price.call + price.seek, bytes)?;
    given(&cx, || vec![("role", role.map_or(Datum::Absent, Datum::Number))]);
    Ok((role,))
}

fn name_of(mut cx: Cx<'_>, (id,): (u64,)) -> wasmtime::Result<(Option<String>,)> {
    asked(&cx, "name-of", |_| vec![("id", Datum::Number(id))]);
    cx.data().may_read_accounts()?;
    let Call { api, prefix, space, context, .. } = cx.data();
    let mut name = context.accounts.name_of(id);
    if name.is_none()
        && let Some(directory) = UserDirectory::of(api.as_deref(), prefix.clone())
    {
        let external = directory.name_of(space, id).map_err(ImportError::from)?;
        name = external.map(|name| AccountName { name, host: EXTERNAL_HOST.into() }.to_string());
    }
    charge(&mut cx, |price| price.call + price.seek, name.as_ref().map_or(0, String::len))?;
    given(&cx, || vec![("name", Datum::optional(name.as_deref().map(str::as_bytes)))]);
    Ok((name,))
}

fn may(mut cx: Cx<'_>, (privilege,): (WasmStr,)) -> wasmtime::Result<(bool,)> {
    asked(&cx, "may", |cx| vec![("privilege", text(cx, &privilege))]);
    cx.data().may_read_accounts()?;
    cx.data().note_caller();
    let (may, bytes) = {
        let (context, privilege) = (&cx.data().context, privilege.to_str(&cx)?);
        (context.accounts.may(&context.caller, &privilege), privilege.len())
    };
    charge(&mut cx, |price| price.call + price.seek, bytes)?;
    given(&cx, || vec![("may", Datum::Flag(may))]);
    Ok((may,))
}

fn inactive_roles(mut cx: Cx<'_>, (): ()) -> wasmtime::Result<(Vec<String>,)> {
    asked(&cx, "inactive-roles", |_| Vec::new());
    cx.data().may_read_accounts()?;
    cx.data().note_caller();
    let context = &cx.data().context;
    let roles = context.accounts.inactive_roles(&context.caller);
    charge(&mut cx, |price| price.call + price.seek, roles.iter().map(String::len).sum())?;
    given(&cx, || vec![("roles", Datum::bytes(roles.join(", ").as_bytes()))]);
    Ok((roles,))
}

pub(super) fn text(cx: &Cx<'_>, text: &WasmStr) -> Datum {
    text.to_str(cx).map_or(Datum::Absent, |text| Datum::bytes(text.as_bytes()))
}

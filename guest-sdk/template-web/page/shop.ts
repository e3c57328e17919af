// The login and the client. Each change of the user loads the page again, so both are constant.

import { ErrorResponse, UserManager } from "oidc-client-ts";
import { connect } from "quorate-client";
import type * as types from "../client/my-module.ts";

export type Shop = types.MyModule;

const users = new UserManager({
  authority: import.meta.env.VITE_ISSUER,
  client_id: import.meta.env.VITE_CLIENT_ID,
  redirect_uri: location.origin + location.pathname,
  scope: "openid email",
  automaticSilentRenew: false, // The client asks for each new token.
});

export const signUp = () => users.signinRedirect({ prompt: "create" });
// Without the prompt, the provider would let the next person at this browser in as the last one.
export const signIn = () => users.signinRedirect({ prompt: "login" });
export const signOut = () => users.removeUser().then(() => location.reload());

// The provider has sent the browser back. A customer who has cancelled there stays a visitor.
if (new URLSearchParams(location.search).has("state")) {
  await users.signinCallback().catch(console.error);
  history.replaceState(null, "", location.pathname);
}
export const user = await users.getUser();

async function renew(): Promise<string> {
  try {
    return (await users.signinSilent())?.id_token ?? "";
  } catch (error) {
    // The provider has ended the session.
    if (error instanceof ErrorResponse) await signOut();
    throw error;
  }
}

export const shop = connect<Shop>({
  urls: import.meta.env.VITE_FRONTENDS.split(","),
  module: "my-module",
  token: user ? renew : undefined,
});

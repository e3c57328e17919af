// Stands in for an OpenID Connect provider on this machine. It believes any address.

import { createHash, generateKeyPairSync, randomUUID } from "node:crypto";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { text } from "node:stream/consumers";
import Provider, { interactionPolicy } from "oidc-provider";

const HOUR_S = 3600;
const FORM = `<!doctype html><title>Local sign-in</title><link rel="icon" href="data:,">
<meta name="color-scheme" content="light dark">
<form method="post" style="font: 1rem/2 system-ui; max-width: 26rem; margin: 20vh auto">
<h1>Local sign-in</h1><p>This form stands in for your identity provider. Enter any address.</p>
<label>E-mail <input name="email" type="email" required autofocus></label>
<button>Continue</button></form>`;

/** Starts the provider for one page, and returns its issuer. */
export function startIdentity(port: number, page: string): string {
  const issuer = `http://127.0.0.1:${port}`;
  const emails = new Map<string, string>();
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const policy = interactionPolicy.base();
  policy.add(new interactionPolicy.Prompt({ name: "create", requestable: true }), 0);

  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: "shop",
        redirect_uris: [page],
        grant_types: ["authorization_code", "refresh_token"],
        token_endpoint_auth_method: "none",
      },
    ],
    jwks: { keys: [privateKey.export({ format: "jwk" })] },
    cookies: { keys: [randomUUID()] },
    claims: { openid: ["sub"], email: ["email", "email_verified"] },
    conformIdTokenClaims: false,
    issueRefreshToken: () => true,
    clientBasedCORS: (_, origin) => origin === new URL(page).origin,
    interactions: { policy },
    features: { devInteractions: { enabled: false } },
    ttl: {
      AccessToken: HOUR_S,
      IdToken: HOUR_S,
      Interaction: HOUR_S,
      Grant: 24 * HOUR_S,
      RefreshToken: 24 * HOUR_S,
      Session: 24 * HOUR_S,
    },
    findAccount: (_, sub) => ({
      accountId: sub,
      claims: () => ({ sub, email: emails.get(sub), email_verified: true }),
    }),
  });

  async function signIn(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const email = new URLSearchParams(await text(request)).get("email");
    if (!email) return void response.setHeader("content-type", "text/html").end(FORM);

    const accountId = createHash("sha256").update(email).digest("hex").slice(0, 16);
    emails.set(accountId, email);
    const grant = new provider.Grant({ accountId, clientId: "shop" });
    grant.addOIDCScope("openid email");
    const result = { create: {}, login: { accountId }, consent: { grantId: await grant.save() } };
    await provider.interactionFinished(request, response, result);
  }

  const serve = provider.callback();
  createServer((request, response) => {
    if (!request.url?.startsWith("/interaction/")) return serve(request, response);
    return signIn(request, response).catch((error) => response.writeHead(400).end(`${error}`));
  }).listen(port, "127.0.0.1");
  return issuer;
}

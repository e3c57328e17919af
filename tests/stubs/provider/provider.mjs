// An OpenID Connect provider for tests, at http://127.0.0.1:PORT.
//
// Usage: node provider.mjs PORT [REDIRECT_URI]...
// `xtask/setup.sh provider` copies this file beside its libraries, and prints its path there.
//
// People log in through the clients `console` (public) and `portal` (with a secret), with any
// password. Programs use the grant `client_credentials`. The secret of a client is `secret-of-ID`.
//
// Customers use the public client `shop`. They sign up with an e-mail address and a password if the
// page asks for `prompt=create`. Their subjects are `customer-1`, `customer-2` and so on.
//
//   POST /test/email     changes a customer's address, with the form fields `old` and `new`
//   POST /test/rotate    replaces the key, and ends the sessions of people
//   GET  /test/fetches   the number of requests for the keys

import { generateKeyPairSync, randomUUID } from "node:crypto";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import Provider, { interactionPolicy } from "oidc-provider";

const [port, ...redirects] = process.argv.slice(2);
const ISSUER = `http://127.0.0.1:${port}`;
const PEOPLE = { ada: ["data-team"], bob: ["readers"], eve: [] };
const PROGRAMS = {
  etl: { groups: ["data-team"] },
  report: { groups: ["readers"] },
  guest: { groups: [] },
  brief: { groups: ["data-team"], seconds: 1 },
  other: { groups: ["data-team"], audience: "another-service" },
  // Its tokens have about 50 KiB.
  joiner: { groups: ["readers", ...Array.from({ length: 2800 }, (_, n) => `group-${n}`)] },
};
const FORM = `<!doctype html><title>Log in</title><link rel="icon" href="data:,">
<form method="post"><input name="login" aria-label="User">
<input name="password" type="password" aria-label="Password">
<button type="submit">Log in</button></form>`;
const customerForm = (action) => `<!doctype html><title>${action}</title>
<link rel="icon" href="data:,"><form method="post"><input name="email" aria-label="E-mail">
<input name="password" type="password" aria-label="Password">
<button type="submit">${action}</button></form>`;

const customers = [];
const customerWith = (email) => customers.find((customer) => customer.email === email);

function newKey() {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  return { ...privateKey.export({ format: "jwk" }), kid: randomUUID(), use: "sig" };
}

function clients() {
  const page = { redirect_uris: redirects, grant_types: ["authorization_code", "refresh_token"] };
  const pages = [
    { ...page, client_id: "console", token_endpoint_auth_method: "none" },
    { ...page, client_id: "shop", token_endpoint_auth_method: "none" },
    { ...page, client_id: "portal", client_secret: "secret-of-portal" },
  ];
  const programs = Object.keys(PROGRAMS).map((id) => ({
    client_id: id,
    client_secret: `secret-of-${id}`,
    grant_types: ["client_credentials"],
    response_types: [],
  }));
  return redirects.length > 0 ? [...pages, ...programs] : programs;
}

function claimsOf(sub) {
  const customer = customers.find((customer) => customer.sub === sub);
  return customer
    ? { sub, email: customer.email, email_verified: true, name: `Name of ${sub}` }
    : { sub, email: `${sub}@example.com`, groups: PEOPLE[sub] };
}

// Returns a provider with a new key.
function create() {
  const program = (client) => PROGRAMS[client.clientId];
  const policy = interactionPolicy.base();
  policy.add(new interactionPolicy.Prompt({ name: "create", requestable: true }), 0);
  return new Provider(ISSUER, {
    clients: clients(),
    jwks: { keys: [newKey()] },
    cookies: { keys: ["only for tests"] },
    claims: { openid: ["sub"], profile: ["groups", "name"], email: ["email", "email_verified"] },
    conformIdTokenClaims: false,
    pkce: { required: () => true },
    issueRefreshToken: () => true,
    interactions: { policy },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => claimsOf(sub) }),
    extraTokenClaims: (_, token) => ({ groups: program(token)?.groups }),
    ttl: { ClientCredentials: (_, token) => program(token).seconds ?? 3600 },
    features: {
      clientCredentials: { enabled: true },
      devInteractions: { enabled: false },
      resourceIndicators: {
        defaultResource: (_, client) => (program(client) ? "urn:quorate" : undefined),
        getResourceServerInfo: (_, __, client) => ({
          scope: "catalog",
          audience: program(client).audience ?? "quorate",
          accessTokenFormat: "jwt",
        }),
      },
    },
  });
}

let provider = create();
let fetches = 0;

const fieldsOf = async (request) => Object.fromEntries(new URLSearchParams(await text(request)));

// Returns the subject of the customer who has filled in the form, if the fields are right.
function signIn({ email, password }, isNew) {
  if (isNew && email && password && !customerWith(email)) {
    customers.push({ sub: `customer-${customers.length + 1}`, email, password });
  }
  const customer = customerWith(email);
  return customer && customer.password === password ? customer.sub : undefined;
}

async function changeEmail(request, response) {
  const fields = await fieldsOf(request);
  const customer = customerWith(fields.old);
  if (!customer) return response.writeHead(404).end();
  customer.email = fields.new;
  return response.end();
}

async function logIn(request, response) {
  const fields = await fieldsOf(request);
  const { params } = await provider.interactionDetails(request, response);
  const [isCustomer, isNew] = [params.client_id === "shop", params.prompt === "create"];
  const accountId = isCustomer ? signIn(fields, isNew) : fields.login;
  if (isCustomer ? !accountId : !Object.hasOwn(PEOPLE, accountId)) {
    const form = isCustomer ? customerForm(isNew ? "Sign up" : "Sign in") : FORM;
    return response.setHeader("content-type", "text/html").end(form);
  }
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  const result = { create: {}, login: { accountId }, consent: { grantId: await grant.save() } };
  return provider.interactionFinished(request, response, result);
}

createServer((request, response) => {
  const { url } = request;
  if (url === "/test/rotate") {
    provider = create();
    return response.end();
  }
  if (url === "/test/email") return changeEmail(request, response);
  if (url === "/test/fetches") return response.end(`${fetches}`);
  if (url.startsWith("/interaction/")) {
    return logIn(request, response).catch((error) => response.writeHead(400).end(`${error}`));
  }
  fetches += url === "/jwks" ? 1 : 0;
  return provider.callback()(request, response);
}).listen(Number(port), "127.0.0.1", () => console.log("ready"));

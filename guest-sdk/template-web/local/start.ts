// `npm run dev`: runs the shop on this machine. Nothing in this folder is part of the application.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { promisify } from "node:util";
import { createServer } from "vite";
import { startIdentity } from "./identity.ts";
import { startPayments } from "./payments.ts";

const { PORT = "5173", BASE_PORT } = process.env;
const origin = `http://127.0.0.1:${PORT}`;
const restPorts = [0, 1, 2].map((at) => (BASE_PORT ? Number(BASE_PORT) + 5 * at + 4 : 8181 + at));
const frontends = restPorts.map((port) => `http://127.0.0.1:${port}`);

const issuer = startIdentity(Number(PORT) + 1, `${origin}/`);
const hooks = frontends.map((url) => `${url}/modules/my-module/hooks/payments`);
writeFileSync("target/receivers.conf", startPayments(Number(PORT) + 2, hooks));

// The stand-ins forget everything, so the cluster begins anew too. It ends with this process.
const words = [
  ...["dev", "--module", "target/module.wasm", "--receivers", "target/receivers.conf"],
  ...["--dir", "target/cluster", "--reset", "--json", "--stop-with-stdin"],
  ...(BASE_PORT ? ["--base-port", BASE_PORT] : []),
];
const env = { ...process.env, QUORATE_PASSWORD: undefined, QUORATE_TOKEN: undefined };
const cluster = spawn("quorate", words, { env, stdio: ["pipe", "pipe", "inherit"] });
cluster.on("exit", (code) => process.exit(code ?? 1));
const [addresses] = await once(cluster.stdout, "data");
const { rpc_port, console: consoleUrl } = JSON.parse(addresses);

const statements = [
  `CREATE SECURITY INTEGRATION customers PROPERTIES ("type" = "jwt",
    "required_issuer" = "${issuer}", "required_audience" = "shop", "group_prefix" = "customers/")`,
  `ADMIN SET FRONTEND CONFIG ("allowed_origins" = "${origin}")`,
  "CREATE ROLE clerks",
  // Until root has a password, a request without a token is root's, and not a visitor's.
  "SET PASSWORD FOR root = PASSWORD('local')",
];
const endpoints = `--endpoints=127.0.0.1:${rpc_port}`;
await promisify(execFile)("quorate", ["sql", endpoints, ...statements], { env });

process.env.VITE_FRONTENDS = frontends.join(",");
process.env.VITE_ISSUER = issuer;
process.env.VITE_CLIENT_ID = "shop";
const server = { host: "127.0.0.1", port: Number(PORT), strictPort: true };
await (await createServer({ root: "page", server })).listen();
console.log(`The console is at ${consoleUrl}, for root with the password "local".`);
console.log(`Open the shop at ${origin}/. Ctrl-C stops it.`);

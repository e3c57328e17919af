// nginx before a cluster, with the configuration of docs/operate/network.md.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setting } from "./cluster.js";

/** @import { Cluster } from "./cluster.js" */

/**
 * Returns a block of the manual, with the addresses and files of this run.
 * @param {Cluster} cluster
 * @param {string} language
 * @param {number} port that of nginx
 */
export function manualBlock(cluster, language, port) {
  const page = readFileSync(new URL("../../../docs/operate/network.md", import.meta.url), "utf8");
  const found = page
    .split(`\`\`\`${language}\n`)[1]
    .split("\n```")[0]
    .replaceAll("https://lake.example.com", `https://localhost:${port}`)
    .replace("10.1.3.5", "127.0.0.1")
    .replace("10.1.3.11:8030", `127.0.0.1:${cluster.port + 3}`)
    .replace("10.1.3.11:8181", `127.0.0.1:${cluster.port + 4}`)
    .replace("listen 443", `listen 127.0.0.1:${port}`)
    // The frontends of `quorate dev` have no TLS.
    .replaceAll("proxy_pass https://", "proxy_pass http://")
    .replace("/ca.crt", "/lake.crt")
    .replace("proxy_ssl_name lake.example.com", "proxy_ssl_name localhost")
    .replaceAll("/etc/nginx", cluster.folder);
  assert.doesNotMatch(found, /^ *(server|listen) (?!127\.0\.0\.1:|\{)/m, "all stays on loopback");
  return found;
}

/**
 * Starts nginx, which ends with the cluster. Its certificate is `lake.crt` in the cluster's folder.
 * @param {Cluster} cluster
 * @param {string} servers the configuration
 */
export function startNginx(cluster, servers) {
  const file = (/** @type {string} */ name) => join(cluster.folder, name);
  const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost
    -addext subjectAltName=DNS:localhost,IP:127.0.0.1 -keyout lake.key -out lake.crt`;
  execFileSync("openssl", words.split(/\s+/), { cwd: cluster.folder, stdio: "pipe" });
  const kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const folders = kinds.map((kind) => `${kind}_temp_path ${file(kind)};`).join(" ");
  writeFileSync(
    file("nginx.conf"),
    `daemon off; master_process off; pid ${file("nginx.pid")}; events {}
     http { access_log off; ${folders}\n${servers}\n}`,
  );
  cluster.run(setting("NGINX"), ["-e", "stderr", "-c", file("nginx.conf")]);
}

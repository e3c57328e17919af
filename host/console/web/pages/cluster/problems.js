// The problems of a cluster, each with its cure.

/** @import { Row } from "../../core/server.js" */
/** @typedef {{tone: "info" | "warn" | "bad", what: string, cure: string}} Problem */

/** The lag from which `quorate status` calls a frontend unhealthy, in milliseconds and entries. */
const [LAG_MS_MAX, LAG_ENTRIES_MAX] = [2000, 5000];
/** Time before its end from which a certificate is a problem, in seconds. */
const CERTIFICATE_SECONDS_MIN = 14 * 86400;

const SEE_LOG = "Its fe.log has the details, and “quorate doctor” checks its configuration.";

/**
 * The cures for the kinds of problems. The first one that a frontend has counts.
 * @type {Record<string, [Problem["tone"], string]>}
 */
const CURES = {
  quarantined: [
    "bad",
    "Stop it, run “quorate cluster rebuild” on its data directory, and start it again.",
  ],
  foreign_helper: ["bad", ""],
  replication_failed: ["bad", "It tries again by itself, once the cause is removed."],
  snapshot_damaged: ["bad", "Check the disk of its meta_dir."],
  disk_full: ["bad", "Free some space on the disk of its meta_dir, or enlarge that."],
  shutting_down: ["warn", "Start it again after it has ended."],
  no_majority: ["bad", "Check its network to the other frontends."],
  module_not_loaded: [
    "bad",
    "It compiles the module again by itself. If that fails, roll the module back.",
  ],
  stalled: ["bad", SEE_LOG],
  folder_unseen: ["bad", "All frontends need this location at the same path."],
  store_failed: ["warn", ""],
  module_failed: ["warn", ""],
  not_joined: ["warn", ""],
  moved: ["warn", ""],
  catching_up: ["warn", "Wait. If the distance does not shrink, its disk or network is too slow."],
  clock_differs: ["warn", ""],
  jobs_late: ["warn", ""],
  job_failing: ["warn", ""],
  jobs_held: ["warn", ""],
  outboxes_held: ["warn", ""],
  requests_waiting: ["warn", ""],
  receiver_missing: ["warn", ""],
  unknown: ["warn", SEE_LOG],
  http_port_differs: ["info", "Use the same http_port on all frontends."],
  shared_machine: ["info", "One failure stops both. Give each frontend a machine of its own."],
};

/** @param {Row} row of SHOW FRONTENDS, which a later release may have sent */
function kindsOf(row) {
  /** @type {{kind: string}[]} */
  const listed = JSON.parse(row.Problems || "[]");
  return listed.map(({ kind }) => (kind in CURES ? kind : "unknown"));
}

/** @param {Row} row of SHOW FRONTENDS */
export const addressOf = ({ IP, EditLogPort }) =>
  `${IP.includes(":") ? `[${IP}]` : IP}:${EditLogPort}`;

/**
 * @param {Row} row
 * @returns {Problem[]}
 */
function ofFrontend(row) {
  const [address, kinds] = [addressOf(row), kindsOf(row)];
  if (row.Alive !== "true" && !kinds.includes("not_joined")) {
    const cure =
      "Start it again. If its disk is lost and a leader is left, drop it with ALTER SYSTEM DROP, and add a new one.";
    const what = `${address} does not answer${row.ErrMsg && `: ${row.ErrMsg}`}`;
    return [{ tone: "bad", what, cure }];
  }
  if (row.ErrMsg) {
    const [tone, cure] = CURES[Object.keys(CURES).find((it) => kinds.includes(it)) ?? "unknown"];
    return [{ tone, what: `${address}: ${row.ErrMsg}`, cure }];
  }
  const lags = Number(row.LagMs) > LAG_MS_MAX || Number(row.LagLsn) > LAG_ENTRIES_MAX;
  const cure = "Its processor or its disk may be too slow.";
  return lags ? [{ tone: "warn", what: `${address} lags behind`, cure }] : [];
}

/**
 * Returns the problems, the worst first.
 * @param {{frontends: Row[], warnings: string[], backups: Row[], metrics: Map<string, number>,
 *   hasCatalog?: boolean}} seen
 */
export function problems({ frontends, warnings, backups, metrics, hasCatalog }) {
  const metric = (/** @type {string} */ name) => metrics.get(`quorate_${name}`) ?? 0;
  const seconds = Date.now() / 1000;
  const [interval, saved] = [
    metric("backup_interval_seconds"),
    metric("backup_last_success_timestamp_seconds"),
  ];
  const expiry = metric("certificate_expiry_seconds");
  const unheld = backups.find((row) => !row.Error)?.Warning;
  const hasLeader = frontends.some((row) => row.Role === "LEADER");
  const upgrade = frontends.find((row) => row.Upgrade)?.Upgrade;
  const versions = new Set(frontends.map((row) => row.Version).filter(Boolean));
  /** @type {[unknown, Problem["tone"], string, string][]} */
  const checks = [
    [
      !hasLeader,
      "bad",
      "There is no leader, so writes wait",
      "An election takes a few seconds. If it takes longer, start a majority of the followers. If most have lost their data, run “quorate recover” on the frontend with the newest data, or restore a backup.",
    ],
    [
      versions.size > 1,
      "warn",
      `The frontends run the versions ${[...versions].join(", ")}`,
      "Install the new version on the others, and restart one after the other.",
    ],
    [
      upgrade,
      "info",
      `Upgrade: ${upgrade}`,
      "Save a backup first, and wait until you trust the new program. The command shows its plan before it acts.",
    ],
    [
      backups[0]?.Error && !backups[0].Time,
      "warn",
      "Scheduled backups wait, because this cluster was restored or recovered",
      `If it is the real one, ${hasCatalog ? "take over its warehouses, or " : ""}set backup_location with a statement.`,
    ],
    [
      unheld,
      "warn",
      `The last backup is at risk: ${unheld}`,
      hasCatalog
        ? "Until backups pin their files, give each catalog a history.retention that is as long as they are kept."
        : "",
    ],
    [
      backups[0]?.Time && backups[0].Error,
      "warn",
      `The last backup has failed: ${backups[0]?.Error}`,
      "Check the location and the keys of its store.",
    ],
    [
      interval && saved && seconds - saved > 2 * interval,
      "warn",
      "There has been no backup for two intervals",
      "The fe.log of the leader has the reason.",
    ],
    [
      expiry && expiry - seconds < CERTIFICATE_SECONDS_MIN,
      "warn",
      "A certificate of this frontend expires within two weeks",
      "Write a new one into tls_dir. The frontend reads it without a restart.",
    ],
    [
      metric("tls_reload_failed"),
      "warn",
      "This frontend cannot use the changed files in tls_dir",
      "Its fe.log has the reason.",
    ],
    [
      metric("audit_dropped_total"),
      "warn",
      "Events are missing in the audit log",
      "Its disk is full or too slow.",
    ],
  ];
  /** @type {Problem[]} */
  const all = [
    ...checks.filter(([holds]) => holds).map(([, tone, what, cure]) => ({ tone, what, cure })),
    ...frontends.flatMap(ofFrontend),
    ...(hasLeader ? warnings : []).map(
      (what) => /** @type {const} */ ({ tone: "warn", what, cure: "" }),
    ),
  ];
  const rank = (/** @type {Problem} */ { tone }) => ["bad", "warn", "info"].indexOf(tone);
  return all.sort((a, b) => rank(a) - rank(b));
}

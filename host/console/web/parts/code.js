// Shows statements and other text to copy.

import { tokens } from "../core/sql.js";
import { h, html, useRef, useState } from "../core/view.js";
import { icon } from "./icons.js";

/** Longer texts get no colours, which would make typing slow. */
const COLOURED_CHARS_MAX = 20_000;
const KEYWORDS = new Set(
  `ACTIVATE ADD ADMIN ALL ALTER AND APPENDS AS ATTACH BRANCH BRANCHES BY CALL CATALOG CATALOGS CHECK
  COLUMN COMMENT COMMIT CREATE DATABASE DATABASES DEFAULT DESC DISTINCT DROP EXECUTE EXPLAIN
  EXTERNAL FOR FROM GRANT GROUP HAVING IDENTIFIED IN INTO IS JOIN KEY LEADER LIKE LIMIT MERGE
  MODULE NOT NULL OF OFFSET ON OR ORDER PARTITION PRIMARY PROPERTIES RECOVER RESTORE REVOKE ROLE
  ROLLBACK RULE SELECT SET SHOW SYSTEM TABLE TABLES TAG TO TOKEN TRANSFER UNION USE USER USING VIEW
  WEBHOOK WHERE WITH`.split(/\s+/),
);

/** @param {string} source */
export function coloured(source) {
  if (source.length > COLOURED_CHARS_MAX) return source;
  return tokens(source).map(({ kind, text }) => {
    const shown = kind === "word" && KEYWORDS.has(text.toUpperCase()) ? "keyword" : kind;
    const isPlain = !["keyword", "string", "number", "comment"].includes(shown);
    return isPlain ? text : html`<span class="sql-${shown}">${text}</span>`;
  });
}

/** @param {{text: string, isSql: boolean}} props */
function Code({ text, isSql }) {
  const [copied, setCopied] = useState("");
  const block = useRef(/** @type {HTMLElement | null} */ (null));
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(text);
    } catch {
      // Pages without TLS have no `navigator.clipboard`.
      if (block.current) getSelection()?.selectAllChildren(block.current);
      if (!document.execCommand("copy")) return;
    }
    setCopied(text);
  };
  const label = copied === text ? "Copied" : "Copy";
  return html`<div class="code">
    <pre ref=${block} tabindex="0">${isSql ? coloured(text) : text}</pre>
    <button type="button" class="plain" onClick=${copy} aria-label=${label} title=${label}>
      ${icon(copied === text ? "done" : "copy")}
    </button>
  </div>`;
}

/** @param {string} text */
export const code = (text) => h(Code, { text, isSql: false });

/** @param {string} text */
export const sqlCode = (text) => h(Code, { text, isSql: true });

// Shows doc comments. They stay text: of their Markdown, only paragraphs and code get a form.

import { html } from "../../core/view.js";
import { mono } from "../../parts/basics.js";

/** @param {string} [doc] */
export function docText(doc) {
  if (!doc) return undefined;
  // A line that goes on with a word was only broken for the width of the source.
  const flowing = doc.includes("```") ? doc : doc.replace(/(?<=\S)\n(?=[\p{L}`])/gu, " ");
  const parts = flowing.split(/(?<!`)`([^`\n]+)`(?!`)/);
  return html`<span class="doc">${parts.map((part, at) => (at % 2 ? mono(part) : part))}</span>`;
}

/**
 * Shows the first paragraph.
 * @param {string} [doc]
 */
export const summaryOf = (doc = "") => docText(doc.split(/\n\s*\n/)[0]);

/**
 * Hooks for live queries, live pages and optimistic commands.
 * @module quorate-client/react
 */
export * from "../../typescript/src/react.js";

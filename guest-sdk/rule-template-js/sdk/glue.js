// @ts-check
// Connects the functions of a rule with the interface `judging`.

// `quorate module dev` replaces the question marks in the built file with digits of its digest.
const MARK = "quorate-build:????????????";

/**
 * @param {import("./types.js").Rule} rule
 * @param {string} name
 * @param {string} version
 */
export function exported(rule, name, version) {
  if (typeof rule.judge !== "function") throw new Error("src/rule.js must export judge");
  return {
    describe() {
      const digits = MARK.slice(-12);
      const separator = version.includes("+") ? "." : "+";
      return [name, digits[0] === "?" ? version : `${version}${separator}dev.${digits}`];
    },
    /**
     * @param {string} json
     * @param {[string, string][]} pairs
     */
    judge(json, pairs) {
      const [change, settings] = [JSON.parse(json), Object.fromEntries(pairs)];
      if (change.operation !== "settings") return rule.judge(change, settings);
      const reason = rule.check?.(settings);
      return reason ? `invalid-settings:${reason}` : undefined;
    },
  };
}

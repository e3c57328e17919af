/** The maximum length of a name that clients see. */
const NAME_LENGTH_MAX = 64;

/** Returns a name if it is fit for URLs, SQL and generated clients. `what` is for the error. */
export function checkedName(name: string, what: string): string {
  if (!/^[A-Za-z_]\w*$/.test(name) || name.length > NAME_LENGTH_MAX || name === "__proto__") {
    throw new TypeError(
      `'${name}' cannot name ${what}: use at most ${NAME_LENGTH_MAX} letters of ASCII, digits ` +
        "and '_', and begin with a letter",
    );
  }
  return name;
}

/** Works as `checkedName`, for a topic or a queue, whose name may also have hyphens. */
export function checkedLabel(name: string, what: string): string {
  if (!/^[\w-]+$/.test(name) || name.length > NAME_LENGTH_MAX) {
    throw new TypeError(
      `'${name}' cannot name ${what}: use at most ${NAME_LENGTH_MAX} letters of ASCII, digits, ` +
        "'_' and '-'",
    );
  }
  return name;
}

/** Refuses a list in which a name is twice. */
export function checkDistinct(names: readonly string[], what: string): void {
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) throw new TypeError(`two ${what} are called '${name}'`);
    seen.add(name);
  }
}

/** Refuses an option that would have no effect, such as a misspelt one. */
export function checkOptions(options: object, known: readonly string[]): void {
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new TypeError(`there is no option '${unknown}'; there are: ${known.join(", ")}`);
  }
}

/** Returns a whole number if it is within a range. */
export function checkedNumber(number: number, min: number, max: number, what: string): number {
  if (!Number.isInteger(number) || number < min || number > max) {
    throw new RangeError(`${what} must be a whole number from ${min} to ${max}, not ${number}`);
  }
  return number;
}

export function checkedSchema(schema: number): number {
  return checkedNumber(schema, 1, 2 ** 32 - 1, "a schema");
}

export function fail(reason: string): never {
  throw new RangeError(reason);
}

/** The errors of Quorate's table that suit an application. Each has its own status in HTTP. */
export type ErrorName =
  | "ALREADY_EXISTS"
  | "BUSY"
  | "CONFLICT"
  | "DENIED"
  | "DUPLICATE"
  | "INVALID_ARGUMENT"
  | "NOT_EMPTY"
  | "NOT_FOUND"
  | "OUT_OF_RANGE"
  | "TOO_LARGE"
  | "TOO_LONG"
  | "UNSUPPORTED";

/** An error of your own: a number from 6000 on, and an SQLSTATE such as `22000`. */
export interface ErrorCode {
  readonly number: number;
  readonly sqlstate: string;
}

/**
 * Refuses a call. Its client gets the code and the message, and nothing is changed. Any other
 * exception counts as a fault of the module.
 */
export class Failure extends Error {
  readonly code: ErrorName | ErrorCode;

  constructor(code: ErrorName | ErrorCode, message: string) {
    super(message);
    if (typeof code !== "string") {
      const isNumber = Number.isInteger(code.number) && code.number > 0 && code.number < 2 ** 16;
      if (!isNumber || !/^[0-9A-Z]{5}$/.test(code.sqlstate)) {
        throw new TypeError("a code has a number up to 65535, and an SQLSTATE of 5 characters");
      }
    }
    this.name = "Failure";
    this.code = code;
  }
}

// The globals that a module has besides those of the language. The build checks the service against
// these types, and not against those of Node.js and of browsers, which the tests have.

declare var console: Record<
  "debug" | "trace" | "log" | "info" | "dir" | "table" | "warn" | "error",
  (...values: unknown[]) => void
> & { assert(holds: unknown, ...values: unknown[]): void };

declare var crypto: {
  randomUUID(): `${string}-${string}-${string}-${string}-${string}`;
  getRandomValues<View extends ArrayBufferView>(view: View): View;
};

declare function structuredClone<Value>(value: Value): Value;
declare function atob(base64: string): string;
declare function btoa(latin1: string): string;

/** The error of `atob` and `btoa`. */
declare class DOMException extends Error {
  constructor(message?: string, name?: string);
  readonly code: number;
}

declare class TextEncoder {
  readonly encoding: string;
  encode(text?: string): Uint8Array<ArrayBuffer>;
}

declare class TextDecoder {
  constructor(
    label?: "utf-8" | "utf8" | "UTF-8" | "UTF8",
    options?: { fatal?: boolean; ignoreBOM?: boolean },
  );
  readonly encoding: string;
  readonly fatal: boolean;
  readonly ignoreBOM: boolean;
  decode(bytes?: ArrayBufferLike | ArrayBufferView): string;
}

interface ErrorConstructor {
  captureStackTrace(error: object, above?: object): void;
  stackTraceLimit: number;
}

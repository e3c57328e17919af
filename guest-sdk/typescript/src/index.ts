// The SDK for Quorate modules in TypeScript. A service imports it as "#quorate".

export type { Access } from "./access.ts";
export type { Caller, Context, Visitor } from "./context.ts";
export type { Queue, Topic } from "./events.ts";
export { type ErrorCode, type ErrorName, Failure } from "./failure.ts";
export type { Key, Range } from "./keys.ts";
export type { Content, Message } from "./message.ts";
export type { Answer, Outbox, OutboxRequest, StatusAnswer } from "./outbox.ts";
export { type Call, type Service, type ServiceOptions, service } from "./service.ts";
export type { Cursor, Index, Page, Table, TableOptions } from "./table.ts";
export { type Infer, type KeyType, type Type, t } from "./types.ts";

// Follows the live events of a module from one frontend to the next.

import { fromJson } from "./json.js";

/** @import { EventOptions } from "./index.js" */
/** @import { Scope } from "./scope.js" */
/** @import { Reconnector } from "./streams.js" */

/** The prefix of the host's own events. No topic has a dot in its name. */
const HOST_PREFIX = "quorate.";

/**
 * Yields events until the scope ends. It reads only as fast as they are taken.
 * @param {Scope} scope
 * @param {Reconnector} streams
 * @param {EventOptions} options
 */
export async function* followEvents(scope, streams, { topics, after }) {
  let position = after;
  try {
    for (;;) {
      const query = new URLSearchParams({
        ...(topics && { topics: topics.join(",") }),
        ...(position && { after: position }),
      });
      const events = streams.read(scope.child(), { path: `events?${query}` });
      try {
        for await (const { name, id, data } of events) {
          position = id ?? position;
          if (name.startsWith(HOST_PREFIX) || position === undefined) continue;
          yield { topic: name, data: fromJson(data), position };
        }
      } catch (failure) {
        await streams.recover(scope, failure);
      }
    }
  } catch (error) {
    if (!scope.signal.aborted) throw error;
  } finally {
    scope.abort();
  }
}

/** The worker thread of a topics client in Node. A payload is the group id, then the plaintext. */
import { serveTopics } from "remuda/streaming/worker";

serveTopics({
  process: ({ payload, state }) => ({ outcome: "applied", state, messages: [{ content: payload.slice(16) }] }),
  prepare: ({ group, content }) => ({ data: Uint8Array.of(...Buffer.from(group.slice(2), "hex"), ...content) }),
});

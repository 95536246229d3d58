/** The worker of a topics client, in a page or in Node. A payload is the group's id, then the plaintext. */
import { serveTopics } from "remuda/streaming/worker";

const ID_BYTES = 16;

serveTopics({
  process: ({ payload, state }) => ({ outcome: "applied", state, messages: [{ content: payload.slice(ID_BYTES) }] }),
  prepare({ group, content }) {
    const data = new Uint8Array(ID_BYTES + content.length);
    data.set(
      group
        .slice(2)
        .match(/../g)
        .map((pair) => Number.parseInt(pair, 16)),
    );
    data.set(content, ID_BYTES);
    return { data };
  },
});

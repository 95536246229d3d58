/** A processor whose payloads are a group identifier followed by plain text. The state is the last applied text. */
import { serveTopics } from "remuda/streaming/worker";
import { text, unhex } from "./scenario.js";

const GROUP_BYTES = 16;

serveTopics({
  process({ payload }) {
    const content = payload?.slice(GROUP_BYTES);
    if (!content || text(content) === "rejected") return { outcome: "rejected", reason: 7 };
    if (text(content) === "blocked") return { outcome: "blocked", on: "unsupported" };
    return { outcome: "applied", state: content, messages: [{ content }] };
  },
  prepare: ({ group, content }) => ({ data: Uint8Array.of(...unhex(group.slice(2)), ...content), staged: content }),
});

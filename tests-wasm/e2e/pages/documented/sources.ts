/** Blocks about topics and MLS. */
import type { Topics } from "remuda/streaming";
import { topicOf } from "remuda/streaming";
import { opened } from "./place.js";
import type { Reader } from "./reader.js";
import { last, text } from "./reader.js";

export const sources = {
  async mls(reader: Reader) {
    reader.supply({ show: reader.noted("show") });
    await reader.runs("docs-mls-2");
    await reader.called("show", (shown) => shown === "hello");
    reader.ran.push("docs-mls-1");
  },

  async topics(reader: Reader) {
    const [installation, inbox] = ["11".repeat(32), "22".repeat(32)];
    const state = crypto.getRandomValues(new Uint8Array(16));
    const group = topicOf("group", state);
    reader.supply({ installation, inbox, group, show: reader.noted("show") });
    reader.run("docs-streaming-2");
    while (opened.length < 1) await new Promise((resolve) => setTimeout(resolve, 20));
    const topics = last<Topics>();
    await topics.createGroup(group, { state });
    reader.supply({ topics });
    await reader.runs("docs-streaming-3");
    await reader.called("show", (from, content) => from === group && text(content) === "hello");
    // Its worker ran with it.
    reader.ran.push("docs-streaming-1");
  },
};

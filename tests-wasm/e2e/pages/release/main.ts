import { hex } from "./scenario.js";
import { bps, feed, topics } from "./sources.js";
import { encrypted, fast, yjs } from "./streams.js";

const scenarios = { fast, encrypted, yjs, feed, bps, topics };
type Name = keyof typeof scenarios;

function toJson(_: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return hex(value);
  return typeof value === "bigint" ? String(value) : value;
}

const release = {
  write: (name: Name) => scenarios[name].write(),
  read: async (name: Name): Promise<Record<string, unknown>> =>
    JSON.parse(JSON.stringify(await scenarios[name].read(), toJson)),
  resume: (name: Name) => scenarios[name].resume(),
};

declare global {
  interface Window {
    release: typeof release;
    crashProvider(): Promise<void>;
  }
}

window.release = release;

import { signOut } from "remuda";
import { access } from "./access.js";
import { checked } from "./checked.js";
import { kept } from "./kept.js";
import { large } from "./large.js";
import { lists } from "./lists.js";
import { mls } from "./mls.js";
import { owner } from "./owner.js";
import { polling } from "./polling.js";
import { queued } from "./queued.js";
import { plain } from "./scenario.js";
import { signedActions } from "./signed.js";
import { bps, feed, topics } from "./sources.js";
import { encrypted, fast, yjs } from "./streams.js";

const scenarios = { fast, encrypted, yjs, feed, bps, topics, mls };
type Name = keyof typeof scenarios;

const release = {
  write: (name: Name) => scenarios[name].write(),
  read: async (name: Name): Promise<Record<string, unknown>> => plain(await scenarios[name].read()),
  resume: (name: Name) => scenarios[name].resume(),
  access,
  checked,
  kept,
  large,
  lists,
  owner,
  polling,
  queued,
  signOut,
  signed: signedActions(location.origin),
};

declare global {
  interface Window {
    release: typeof release;
    crashProvider(): Promise<void>;
  }
}

window.release = release;

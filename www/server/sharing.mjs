/** Starts the server's parts for spaces, moves and guest links, and repeats their unfinished work. */
import { existsSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { Guests } from "./guests.mjs";
import { Mover } from "./mover.mjs";
import { logError } from "./refusal.mjs";

/**
 * @import { Documents } from "./bundle.js"
 * @import { Streams } from "./streams.mjs"
 * @import { Team } from "./team.mjs"
 */

const ROUND_MS = 2_000;

/** @returns {Promise<typeof import("./bundle.js")>} */
export async function loadBundle() {
  const bundle = new URL("./dist/bundle.js", import.meta.url);
  if (!existsSync(bundle)) throw new Error("The server is not built. Run `npm run build -w www`.");
  return import(bundle.href);
}

/** @type {(team: Team, streams: Streams) => { mover: Mover, guests: Guests }} */
export function startSharing(team, streams) {
  /** @type {Promise<Documents> | undefined} */
  let loading;
  const documents = () => {
    loading ??= loadBundle().then((bundle) => new bundle.Documents());
    return loading;
  };
  const mover = new Mover(team, streams, documents);
  const guests = new Guests(team, streams, documents);
  // Opening a space gives it the wiki's retention and budget.
  streams.settle({ all: true }).catch(logError);
  void repeat(() => streams.settle());
  void repeat(() => mover.run());
  void repeat(() => guests.sweep());
  return { mover, guests };
}

/** @type {(task: () => Promise<void>) => Promise<never>} Logs the first failure of each outage. */
async function repeat(task) {
  let wasFailing = false;
  for (;;) {
    await pause(ROUND_MS, null, { ref: false });
    const [result] = await Promise.allSettled([task()]);
    if (result.status === "rejected" && !wasFailing) logError(result.reason);
    wasFailing = result.status === "rejected";
  }
}

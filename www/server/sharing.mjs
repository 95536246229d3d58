/** Starts the server's parts for spaces, moves and guest links, and repeats their unfinished work. */
import { existsSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { Budgets } from "./budgets.mjs";
import { Deleter } from "./deleter.mjs";
import { Guests } from "./guests.mjs";
import { Mover } from "./mover.mjs";
import { logError } from "./refusal.mjs";
import { Sweeper, treeStoreOf } from "./sweeper.mjs";

/**
 * @import { Documents } from "./bundle.js"
 * @import { Streams } from "./streams.mjs"
 * @import { Team } from "./team.mjs"
 */

const ROUND_MS = 2_000;
const BUDGET_ROUND_MS = 60_000;

/** @returns {Promise<typeof import("./bundle.js")>} */
export async function loadBundle() {
  const bundle = new URL("./dist/bundle.js", import.meta.url);
  if (!existsSync(bundle)) throw new Error("The server is not built. Run `npm run build -w www`.");
  return import(bundle.href);
}

/** @type {(team: Team, streams: Streams, site: { root: string, data: string }) => { mover: Mover, sweeper: Sweeper, deleter: Deleter, guests: Guests, budgets: Budgets, documents: () => Promise<Documents> }} */
export function startSharing(team, streams, { root, data }) {
  /** @type {Promise<Documents> | undefined} */
  let loading;
  const documents = () => {
    loading ??= loadBundle().then((bundle) => new bundle.Documents(treeStoreOf(team), root));
    return loading;
  };
  const sweeper = new Sweeper(team, streams, documents, data);
  const mover = new Mover(team, streams, documents, sweeper);
  const deleter = new Deleter(team, streams, documents, sweeper);
  const guests = new Guests(team, streams, documents);
  // Opening a space gives it the wiki's retention and budget.
  streams.settle({ all: true }).catch(logError);
  const budgets = new Budgets(team, streams);
  budgets.measure().catch(logError);
  void repeat(() => budgets.measure(), BUDGET_ROUND_MS);
  void repeat(() => streams.settle());
  void repeat(() => mover.run());
  void repeat(() => sweeper.run());
  void repeat(() => deleter.run());
  void repeat(() => guests.sweep());
  return { mover, sweeper, deleter, guests, budgets, documents };
}

/** @type {(task: () => Promise<void>, roundMs?: number) => Promise<never>} Logs the first failure of each outage. */
export async function repeat(task, roundMs = ROUND_MS) {
  let wasFailing = false;
  for (;;) {
    await pause(roundMs, null, { ref: false });
    const [result] = await Promise.allSettled([task()]);
    if (result.status === "rejected" && !wasFailing) logError(result.reason);
    wasFailing = result.status === "rejected";
  }
}

/** Shows the connection and the catch-up progress. */
import type { Topics } from "remuda/streaming";
import { byTestId, say } from "../shared/dom.js";

/** Each topic's position when the current catch-up began. */
const starts = new Map<string, bigint>();

const LABELS = {
  idle: "Another tab has the connection",
  connecting: "Connecting",
  connected: "Up to date",
  reconnecting: "Offline",
  failed: "Stopped. Reload the page",
  closed: "Closed. Reload the page",
};

let hasStopped = false;

function showChip(tone: "good" | "wait" | "bad", text: string): void {
  const chip = byTestId("state");
  chip.hidden = false;
  chip.setAttribute("data-tone", tone);
  say(chip, text);
}

/** The page no longer reads messages, whatever the state of the connection. */
export function showStopped(): void {
  hasStopped = true;
  byTestId("progress").hidden = true;
  showChip("bad", LABELS.failed);
}

export async function showStatus(topics: Topics): Promise<void> {
  const share = topics.status.isCaughtUp ? 1 : await caughtUpShare(topics);
  if (hasStopped) return;
  const state = navigator.onLine ? topics.status.state : "reconnecting";
  const isCatchingUp = state === "connected" && !topics.status.isCaughtUp;
  if (topics.status.isCaughtUp) starts.clear();
  Object.assign(byTestId("progress"), { hidden: !isCatchingUp, value: share });
  if (isCatchingUp) showChip("wait", `Catching up: ${Math.floor(share * 100)}%`);
  else if (state === "failed" || state === "closed") showChip("bad", LABELS[state]);
  else showChip(state === "connected" ? "good" : "wait", LABELS[state]);
}

/** An estimate, because sequence ids have gaps. */
async function caughtUpShare(topics: Topics): Promise<number> {
  let [done, total] = [0, 0];
  for (const { topic, target, received, processed } of (await topics.catchUp()).topics) {
    const position = processed ?? received;
    const start = starts.get(topic) ?? position;
    starts.set(topic, start);
    if (target === null || target <= start) continue;
    total += Number(target - start);
    done += Math.min(Number(position - start), Number(target - start));
  }
  return total > 0 ? done / total : 0;
}

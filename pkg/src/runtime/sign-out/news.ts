/** Tells the open pages of a sign-out. A message only makes a client end sooner: the databases refuse its writes without one. */
import type { Profile } from "../../common/profile.js";
import type { SessionRow } from "./registry.js";
import type { Request } from "./target.js";

export interface News {
  /** A call of `signOut`. Its tab may freeze or close before it has marked the session. */
  request?: Request;
  ending?: SessionRow;
}

/** The ending sessions that this page has heard of, in order. */
export const heard: { row: SessionRow; profile: Profile }[] = [];

const listeners = new Set<(news: News) => void>();
let channel: BroadcastChannel | undefined;

/** Starts to hear the other tabs. A folder in Node has one process, so it needs no channel. */
export function openChannel(profile: Profile): BroadcastChannel | undefined {
  if (profile !== globalThis) return undefined;
  if (!channel && globalThis.BroadcastChannel) {
    channel = new BroadcastChannel("remuda/sign-outs");
    channel.onmessage = ({ data }: MessageEvent<News>): void => receive(data, profile);
    // A test may run the browser's build in Node, whose process would never end.
    (channel as { unref?(): void }).unref?.();
  }
  return channel;
}

export function listen(listener: (news: News) => void, signal: AbortSignal): void {
  if (signal.aborted) return;
  listeners.add(listener);
  signal.addEventListener("abort", () => listeners.delete(listener));
}

export function announce(news: News, profile: Profile): void {
  openChannel(profile)?.postMessage(news);
  if (news.ending) receive(news, profile);
}

function receive(news: News, profile: Profile): void {
  if (news.ending) heard.push({ row: news.ending, profile });
  notify(news);
}

/** Makes this page's clients look at their sessions. */
export function notify(news: News = {}): void {
  for (const listener of [...listeners]) listener(news);
}

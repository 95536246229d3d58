/** What a browser does to a page, told to its client for as long as that is open. A worker that connects hears only of the network. */
import type { Abortable } from "../common/abort.js";
import { abortable } from "../common/abort.js";

interface Follower {
  online(isChanged: boolean): void;
  suspend(): void;
  resume(): void;
}

type Page = Pick<EventTarget, "addEventListener" | "removeEventListener">;

/**
 * | event | what follows |
 * |---|---|
 * | `online` | connections that then stay silent are reopened |
 * | `online`, and a page that is seen again | what waits to be tried is tried now |
 * | `pagehide`, `freeze` | connection, database and lock are let go: another tab takes over at once, and the page may be kept for going back |
 * | `pageshow`, `resume` | a new worker goes on from the database |
 */
export function followPage(client: Follower, signal: AbortSignal, page: Page = globalThis, document: (Page & { visibilityState: string }) | undefined = globalThis.document): void {
  const on = (target: Page | undefined, event: string, heard: () => void) => target?.addEventListener?.(event, heard, { signal });
  on(page, "online", () => client.online(true));
  // A machine that slept sends no event: whoever comes back looks.
  on(document, "visibilitychange", () => document?.visibilityState === "visible" && client.online(false));
  on(page, "pagehide", () => client.suspend());
  on(page, "pageshow", () => client.resume());
  on(document, "freeze", () => client.suspend());
  on(document, "resume", () => client.resume());
}

/** What the browser said to keeping the databases of this origin. */
export type Persistence = "persisted" | "refused" | "unsupported";

/**
 * Asks the browser to delete the databases of this origin only when its user says so. Some browsers ask the user, and it resolves with the
 * answer; some decide by themselves; where a browser knows no such thing it is `unsupported`, as in a worker. Throws the reason of `signal`, and nothing else.
 */
export function persistStorage(options: Abortable = {}): Promise<Persistence> {
  return abortable(options, async () => {
    const storage = globalThis.navigator?.storage as StorageManager | undefined;
    if (typeof storage?.persist !== "function") return "unsupported";
    return (await storage.persist().catch(() => false)) ? "persisted" : "refused";
  });
}

let hasAsked = false;

/** Asks for persistence once in a page's life, as soon as it `isNeeded`. Firefox would show a prompt, so there the application must ask. */
export function persistQuietly(isNeeded: () => boolean): void {
  // Other engines say only "like Gecko". The Permissions API answers "prompt" in Chromium too, which shows none.
  if (hasAsked || globalThis.navigator?.userAgent?.includes("Gecko/") || !isNeeded()) return;
  hasAsked = true;
  void persistStorage();
}

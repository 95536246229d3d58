import { useCallback, useEffect, useState, useSyncExternalStore } from "react";
import { UNKNOWN } from "../cbqs/options.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import type { OutboxEntry, Status } from "../cbqs/types.js";

/** The state of connection, storage and subscriptions. Null stands for a connection that is not open yet. */
export function useStatus(remuda: Remuda | null): Status {
  const subscribe = useCallback(
    (changed: () => void) => {
      remuda?.addEventListener("status", changed);
      return () => remuda?.removeEventListener("status", changed);
    },
    [remuda],
  );
  return useSyncExternalStore(
    subscribe,
    () => remuda?.status ?? UNKNOWN,
    () => UNKNOWN,
  );
}

const NO_ENTRIES: readonly OutboxEntry[] = [];

/** What was appended and where each stands, read again whenever one moves: of every tab, and of earlier lives of the page. */
export function useOutbox(remuda: Remuda | null): readonly OutboxEntry[] {
  const [shown, setShown] = useState<{ remuda: Remuda; entries: readonly OutboxEntry[] } | null>(null);
  useEffect(() => {
    if (!remuda) return;
    const end = new AbortController();
    let isReading = false;
    let isStale = false;
    const read = async () => {
      isStale = true;
      if (isReading) return;
      isReading = true;
      while (isStale && !end.signal.aborted) {
        isStale = false;
        const found: OutboxEntry[] = [];
        for await (const entry of remuda.outbox()) found.push(entry);
        if (!end.signal.aborted) setShown({ remuda, entries: found });
      }
      isReading = false;
    };
    // A client that is closed meanwhile has no entries to show.
    const look = () => (remuda.hasLostUser ? setShown(null) : void read().catch(() => undefined));
    remuda.addEventListener("append", look, { signal: end.signal });
    remuda.addEventListener("status", look, { signal: end.signal });
    look();
    return () => end.abort();
  }, [remuda]);
  return shown?.remuda === remuda && !remuda.hasLostUser ? shown.entries : NO_ENTRIES;
}

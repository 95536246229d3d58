import type { DependencyList } from "react";
import { useEffect, useRef, useState } from "react";
import { Backoff } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { mayPass } from "../common/restart.js";
import { Alarm } from "../common/scheduling.js";
import type { Remuda } from "../cbqs/page/remuda.js";

/** What a hook opened: nothing yet, the object, or why there is none. */
export interface Opened<T> {
  value: T | null;
  error: RemudaError | null;
}

const NOTHING = { value: null, error: null };

/**
 * Opens a connection once the component is there, closes it when it is gone, and opens another one when `dependencies` change:
 * `const { value: remuda, error } = useConnection(() => connect(options), [options])`.
 * After a failure that may pass, `error` is set and `open` is called again with back-off. So it is after a recovery or a migration.
 */
export function useConnection(open: () => Promise<Remuda>, dependencies: DependencyList): Opened<Remuda> {
  const [replaced, setReplaced] = useState<Remuda | null>(null);
  const opened = useOpened(open, (remuda) => void remuda.close(), [...dependencies, replaced]);
  const remuda = opened.value;
  useEffect(() => {
    if (!remuda) return;
    const follow = (): void => {
      if (remuda.status.halted?.code === "client/stream-changed") setReplaced(remuda);
    };
    remuda.addEventListener("status", follow);
    follow();
    return () => remuda.removeEventListener("status", follow);
  }, [remuda]);
  return opened;
}

/**
 * Something with an end of its own. An effect that runs twice in a row, as every one does in StrictMode, opens it once: it is closed only when nothing
 * took it up again.
 */
export function useOpened<T>(open: () => T | Promise<T>, close: (value: T) => void, dependencies: DependencyList): Opened<T> {
  const [opened, setOpened] = useState<{ result: Opened<T>; dependencies: DependencyList } | null>(null);
  const is = (value: unknown, index: number) => Object.is(value, dependencies[index]);
  const kept = useRef<{ dependencies: DependencyList; value: Promise<T>; closing: ReturnType<typeof setTimeout> | undefined } | null>(null);
  useEffect(() => {
    const end = new AbortController();
    const backoff = new Backoff({ firstMs: 250 });
    const start = async (): Promise<T> => open();
    if (kept.current?.closing === undefined || !kept.current.dependencies.every(is)) {
      kept.current = { dependencies, value: start(), closing: undefined };
    }
    const { current } = kept;
    clearTimeout(current.closing);
    const retry = new Alarm(end.signal, () => {
      current.value = start();
      follow();
    });
    const follow = (): void =>
      void current.value.then(
        (value) => end.signal.aborted || setOpened({ result: { value, error: null }, dependencies }),
        (thrown) => {
          if (end.signal.aborted) return;
          const error = RemudaError.from(thrown);
          setOpened({ result: { value: null, error }, dependencies });
          if (mayPass(error)) retry.retryWithin(backoff.nextMs());
        },
      );
    follow();
    return () => {
      end.abort();
      current.closing = setTimeout(() => {
        if (kept.current === current) kept.current = null;
        current.value.then(close, () => undefined);
      });
      setOpened(null);
    };
  }, dependencies);
  // The render with new dependencies comes before the effect that closes the previous object.
  return opened?.dependencies.every(is) ? opened.result : NOTHING;
}

import type { DependencyList } from "react";
import { useEffect, useRef, useState } from "react";
import { RemudaError } from "../common/error.js";
import { mayPass } from "../common/restart.js";
import type { Remuda } from "../cbqs/remuda.js";

/** What a hook opened: nothing yet, the object, or why there is none. */
export interface Opened<T> {
  value: T | null;
  error: RemudaError | null;
}

const NOTHING = { value: null, error: null };
const FIRST_RETRY_MS = 250;
const MAX_RETRY_MS = 8_000;

/**
 * Opens a connection once the component is there, closes it when it is gone, and opens another one when `dependencies` change:
 * `const { value: remuda, error } = useConnection(() => connect(options), [options])`.
 * After a failure that may pass, `error` is set and `open` is called again with back-off.
 */
export function useConnection(open: () => Promise<Remuda>, dependencies: DependencyList): Opened<Remuda> {
  return useOpened(open, (remuda) => void remuda.close(), dependencies);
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
    let isThere = true;
    let retry: ReturnType<typeof setTimeout> | undefined;
    const start = async (): Promise<T> => open();
    if (kept.current?.closing === undefined || !kept.current.dependencies.every(is)) {
      kept.current = { dependencies, value: start(), closing: undefined };
    }
    const { current } = kept;
    clearTimeout(current.closing);
    const follow = (delayMs: number): void =>
      void current.value.then(
        (value) => isThere && setOpened({ result: { value, error: null }, dependencies }),
        (thrown) => {
          if (!isThere) return;
          const error = RemudaError.from(thrown);
          setOpened({ result: { value: null, error }, dependencies });
          if (!mayPass(error)) return;
          retry = setTimeout(() => {
            current.value = start();
            follow(Math.min(2 * delayMs, MAX_RETRY_MS));
          }, delayMs);
        },
      );
    follow(FIRST_RETRY_MS);
    return () => {
      isThere = false;
      clearTimeout(retry);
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

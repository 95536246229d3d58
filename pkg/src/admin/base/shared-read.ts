/**
 * Lets concurrent callers share one `read`. Each gets the result of a read that started after its call.
 * A read is skipped if all its callers have aborted.
 */
export function sharedRead<T>(read: () => Promise<T>): (signal?: AbortSignal) => Promise<T> {
  let running: Promise<unknown> = Promise.resolve();
  let next: { signals: (AbortSignal | undefined)[]; result: Promise<T> } | undefined;
  return (signal) => {
    if (!next) {
      const signals: (AbortSignal | undefined)[] = [];
      const result = running.then(() => {
        next = undefined;
        if (signals.every((it) => it?.aborted)) throw signals[0]?.reason;
        return read();
      });
      next = { signals, result };
      running = Promise.allSettled([result]);
    }
    next.signals.push(signal);
    return next.result;
  };
}

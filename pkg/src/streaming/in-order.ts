/** Wraps `task` so that calls run one at a time, in call order. A failed call does not affect later ones. */
export function inOrder<Args extends unknown[], Result>(
  task: (...args: Args) => Promise<Result>,
): (...args: Args) => Promise<Result> {
  let last: Promise<unknown> = Promise.resolve();
  return (...args) => {
    const result = last.then(() => task(...args));
    last = Promise.allSettled([result]);
    return result;
  };
}

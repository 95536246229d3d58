/** Waits for a provider that is away. */

const RETRY_MS = 1_000;

/** Repeats a request until it succeeds. `onFailure` gets each failure, so that the page can show it. */
export async function untilAnswered<T>(ask: () => Promise<T>, onFailure: (thrown: unknown) => void): Promise<T> {
  for (;;) {
    try {
      return await ask();
    } catch (thrown) {
      onFailure(thrown);
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}

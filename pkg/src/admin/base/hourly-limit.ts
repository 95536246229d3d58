const HOUR_MS = 3_600_000;

/** Counts for each user, in this process. All counts start again after an hour. */
export class HourlyLimit {
  #startMs = 0;
  readonly #counts = new Map<string, number>();

  constructor(private readonly limit: number) {}

  /** Counts one, and returns whether the user is still within the limit. */
  take(user: string): boolean {
    if (Math.abs(Date.now() - this.#startMs) >= HOUR_MS) {
      this.#startMs = Date.now();
      this.#counts.clear();
    }
    const count = (this.#counts.get(user) ?? 0) + 1;
    this.#counts.set(user, count);
    return count <= this.limit;
  }
}

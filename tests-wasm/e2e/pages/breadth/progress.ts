/** A number that callers can wait for, without polling. */
export class Progress {
  #value = 0;
  #failure: unknown;
  #waiting: (() => void)[] = [];

  get value(): number {
    return this.#value;
  }

  set(value: number): void {
    this.#value = value;
    for (const wake of this.#waiting.splice(0)) wake();
  }

  fail(failure: unknown): void {
    this.#failure = failure;
    this.set(this.#value);
  }

  async reach(value: number): Promise<void> {
    while (this.#value < value) {
      if (this.#failure) throw this.#failure;
      await new Promise<void>((wake) => this.#waiting.push(wake));
    }
  }
}

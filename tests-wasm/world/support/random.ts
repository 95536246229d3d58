/** Seeded randomness. Each user has its own sequence, so one more draw in one place does not change the others. */
import { type Cipher, createCipheriv, createHash } from "node:crypto";

const BLOCK = Buffer.alloc(1_024);

export class Random {
  readonly #cipher: Cipher;
  #block = Buffer.alloc(0);

  constructor(readonly seed: string) {
    this.#cipher = createCipheriv("aes-256-ctr", createHash("sha256").update(seed).digest(), Buffer.alloc(16));
  }

  fork(name: string): Random {
    return new Random(`${this.seed}/${name}`);
  }

  bytes(length: number): Buffer {
    return this.#cipher.update(Buffer.alloc(length));
  }

  /** At least 0 and less than 1. */
  fraction(): number {
    if (this.#block.length === 0) this.#block = this.#cipher.update(BLOCK);
    const value = this.#block.readUInt32LE();
    this.#block = this.#block.subarray(4);
    return value / 2 ** 32;
  }

  /** Both ends are included. */
  between(min: number, max: number): number {
    return min + Math.floor(this.fraction() * (max - min + 1));
  }

  chance(probability: number): boolean {
    return this.fraction() < probability;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.between(0, items.length - 1)];
  }
}

/**
 * The sign-outs that the server has not confirmed yet, such as those made offline.
 * Only the hash of each token stays in the browser. It can revoke its device, but cannot sign in.
 */
import { sha256 } from "./bytes.js";
import type { Parameters } from "./route.js";
import { Service, ServiceError } from "./service.js";

const RETRY_MS = 5_000;

export class SignOuts {
  readonly #prefix: string;
  readonly #service: Service;

  constructor({ node, database }: Parameters) {
    this.#prefix = `${database} ${node} sign-out `;
    this.#service = new Service(node);
  }

  get arePending(): boolean {
    return this.#keys.length > 0;
  }

  get #keys(): string[] {
    return Object.keys(localStorage).filter((key) => key.startsWith(this.#prefix));
  }

  async add(token: string): Promise<void> {
    localStorage.setItem(this.#prefix + (await sha256(new TextEncoder().encode(token))), "");
  }

  /** Tries until the server has them all. */
  async send(): Promise<void> {
    for (const key of this.#keys) {
      try {
        await this.#service.signOut(key.slice(this.#prefix.length));
        localStorage.removeItem(key);
      } catch (error) {
        if (!(error instanceof ServiceError)) throw error;
        setTimeout(() => this.send(), RETRY_MS);
        return;
      }
    }
  }
}

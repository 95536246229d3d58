/** The obstacles of a feed, broadcast or topic set, and a follower's alternatives. See `takeover.ts`. */
import { tokenCache } from "../common/authorization.js";
import { digest } from "../common/digest.js";
import { type ServiceContext, tryPage } from "./service.js";
import type { Alternative } from "./takeover.js";

/** The obstacle of a refused token. */
const TOKEN = "authorization";
/** A server that refuses a token of this age would refuse another tab's too. */
const FRESH_MS = 3_000;

export class SourceObstacles {
  /** For the engine, if the page has a token function. The argument is a token that must be replaced. */
  readonly token: ((rejected?: string) => Promise<string>) | undefined;
  readonly #options: Record<string, unknown>;
  readonly #context: ServiceContext;
  /** The token in use. */
  #current: string | undefined;
  #isReplacement = false;
  /** When the page last gave a new token in place of an earlier one. */
  #replacedAtMs = -Infinity;
  /** Shows a follower whether it has the same token. */
  #digest: string | undefined;

  constructor(options: object, context: ServiceContext) {
    this.#options = { ...options };
    this.#context = context;
    this.#current = this.#options.authorization as string | undefined;
    if (!this.#options.hasToken && !this.#options.hasTokenFunction) return;
    const cache = tokenCache(this.#ask, (error) => {
      this.#current = this.#digest = undefined;
      this.#replacedAtMs = -Infinity;
      this.setTokenRefused(true);
      context.report(error);
    });
    this.token = async (rejected) => {
      this.#isReplacement = rejected !== undefined;
      const token = await cache(rejected);
      if (token !== this.#current) {
        this.#digest = await digest(token);
        this.setTokenRefused(false);
      }
      this.#current = token;
      if (rejected !== undefined && token !== rejected) this.#replacedAtMs = performance.now();
      return token;
    };
  }

  /** Whether the last request had no token, or followed one whose token was refused. */
  get isTokenSuspect(): boolean {
    return this.#current === undefined || this.#isReplacement;
  }

  setTokenRefused(isRefused: boolean): void {
    const isFresh = performance.now() < this.#replacedAtMs + FRESH_MS;
    const obstacle = { value: this.#current, detail: this.#digest };
    this.#context.setObstacle(TOKEN, isRefused && !isFresh ? obstacle : null);
  }

  /** Says whether a tab with another value of this option may do better. */
  setOption(name: string, isSuspect: boolean): void {
    const value = isSuspect ? this.#valueOf(name) : undefined;
    this.#context.setObstacle(name, isSuspect ? { value, detail: value } : null);
  }

  async alternative(name: string, detail: unknown): Promise<Alternative | null> {
    if (name === TOKEN) return this.#ownToken(detail);
    if (name === "sign" && this.#options.secretKey) return {};
    if (name === "read" || name === "sign") return tryPage(this.#context, name, detail);
    const value = this.#valueOf(name);
    return value === undefined || value === detail ? null : { value };
  }

  readonly #ask = (): Promise<unknown> => this.#context.callPage("authorization");

  /** A function that fails offers no alternative. It is reported if this tab ever needs it. */
  async #ownToken(refusedDigest: unknown): Promise<Alternative | null> {
    const value = this.token ? await tokenCache(this.#ask)().catch(() => undefined) : this.#current;
    return value === undefined || (await digest(value)) === refusedDigest ? null : { value };
  }

  /** An empty key schedule trusts the endpoint, so it is no alternative to a pinned one. A URL's query may hold a secret. */
  #valueOf(name: string): string | undefined {
    const option = this.#options[name];
    if (!Array.isArray(option)) return option === undefined ? undefined : String(option).replace(/\?.*/, "");
    return option.map((entry) => Object.entries(entry).sort()).join() || undefined;
  }
}

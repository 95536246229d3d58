/** Fetches fresh grants and data keys for an open client. */
import type { Remuda } from "../cbqs/remuda.js";
import type { DataKey } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { hexToBytes } from "../common/hex.js";
import type { AccessCache } from "./cache.js";
import type { AccessAnswer } from "./types.js";

const MAX_DELAY_MS = 15_000;

export function dataKeysOf({ dataKeys }: AccessAnswer): DataKey[] {
  return (dataKeys ?? []).map(({ generation, key }) => ({ generation: BigInt(generation), key: hexToBytes(key) }));
}

/** Refuses an answer that lacks the newest known data key, also one without any. A removed member may hold an older key. */
export function requireNoRollback(known: AccessAnswer | null | undefined, answer: AccessAnswer): AccessAnswer {
  const newest = ({ dataKeys }: AccessAnswer): number => Number(dataKeys?.at(-1)?.generation ?? -1);
  if (known?.streamId !== answer.streamId || known.user !== answer.user || newest(answer) >= newest(known))
    return answer;
  const meaning =
    "The stream is back at an earlier key, as after a restore. Its owner must run `remuda stream recover`.";
  throw new RemudaError({ code: "client/stream-rolled-back", remedy: "surface", meaning });
}

export class Renewal {
  #pending: Promise<AccessAnswer> | undefined;

  constructor(
    public answer: AccessAnswer,
    private readonly request: () => Promise<AccessAnswer>,
    private readonly cache: AccessCache | null,
  ) {}

  /** Concurrent calls share one request. It rejects only once the client has closed or halted. */
  renew(remuda: Remuda): Promise<AccessAnswer> {
    this.#pending ??= this.#retry(remuda).finally(() => {
      this.#pending = undefined;
    });
    return this.#pending;
  }

  async #retry(remuda: Remuda): Promise<AccessAnswer> {
    for (let delayMs = 500; ; delayMs = Math.min(delayMs * 2, MAX_DELAY_MS)) {
      try {
        return await this.#adopt(remuda, await this.request());
      } catch (thrown) {
        const error = RemudaError.from(thrown);
        const response = error.cause as Partial<Response> | undefined;
        if (remuda.status.connection === "closed") throw error;
        remuda.report(error);
        // After a 401 the user can still sign in again, for instance in another tab.
        const isDenied = error.code === "client/access-denied";
        const undo = remuda.setup.undo ?? [];
        // No other user has turned up, so the changes so far are the cached user's.
        if (isDenied || error.code === "client/stream-changed") undo.length = 0;
        if ((isDenied && response?.status === 403) || error.code.endsWith("-changed")) {
          while (undo.length > 0)
            await undo
              .pop()?.()
              .catch((failure) => remuda.report(failure));
          await remuda.halt(error);
          throw error;
        }
        const retryAfterMs = Math.min(Number(response?.headers?.get("retry-after")) * 1_000 || 0, 300_000);
        await remuda.wait(retryAfterMs + delayMs * Math.random());
      }
    }
  }

  async #adopt(remuda: Remuda, answer: AccessAnswer): Promise<AccessAnswer> {
    // A client that was signed out meanwhile must not store anything.
    if (remuda.status.connection === "closed") throw RemudaError.client("client/closed");
    if (answer.user !== this.answer.user) throw RemudaError.client("client/user-changed");
    if (answer.streamId !== this.answer.streamId) throw RemudaError.client("client/stream-changed");
    requireNoRollback(this.answer, answer);
    const known = new Set(dataKeysOf(this.answer).map(({ generation }) => generation));
    for (const key of dataKeysOf(answer)) if (!known.has(key.generation)) await remuda.addDataKey(key);
    this.answer = answer;
    remuda.setup.options.facts = answer.facts;
    remuda.setup.undo = remuda.worker.gate = undefined;
    remuda.setup.confirmedAtMs = Date.now();
    await this.cache?.put("current", answer).catch((thrown: unknown) => remuda.report(thrown));
    return answer;
  }
}

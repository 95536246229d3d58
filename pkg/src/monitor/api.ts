/** The functions of `remuda/monitor`, over a way to connect and a way to load the verifier. */
import type { Remuda } from "../cbqs/page/remuda.js";
import type { Use } from "../common/lazy.js";
import type { Verifier } from "../verify/audit-glue.js";
import type { Connect } from "./access.js";
import { CheckpointExchange, type ExchangeOptions } from "./exchange.js";
import { watch } from "./watch.js";
import type { WatchOptions, WatchSummary } from "./watch-types.js";

export type { StreamAccess } from "./access.js";
export type { CheckpointExchange, Comparison, ExchangeEvents, ExchangeOptions } from "./exchange.js";
export type { MonitorState } from "./receipts.js";
export type * from "./watch-types.js";

export interface MonitorApi {
  /** Starts remembering the checkpoints that a client verifies. Call it before subscribing. */
  checkpointExchange(remuda: Remuda, options?: ExchangeOptions): CheckpointExchange;

  /**
   * Verifies a stream until a violation, `durationMs` or `signal` ends the watch. It then hands over the last recording and resolves.
   * `url` is an access endpoint, or a chain node if you give your own grant.
   *
   * @throws What `connect` or `onEvent` throws; a `verify/…` code when the provider does not match the trust root; a `provider/…` refusal.
   */
  watch(url: string | URL, options?: WatchOptions): Promise<WatchSummary>;
}

export function monitorApi(connect: Connect, use: Use<Verifier>): MonitorApi {
  return {
    checkpointExchange: (remuda, options = {}) => new CheckpointExchange(remuda, use, options),
    watch: async (url, options = {}) => watch(connect, await use((verifier) => verifier), url, options),
  };
}

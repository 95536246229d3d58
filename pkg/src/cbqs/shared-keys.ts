/** Data keys between tabs. Only wrapped keys cross the BroadcastChannel. */
import type { Client } from "../../generated/client/remuda_client.js";
import type { Wrapped } from "../keys/wrapping.js";
import { unwrap, wrap } from "../keys/wrapping.js";
import type { ServiceContext } from "../runtime/service.js";
import type { Environment } from "./environment.js";
import type { TabMessage } from "./events.js";
import type { DataKey, KeyBatch } from "./types.js";

const PURPOSE = "remuda/data-key-transfer";

export class SharedKeys {
  readonly #client: Client;
  readonly #environment: Environment;
  readonly #context: ServiceContext;
  readonly #isShared: boolean;

  /** A client in memory shares nothing with other tabs. */
  constructor(client: Client, environment: Environment, context: ServiceContext, isShared: boolean) {
    this.#client = client;
    this.#environment = environment;
    this.#context = context;
    this.#isShared = isShared;
  }

  async share({ generation, key }: DataKey): Promise<void> {
    if (this.#isShared)
      this.#context.broadcast({ type: "data-key", generation, wrapped: await this.wrap(key) } satisfies TabMessage);
  }

  receive(generation: bigint, wrapped: Wrapped): Promise<void> {
    return this.#withKey(wrapped, async (key) => this.#client.addDataKey(generation, key));
  }

  publish({
    rotationKey,
    dataKey,
    ...batch
  }: Omit<KeyBatch, "dataKey"> & { dataKey: Uint8Array | Wrapped }): Promise<Uint8Array> {
    const sign = (digest: Uint8Array): Promise<Uint8Array> => this.#environment.sign(rotationKey, digest);
    const upload = (key: unknown): Promise<Uint8Array> =>
      this.#client.publishKeyBatch({ ...batch, dataKey: key, sign });
    return dataKey instanceof Object && "sealed" in dataKey ? this.#withKey(dataKey, upload) : upload(dataKey);
  }

  async wrap(key: Uint8Array): Promise<Wrapped> {
    return wrap(await this.#environment.transferKey(this.#context), key, PURPOSE);
  }

  async #withKey<T>(wrapped: Wrapped, use: (key: Uint8Array) => Promise<T>): Promise<T> {
    const key = await unwrap(await this.#environment.transferKey(this.#context), wrapped, PURPOSE);
    return use(key).finally(() => key.fill(0));
  }
}

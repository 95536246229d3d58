/** Data keys between tabs. Only wrapped keys cross the BroadcastChannel. */

import type { Client } from "../../../generated/client/remuda_client.js";
import type { Wrapped } from "../../keys/wrapping.js";
import { unwrap, wrap } from "../../keys/wrapping.js";
import type { ServiceContext } from "../../runtime/service.js";
import type { TabMessage } from "../events.js";
import type { WorkerOptions } from "../options.js";
import type { DataKey, KeyBatch } from "../types.js";
import type { Environment } from "./environment.js";

const PURPOSE = "remuda/data-key-transfer";

export class SharedKeys {
  readonly #client: Client;
  readonly #environment: Environment;
  readonly #context: ServiceContext;
  readonly #keys: Map<bigint, Uint8Array>;
  #transferKey: Promise<CryptoKey> | undefined;
  /** Resolves once the keys that other tabs have sent so far are in use. */
  received: Promise<unknown> = Promise.resolve();

  constructor(client: Client, environment: Environment, context: ServiceContext, options: WorkerOptions) {
    this.#client = client;
    this.#environment = environment;
    this.#context = context;
    this.#keys = new Map(options.dataKeys?.map(({ generation, key }) => [BigInt(generation), key]));
  }

  async share({ generation, key }: DataKey): Promise<void> {
    this.#keys.set(generation, key);
    this.#context.broadcast({ type: "data-key", generation, wrapped: await this.wrap(key) } satisfies TabMessage);
  }

  async shareAll(): Promise<void> {
    for (const [generation, key] of [...this.#keys]) await this.share({ generation, key });
  }

  /** The page gets the key too, for this tab's next worker. */
  receive(generation: bigint, wrapped: Wrapped): Promise<void> {
    const taken = this.#withKey(wrapped, async (key) => {
      this.#client.addDataKey(generation, key);
      if (this.#keys.has(generation)) return;
      const dataKey = { generation, key: key.slice() };
      this.#keys.set(generation, dataKey.key);
      this.#context.emit({ type: "received-key", dataKey } satisfies TabMessage);
    });
    this.received = Promise.allSettled([this.received, taken]).then(() => undefined);
    return taken;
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
    return wrap(await this.#wrappingKey(), key, PURPOSE);
  }

  #wrappingKey(): Promise<CryptoKey> {
    this.#transferKey ??= this.#environment.transferKey(this.#context).catch((thrown: unknown) => {
      this.#transferKey = undefined;
      throw thrown;
    });
    return this.#transferKey;
  }

  async #withKey<T>(wrapped: Wrapped, use: (key: Uint8Array) => Promise<T>): Promise<T> {
    const key = await unwrap(await this.#wrappingKey(), wrapped, PURPOSE);
    return use(key).finally(() => key.fill(0));
  }
}

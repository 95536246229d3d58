/** A provider in this page's memory: the rules of `remuda-dev-provider` in WebAssembly, for the very client that ships. */
import init, { Provider as Broker } from "../../generated/testing/remuda_testing.js";
import { SharedModule } from "../common/shared-module.js";
import type { MemoryBroker, MemoryBrokerFactory, MemoryConnection } from "./glue.js";
import type { Ledger } from "./ledger.js";
import type { Met } from "./provider.js";
import { argumentsOf, meet, Provider } from "./provider.js";
import type { ProviderOptions } from "./types.js";
import type { ToClient, ToProvider } from "./wire.js";
import { newHost } from "./wire.js";

const wasm = new SharedModule(() => new URL("../../generated/testing/remuda_testing_bg.wasm", import.meta.url));

/**
 * Starts a provider that lives as long as this page, or until `close`. Clients reach it by the worker that its `options` name, in any tab.
 *
 * Throws an `Error` that says which option is wrong, and what `init` of `remuda` throws when the WebAssembly does not load.
 */
export async function memoryProvider(options: ProviderOptions = {}): Promise<MemoryProvider> {
  await init({ module_or_path: await wasm.load() });
  // Files and presence make their requests from the page.
  await import("./network.js");
  const host = newHost();
  const network = new Network(host, new (Broker as MemoryBrokerFactory)(host, ["--control", ...argumentsOf(options)]));
  const worker = () => new Worker(new URL("./worker.js", import.meta.url), { type: "module" });
  return new MemoryProvider(network, await meet((method, path, body) => network.ask(method, path, body), { node: `https://${host}`, worker }));
}

/** A test provider that runs in WebAssembly and stores its data in memory. Create one with `memoryProvider`. */
export class MemoryProvider extends Provider {
  readonly #network: Network;
  readonly #ledger: Ledger;

  /** Made by {@link memoryProvider}. */
  constructor(network: Network, met: Met) {
    super(met);
    this.#network = network;
    this.#ledger = met.ledger;
  }

  /** Ends it as SIGKILL ends a process: records of a fast stream that were not durable yet are void. */
  kill(): void {
    const record = this.#network.broker.record();
    if (record) this.#ledger.add(JSON.parse(record));
    this.#network.broker.kill();
  }

  /** Starts it again over what was durable. */
  start(): void {
    this.#network.broker.start();
  }

  override async restart(): Promise<void> {
    this.kill();
    this.start();
  }

  /** Ends it for good. Then throws if a fault, a lie or another control had no effect. */
  close(): void {
    this.kill();
    this.#network.close();
    this.#ledger.settle();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** Connects what clients say to the broker. */
class Network {
  readonly broker: MemoryBroker;
  readonly #channel: BroadcastChannel;
  readonly #connections = new Map<string, MemoryConnection>();

  constructor(host: string, broker: MemoryBroker) {
    this.broker = broker;
    this.#channel = new BroadcastChannel(host);
    this.#channel.onmessage = ({ data }: MessageEvent<ToProvider>) => void this.#receive(data);
  }

  async ask(method: string, path: string, body?: object): Promise<Response> {
    const headers = body ? ["content-type", "application/json"] : [];
    const answer = await this.broker.answer(method, path, headers, new TextEncoder().encode(body ? JSON.stringify(body) : ""));
    if (!answer) throw new Error("the provider does not run");
    return new Response(answer.status === 204 ? null : new Uint8Array(answer.body), { status: answer.status });
  }

  close(): void {
    this.#channel.close();
  }

  #say(message: ToClient): void {
    this.#channel.postMessage(message);
  }

  async #receive(message: ToProvider): Promise<void> {
    const { id } = message;
    if (message.type === "request") {
      const answer = await this.broker.answer(message.method, message.path, message.headers.flat(), message.body);
      this.#say({ id, type: "response", response: answer ? { status: answer.status, headers: pairs(answer.headers), body: answer.body } : null });
    } else if (message.type === "connect") {
      const connection = this.broker.connect((what) => {
        if (typeof what !== "number") return this.#say({ id, type: "frame", frame: what });
        this.#connections.delete(id);
        this.#say({ id, type: "closed", code: what });
      }, message.path);
      if (connection) this.#connections.set(id, connection);
      this.#say(connection ? { id, type: "connected" } : { id, type: "closed", code: 1006 });
    } else if (message.type === "frame") {
      this.#connections.get(id)?.send(message.frame);
    } else {
      this.#connections.get(id)?.free();
      this.#connections.delete(id);
    }
  }
}

function pairs(headers: readonly string[]): [string, string][] {
  return headers.flatMap((name, index) => (index % 2 === 0 ? [[name, headers[index + 1] ?? ""] as [string, string]] : []));
}

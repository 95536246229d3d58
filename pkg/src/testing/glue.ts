/** What `remuda_testing.js` exports. */

export interface MemoryAnswer {
  status: number;
  /** Names and values in turns. */
  headers: string[];
  body: Uint8Array;
}

export interface MemoryConnection {
  send(message: Uint8Array): void;
  free(): void;
}

export interface MemoryBroker {
  start(): void;
  kill(): void;
  /** A `ProviderRecord` as JSON. Undefined while it does not run. */
  record(): string | undefined;
  /** Undefined while it does not run. */
  answer(method: string, path: string, headers: string[], body: Uint8Array): Promise<MemoryAnswer | undefined>;
  /** `told` is given each message, and at last the code that the connection closes with. Undefined where none is accepted. */
  connect(told: (what: Uint8Array | number) => void, path?: string): MemoryConnection | undefined;
  free(): void;
}

export type MemoryBrokerFactory = new (host: string, args: string[]) => MemoryBroker;

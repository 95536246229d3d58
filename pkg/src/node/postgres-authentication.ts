/// <reference types="node" />
/** Enforces `channel_binding=require` and `require_auth`. The package `pg` answers any request for the password. */
import type { EventEmitter } from "node:events";

interface Protocol extends EventEmitter {
  stream: { destroy(error: Error): void };
  sendSASLInitialResponseMessage(mechanism: string, response: string): void;
}

/** The classes of `pg` that speak the protocol. */
export interface Classes {
  Client: new (options: object) => object;
  Connection: new (options: object) => Protocol;
}

const REQUESTS = new Map<string | symbol, string>([
  ["authenticationCleartextPassword", "password"],
  ["authenticationMD5Password", "md5"],
]);

/** A client that ends its connection before it answers, unless the server uses one of these methods. */
export function restrictedClient({ Client, Connection }: Classes, methods: string[]): Classes["Client"] {
  class Restricted extends Connection {
    #started = "none";
    #completed = "none";
    #isRefused = false;

    override sendSASLInitialResponseMessage(mechanism: string, response: string): void {
      this.#started = mechanism.toLowerCase();
      this.#check(this.#started);
      if (!this.#isRefused) super.sendSASLInitialResponseMessage(mechanism, response);
    }

    override emit(event: string | symbol, ...args: unknown[]): boolean {
      if (event === "error" || event === "end" || event === "newListener") return super.emit(event, ...args);
      // SCRAM counts only with the server's last message, whose signature the driver checks.
      this.#completed = REQUESTS.get(event) ?? (event === "authenticationSASLFinal" ? this.#started : this.#completed);
      if (REQUESTS.has(event) || event === "readyForQuery") this.#check(this.#completed);
      return !this.#isRefused && super.emit(event, ...args);
    }

    #check(method: string): void {
      if (this.#isRefused || methods.includes(method)) return;
      this.#isRefused = true;
      this.stream.destroy(
        new Error(`its authentication is "${method}", which channel_binding or require_auth forbids`),
      );
    }
  }

  return class extends Client {
    constructor(options: { password?: unknown; sslnegotiation?: unknown }) {
      const connection = new Restricted({ ...options, sslNegotiation: options.sslnegotiation });
      // A pool hides the password from enumeration.
      super({ ...options, password: options.password, connection });
    }
  };
}

/// <reference types="node" />
/** Enforces `channel_binding=require` and `require_auth`. The package `pg` answers any request for the password. */
import type { EventEmitter } from "node:events";

interface Protocol extends EventEmitter {
  stream: { destroy(error: Error): void };
  sendSASLInitialResponseMessage(mechanism: string, response: string): void;
}

export type ClientClass = new (options: object) => { connection: Protocol };

const REQUESTS = new Map<string | symbol, string>([
  ["authenticationCleartextPassword", "password"],
  ["authenticationMD5Password", "md5"],
]);

/** A client that ends its connection before it answers, unless the server uses one of these methods. */
export function restrictedClient(Client: ClientClass, methods: string[]): ClientClass {
  return class extends Client {
    constructor(options: object) {
      super(options);
      restrict(this.connection, methods);
    }
  };
}

function restrict(connection: Protocol, methods: string[]): void {
  const [emit, startScram] = [
    connection.emit.bind(connection),
    connection.sendSASLInitialResponseMessage.bind(connection),
  ];
  let [started, completed, isRefused] = ["none", "none", false];
  const check = (method: string): void => {
    if (isRefused || methods.includes(method)) return;
    isRefused = true;
    connection.stream.destroy(
      new Error(`its authentication is "${method}", which channel_binding or require_auth forbids`),
    );
  };
  connection.sendSASLInitialResponseMessage = (mechanism, response) => {
    started = mechanism.toLowerCase();
    check(started);
    if (!isRefused) startScram(mechanism, response);
  };
  connection.emit = (event, ...args) => {
    // SCRAM counts only with the server's last message, whose signature the driver checks.
    completed = REQUESTS.get(event) ?? (event === "authenticationSASLFinal" ? started : completed);
    if (REQUESTS.has(event) || event === "readyForQuery") check(completed);
    return (!isRefused || event === "error" || event === "end") && emit(event, ...args);
  };
}

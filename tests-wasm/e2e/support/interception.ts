/** Sits between the file and presence requests of this process and the test's provider. */
import type { Programs } from "./programs.js";

export interface Exchange {
  /** The path after the stream id. */
  route: string;
  body: Buffer;
}

export interface Interception {
  seen: Exchange[];
  /** Answers in the provider's place. `forward` asks the provider. */
  handle: ((exchange: Exchange, forward: () => Promise<Response>) => Promise<Response>) | null;
  count(route: RegExp): number;
}

export function intercept(programs: Programs): Interception {
  const { fetch } = globalThis;
  const interception: Interception = {
    seen: [],
    handle: null,
    count: (route) => interception.seen.filter((exchange) => route.test(exchange.route)).length,
  };
  globalThis.fetch = (url, init) => {
    const route = /\/snapshots\/\w+\/((files|presence).*)/.exec(String(url))?.[1];
    if (!route) return fetch(url, init);
    const exchange = { route, body: Buffer.from(init.body as Uint8Array) };
    interception.seen.push(exchange);
    return interception.handle?.(exchange, () => fetch(url, init)) ?? fetch(url, init);
  };
  programs.cleanups.push(() => Object.assign(globalThis, { fetch }));
  return interception;
}

/** A proxy for the file and presence requests to a team's provider. */
import type { Team } from "./team.js";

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

export function intercept({ node, provider }: Team): Interception {
  const interception: Interception = {
    seen: [],
    handle: null,
    count: (route) => interception.seen.filter((exchange) => route.test(exchange.route)).length,
  };
  node.link.network.wrap(provider.url, (server) => ({
    async fetch(request, from) {
      const route = /\/snapshots\/\w+\/((files|presence).*)/.exec(request.url)?.[1];
      const forward = (): Promise<Response> => server.fetch(request, from);
      if (!route) return forward();
      const exchange = { route, body: Buffer.from(await request.clone().arrayBuffer()) };
      interception.seen.push(exchange);
      return interception.handle?.(exchange, forward) ?? forward();
    },
  }));
  return interception;
}

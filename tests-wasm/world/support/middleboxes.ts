/** Proxies that misbehave between clients and a server. */
import type { World } from "./world.js";

/** Resets the connections to a host, and answers in its place with a web page until `remove` is called. */
export function captivePortal(world: World, url: string, status: number, headers = {}) {
  const requestsAtMs: number[] = [];
  const remove = world.network.wrap(url, () => ({
    async fetch() {
      requestsAtMs.push(world.now);
      const init = { status, headers: { "content-type": "text/html", ...headers } };
      return new Response("<h1>Sign in to this network</h1>", init);
    },
    socket: () => void requestsAtMs.push(world.now),
  }));
  for (const connection of world.network.connections({ url })) connection.reset();
  return { requestsAtMs, remove };
}

/** New WebSockets withhold the frames after one that contains `text`, until the returned function is called. */
export function holdFramesAfter(world: World, url: string, text: string): () => void {
  const held: (() => void)[] = [];
  let isReleased = false;
  world.network.wrap(url, (server) => ({
    socket(request, client, from) {
      let isHolding = false;
      const send = (frame: Uint8Array): void => {
        if (isHolding && !isReleased) held.push(() => client.send(frame));
        else client.send(frame);
        isHolding ||= Buffer.from(frame).includes(text);
      };
      return server.socket(request, { ...client, send }, from);
    },
  }));
  return () => {
    isReleased = true;
    for (const send of held) send();
  };
}

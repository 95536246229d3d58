/** Visitors of one application on a self-hosted, encrypted stream. Each has its own origin, and so its own storage. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { text } from "node:stream/consumers";
import type { BrowserContext } from "@playwright/test";
import sirv from "sirv";
import { startHosted } from "./hosted.js";
import { Downlink, Line } from "./line.js";
import { PAGES } from "./pages.js";
import type { Programs } from "./programs.js";
import { Teammate } from "./team.js";

/** The provider takes its origins when it starts. */
const ORIGINS = 48;

export interface Visit {
  page: string;
  parameters?: Record<string, string>;
  /** The server at the end of the visitor's line. Default: the provider. */
  server?: string;
  /** The round-trip time to the application and to the server. */
  latencyMs?: number;
  /** The download rate from both together. It needs a latency. */
  bitsPerSecond?: number;
}

export async function startVisitors(programs: Programs, context: BrowserContext, kind = {}, data = "data") {
  const open = async (to: string) => {
    const line = await Line.open(to);
    programs.cleanups.push(() => line.close());
    return line;
  };
  const [pages, lines] = [sirv(PAGES, { maxAge: 3_600, brotli: true }), new Map<string, Line>()];
  const access = async (request: IncomingMessage, response: ServerResponse) => {
    const line = lines.get(request.headers.host);
    if (line.isCut) return request.socket.destroy();
    const user = new URL(line.url).port;
    const headers = { "content-type": "application/json", authorization: `Bearer ${user}` };
    const answer = await fetch(`${hosted.url}/access`, { method: "POST", headers, body: await text(request) });
    response.end((await answer.text()).replaceAll(new URL(hosted.host.url).host, new URL(line.url).host));
  };
  const application = createServer((request, response) =>
    request.url === "/access"
      ? access(request, response).catch((error) => response.destroy(error))
      : pages(request, response),
  );
  await once(application.listen(0, "127.0.0.1"), "listening");
  programs.cleanups.push(() => application.close().closeAllConnections());
  const sites = await Promise.all(
    Array.from({ length: ORIGINS }, () => open(`http://127.0.0.1:${application.address().port}`)),
  );
  const origins = sites.flatMap(({ url }) => ["--origin", url]);
  const state = `${programs.folder}/state-${data}`;
  const hosted = await startHosted(programs, { encrypted: true, state, ...kind }, origins, data);
  return {
    hosted,
    async visit({ page: path, parameters, server = hosted.host.url, latencyMs = 0, bitsPerSecond }: Visit) {
      const [site, line, page] = [sites.pop(), await open(server), await context.newPage()];
      site.latencyMs = line.latencyMs = latencyMs;
      site.downlink = line.downlink = bitsPerSecond ? new Downlink(bitsPerSecond) : undefined;
      lines.set(new URL(site.url).host, line);
      await page.goto(
        `${site.url}/${path}?${new URLSearchParams({ access: "/access", node: line.url, ...parameters })}`,
      );
      return Object.assign(new Teammate(page, line), { site });
    },
  };
}

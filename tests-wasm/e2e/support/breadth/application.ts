/** The application's server. It listens on many ports, so that each device has an origin and storage of its own. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { accessHandler, type StreamAdmin } from "remuda/admin";
import sirv from "sirv";
import { range } from "../../pages/breadth/workload.js";
import type { Programs } from "../programs.js";
import { APP } from "../rust-app.js";
import { PAGE_BUILD } from "./build.js";

/** The provider takes its origins when it starts. */
const ORIGINS = 300;

export interface Visitor {
  stream: StreamAdmin;
  /** The provider's own address, and the address that this visitor gets in its place. */
  route: [from: string, to: string];
  accessRequests: number;
}

export class Application {
  readonly origins: string[] = [];
  /** The bytes of all answers of the access endpoint. */
  accessBytes = 0;
  /** The paths of the files that visitors have requested. */
  readonly requested = new Set<string>();
  readonly #visitors = new Map<string, Visitor>();
  readonly #folders: ReturnType<typeof sirv>[];
  readonly #access = accessHandler({
    stream: ({ url }) => this.#visitorAt(new URL(url).origin).stream,
    // The crate's page sends no token.
    authorize: ({ headers }) => ({
      user: headers.get("authorization")?.replace("Bearer ", "") ?? "ada",
      role: "editor",
    }),
  });

  private constructor(folders: string[]) {
    this.#folders = folders.map((folder) => sirv(folder, { maxAge: 3_600 }));
  }

  /** A file comes from the first of the `folders` that has it. */
  static async start(programs: Programs, folders = [PAGE_BUILD, join(APP, "dist")]): Promise<Application> {
    const application = new Application(folders);
    for (const _ of range(ORIGINS)) {
      const server = createServer((request, response) => application.#serve(request, response));
      await once(server.listen(0, "127.0.0.1"), "listening");
      programs.cleanups.push(() => server.close().closeAllConnections());
      application.origins.push(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    }
    return application;
  }

  /** Returns an unused origin. */
  admit(visitor: Visitor): string {
    const origin = this.origins[this.#visitors.size];
    if (!origin) throw new Error(`All ${ORIGINS} origins are used. Raise ORIGINS.`);
    this.#visitors.set(origin, visitor);
    return origin;
  }

  #visitorAt(origin: string): Visitor {
    return this.#visitors.get(origin) as Visitor;
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    if (request.url === "/access") {
      this.#answer(request, response).catch((error) => response.destroy(error));
      return;
    }
    this.requested.add(request.url ?? "/");
    this.#serveFile(request, response, 0);
  }

  #serveFile(request: IncomingMessage, response: ServerResponse, index: number): void {
    const folder = this.#folders[index];
    if (folder) folder(request, response, () => this.#serveFile(request, response, index + 1));
    else response.writeHead(404).end();
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const origin = `http://${request.headers.host}`;
    const visitor = this.#visitorAt(origin);
    visitor.accessRequests += 1;
    const init = { method: "POST", headers: request.headers as Record<string, string>, body: await text(request) };
    const answer = await this.#access(new Request(`${origin}/access`, init));
    const [from, to] = visitor.route.map((url) => new URL(url).host) as [string, string];
    response.writeHead(answer.status, { "content-type": "application/json" });
    const body = (await answer.text()).replaceAll(from, to);
    this.accessBytes += Buffer.byteLength(body);
    response.end(body);
  }
}

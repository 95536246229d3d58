/** The servers and the browser of the benchmark. Measured devices reach each server through a counting line. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createStream, generateOwnerKeys, type StreamAdmin } from "remuda/admin";
import { nodeEnvironment } from "../../pages/breadth/node-environment.js";
import type { Environment, Settings } from "../../pages/breadth/settings.js";
import { Devtools } from "../devtools.js";
import { Line } from "../line.js";
import { freePort } from "../ports.js";
import { type Program, type Programs, TOKEN } from "../programs.js";
import { ROOT } from "../root.js";
import { bearer, hostTopics } from "../topics-host.js";
import { Application } from "./application.js";
import { startPlainServer } from "./plain-server.js";
import type { Side } from "./sides.js";

/** Without a latency, a client that sends ahead would look like one that waits for each answer. */
const LATENCY_MS = 20;
/** All devices have one address, so they would share its limit. */
const PROVIDER_FLAGS = ["--feeds", "--bps", "--requests-per-second", "100000"];

type Servers<T> = Record<"provider" | "plain" | "yjs", T>;

/** The owner's keys and state, where the commands look for them. */
export function createOwner({ folder }: Programs, { url }: Program) {
  const keys = generateOwnerKeys();
  writeFileSync(join(folder, ".remuda-keys.json"), JSON.stringify(keys), { mode: 0o600 });
  return { node: url, token: TOKEN, keys, state: join(folder, ".remuda-state") };
}

export async function openLine(programs: Programs, to: string): Promise<Line> {
  const line = await programs.own(Line.open(to));
  line.latencyMs = LATENCY_MS;
  return line;
}

async function startYjsServer(programs: Programs): Promise<string> {
  const variables = { HOST: "127.0.0.1", PORT: String(await freePort()) };
  const script = join(ROOT, "node_modules/@y/websocket-server/src/server.js");
  await programs.start([process.execPath, script], /running/, variables);
  return `http://${variables.HOST}:${variables.PORT}`;
}

export class Site {
  readonly #made = new Map<string, Promise<unknown>>();

  private constructor(
    readonly programs: Programs,
    readonly owner: ReturnType<typeof createOwner>,
    readonly servers: Servers<string>,
    readonly lines: Servers<Line>,
    private readonly application: Application,
  ) {}

  static async start(programs: Programs): Promise<Site> {
    const application = await Application.start(programs);
    const host = await hostTopics(programs, [...PROVIDER_FLAGS, "--origin", application.origins.join(",")]);
    const plain = await programs.own(startPlainServer());
    const servers = { provider: host.url, plain: plain.url, yjs: await startYjsServer(programs) };
    const lines = {
      provider: await openLine(programs, servers.provider),
      plain: await openLine(programs, servers.plain),
      yjs: await openLine(programs, servers.yjs),
    };
    return new Site(programs, createOwner(programs, host), servers, lines, application);
  }

  /** Makes something at its first use, and then shares it between scenarios and sides. */
  once<T>(name: string, make: () => Promise<T>): Promise<T> {
    if (!this.#made.has(name)) this.#made.set(name, make());
    return this.#made.get(name) as Promise<T>;
  }

  browser(): Promise<Devtools> {
    return this.once("browser", async () => {
      const browser = new Devtools();
      this.programs.cleanups.push(() => browser.kill());
      return browser;
    });
  }

  /** A stream with the default settings, unless the side lacks authors. */
  stream(name: string, { lacksAuthors }: Pick<Side, "lacksAuthors"> = {}, more: object = {}): Promise<StreamAdmin> {
    const options = lacksAuthors ? { name: `${name}, no authors`, authors: false } : { name };
    return this.once(`stream ${options.name}`, () => createStream({ ...this.owner, ...options, ...more }));
  }

  setOffline(isOffline: boolean): void {
    for (const line of Object.values(this.lines)) line.cut(isOffline);
  }

  /** The settings of a new, measured device. */
  async newDevice(side: Side, stream: StreamAdmin): Promise<{ settings: Settings; accessRequests(): number }> {
    const { provider, plain } = this.lines;
    const visitor = { stream, route: [this.servers.provider, provider.url] as [string, string], accessRequests: 0 };
    const origin = this.application.admit(visitor);
    const settings: Settings = {
      client: side.client,
      origin,
      user: "ada",
      provider: provider.url,
      plainServer: plain.url,
      authorization: await bearer(`device ${new URL(origin).port}`),
      isPolling: side.isPolling ?? false,
      ...(side.isDurable && { folder: mkdtempSync(join(this.programs.folder, "device-")) }),
    };
    return { settings, accessRequests: () => visitor.accessRequests };
  }

  /** The environment of a teammate in this process. Its time and its traffic are not counted. */
  async teammate(side: Side, stream: StreamAdmin, user = "ben"): Promise<Environment> {
    const { provider, plain } = this.servers;
    const route: [string, string] = [provider, provider];
    const admit = async (): Promise<string> => this.application.admit({ stream, route, accessRequests: 0 });
    return nodeEnvironment({
      client: side.client === "plain" ? "plain" : "package",
      origin: await this.once(`origin ${stream.streamId}`, admit),
      user,
      provider,
      plainServer: plain,
      authorization: await bearer(user),
    });
  }
}

/** Provider nodes on one PostgreSQL server, behind a load balancer without sticky sessions. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { Line } from "./line.js";
import { freePort } from "./ports.js";
import type { Postgres } from "./postgres.js";
import { PRODUCTION, type Program, type Programs, TOKEN } from "./programs.js";

export type Node = Program & { line: Line };

export class Cluster {
  readonly nodes: Node[] = [];
  readonly url: string;

  constructor(
    private readonly programs: Programs,
    readonly database: Postgres,
    readonly port: number,
  ) {
    this.url = `http://127.0.0.1:${port}`;
  }

  writeKey() {
    writeFileSync(join(this.programs.folder, "provider.key"), `${randomBytes(32).toString("hex")}\n`);
    return this;
  }

  /** Each node has a line of its own to the database. */
  async add(flags: string[] = [], env = {}) {
    const line = await Line.open(`http://127.0.0.1:${this.database.port}`);
    this.programs.cleanups.push(() => line.close());
    const database = this.database.url.replace(`${this.database.port}`, new URL(line.url).port);
    const own = ["--listen", `127.0.0.1:${await freePort()}`, "--url", this.url, ...flags];
    const command = [PRODUCTION, "--database", database, "--key-file", "provider.key", ...own];
    this.nodes.push(Object.assign(await this.programs.start(command, /listening on/, env), { line }));
    return this.nodes.at(-1);
  }

  /** The node that has a valid lease of a store, if any. */
  async owner(name: string) {
    const address = await this.database.sql(
      `SELECT address FROM remuda_leases JOIN remuda_stores ON id = store WHERE name = '${name}' AND expires_at > now()`,
    );
    return address ? this.nodes.find(({ output }) => output.includes(`reach this one at ${address}\n`)) : undefined;
  }

  /** Passes connections to the nodes in turn, and skips one that refuses. */
  async balance() {
    let turn = 0;
    const server = createServer(async (near) => {
      this.programs.cleanups.push(() => near.destroy());
      near.setNoDelay().on("error", () => near.destroy());
      const first = turn++ % this.nodes.length;
      for (const { url } of [...this.nodes.slice(first), ...this.nodes.slice(0, first)]) {
        const far = connect(Number(new URL(url).port), "127.0.0.1");
        const [{ status }] = await Promise.allSettled([once(far, "connect")]);
        if (status === "rejected") continue;
        far.setNoDelay().on("error", () => near.destroy());
        near.once("close", () => far.destroy());
        return near.pipe(far).pipe(near);
      }
      near.destroy();
    });
    await once(server.listen(this.port, "127.0.0.1"), "listening");
    this.programs.cleanups.push(() => server.close());
  }
}

export async function metric({ url }: Program, name: string) {
  const text = await (await fetch(`${url}/metrics`, { headers: { authorization: `Bearer ${TOKEN}` } })).text();
  return Number(new RegExp(`^remuda_${name} (\\d+)`, "m").exec(text)[1]);
}

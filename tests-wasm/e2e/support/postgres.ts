/** A real PostgreSQL server on loopback, in a folder of its own. `cargo xtask test` installs it. */
import { execFile } from "node:child_process";
import { appendFileSync, chownSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePort } from "./ports.js";
import type { Programs } from "./programs.js";

/** PostgreSQL refuses to run as root. */
const USER = process.getuid() === 0 ? { uid: 65_534, gid: 65_534 } : {};

export class Postgres {
  readonly folder = mkdtempSync(join(tmpdir(), "remuda-postgres-"));
  readonly url: string;

  private constructor(readonly port: number) {
    this.url = `postgres://test@127.0.0.1:${port}/postgres`;
  }

  /** With `tls`, the server has a certificate for `localhost` from the authority in `ca.pem`. */
  static async start(programs: Programs, { tls = false } = {}) {
    const server = new Postgres(await freePort());
    programs.cleanups.push(() => rmSync(server.folder, { recursive: true }));
    if (USER.uid) chownSync(server.folder, USER.uid, USER.gid);
    await server.#own("initdb", "--no-sync", "--auth=trust", "--username=test", "--locale=C", "--encoding=UTF8");
    const settings = [`port = ${server.port}`, "listen_addresses = '127.0.0.1'", "unix_socket_directories = ''"];
    if (tls) {
      const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
      const leaf = "-CA ca.pem -CAkey ca.key -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:false";
      for (const more of [
        "-keyout ca.key -out ca.pem -subj /CN=authority",
        `-keyout data/server.key -out data/server.crt -subj /CN=localhost ${leaf}`,
      ])
        await server.#run("openssl", ...`${request} ${more}`.split(" "));
      settings.push("ssl = on");
    }
    appendFileSync(join(server.folder, "data/postgresql.conf"), `${settings.join("\n")}\n`);
    await server.resume();
    programs.cleanups.push(() => Promise.allSettled([server.crash()]));
    return server;
  }

  async #run(file: string, ...args: string[]) {
    const env = { ...process.env, PGDATA: join(this.folder, "data"), PGPORT: undefined };
    return (await promisify(execFile)(file, args, { ...USER, cwd: this.folder, env })).stdout.trim();
  }

  #own(program: string, ...args: string[]) {
    return this.#run(join(process.env.POSTGRES_BIN, program), ...args);
  }

  sql(text: string) {
    return this.#own("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-c", text, this.url);
  }

  /** The database as SQL, without the `\restrict` commands that older versions of psql refuse. */
  async dump() {
    await this.#own("pg_dump", "--no-owner", "--file=dump.sql", this.url);
    return readFileSync(join(this.folder, "dump.sql"), "utf8").replace(/^\\(un)?restrict .*\n/gm, "");
  }

  load(dump: Uint8Array) {
    writeFileSync(join(this.folder, "dump.sql"), dump);
    return this.#own("psql", "-Xq", "-v", "ON_ERROR_STOP=1", "--single-transaction", "--file=dump.sql", this.url);
  }

  crash() {
    return this.#own("pg_ctl", "stop", "--mode=immediate");
  }

  resume() {
    return this.#own("pg_ctl", "start", "--log=log");
  }
}

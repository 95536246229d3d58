// A PostgreSQL server for one task. POSTGRES_BIN names the folder of its programs.
import { execFileSync } from "node:child_process";
import { chownSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "./guide-runner.mjs";

/** PostgreSQL refuses to run as root. */
const USER = process.getuid() === 0 ? { uid: 65_534, gid: 65_534 } : {};

/** @type {(task: (url: string) => Promise<void>) => Promise<void>} */
export async function withPostgres(task) {
  const [cwd, port] = [mkdtempSync(join(tmpdir(), "remuda-postgres-")), await freePort()];
  /** @type {(program: string, ...args: string[]) => unknown} */
  const run = (program, ...args) =>
    execFileSync(join(process.env.POSTGRES_BIN, program), ["--pgdata=data", ...args], { ...USER, cwd });
  try {
    if (USER.uid) chownSync(cwd, USER.uid, USER.gid);
    run("initdb", "--no-sync", "--auth=trust", "--username=test", "--locale=C", "--encoding=UTF8");
    run("pg_ctl", "start", "--log=log", "-o", `-p ${port} -h 127.0.0.1 -k ''`);
    await task(`postgres://test@127.0.0.1:${port}/postgres`).finally(() => run("pg_ctl", "stop", "--mode=immediate"));
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

/// <reference types="node" />
/** The provider's part of `remuda stream restore`: its data, and a private process that serves it for the recovery. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { chmod, cp, lchown, mkdir, readdir, readFile, realpath, rename, rm, stat } from "node:fs/promises";
import { dirname, join, resolve, sep } from "node:path";
import { sha256Hex } from "../admin/base/keys.js";
import { findProgram, installAdvice } from "../node/platform-package.js";
import { CHECKSUMS } from "./backup.js";
import { STATE_FILE } from "./sealed-state.js";

type Variables = Record<string, string | undefined>;

/** A place for the provider's data that has passed its checks. */
export interface Storage {
  /** The provider's flags, as variables. A database's URL may have a password. */
  variables: Variables;
  fill(): Promise<void>;
  /** Runs after the provider has stopped. */
  finish(hasRecovered: boolean): Promise<void>;
}

/** `others` are the paths that the restore still needs after it has moved the folder aside. */
export async function folderStorage(backup: string, given: string, others: string[]): Promise<Storage> {
  const data = await real(given);
  const names = existsSync(data) ? await readdir(data) : [];
  if (names.length > 0 && !names.some((name) => ["provider.redb", "provider.wal", "streams"].includes(name)))
    throw new Error(`${given} has other files than a provider's. Pass the provider's own --data.`);
  for (const path of [backup, ...others])
    if (`${await real(path)}${sep}`.startsWith(data + sep))
      throw new Error(`${path} is within --data, which the restore replaces. Move it out first.`);
  if (await isLocked(join(data, "provider.redb"))) throw new Error(`A provider is running on ${given}. Stop it first.`);
  await mkdir(dirname(data), { recursive: true });
  const user = await stat(existsSync(data) ? data : dirname(data));
  return {
    variables: { REMUDA_PROVIDER_DATA: data },
    async fill() {
      const [draft, aside] = [`${data}.restoring`, `${data}.before-${Date.now()}`];
      await copyBackup(backup, draft);
      await giveTo(user, draft);
      if (existsSync(data)) {
        await rename(data, aside).catch((cause: Error) => {
          throw new Error(
            `${given} cannot be moved aside (${cause.message}). If it is a mount point, use a folder in it.`,
          );
        });
        console.error(`The earlier data is now in ${aside}. Delete it once the tenants work.`);
      }
      await rename(draft, data);
    },
    finish: () => giveTo(user, data),
  };
}

/** An import changes its folder, so it gets a copy. That copy lets an interrupted command continue. */
export async function databaseStorage(backup: string, url: string, keyFile: string | undefined): Promise<Storage> {
  const copy = resolve(
    `.remuda-restore-${(await sha256Hex(url + (await readFile(join(backup, CHECKSUMS))))).slice(0, 16)}`,
  );
  const variables = { REMUDA_PROVIDER_DATABASE: url, REMUDA_PROVIDER_KEY_FILE: keyFile };
  const remove = (): Promise<void> => rm(copy, { recursive: true });
  return {
    variables,
    async fill() {
      const isFirst = !existsSync(copy);
      if (isFirst) await copyBackup(backup, `${copy}.partial`).then(() => rename(`${copy}.partial`, copy));
      const child = start(["--import", copy], variables);
      child.stdout?.resume();
      if ((await once(child, "close"))[0] === 0) return;
      if (isFirst) await remove();
      throw new Error("The backup was not imported. Fix the cause above, and run this command again.");
    },
    finish: async (hasRecovered) => (hasRecovered ? remove() : undefined),
  };
}

/** Runs `task` with the URL of a provider that no client knows. The provider stops even if this process is killed. */
export async function withProvider<T>(
  { variables }: Storage,
  token: string,
  task: (url: string) => Promise<T>,
): Promise<T> {
  const limits = ["--max-streams", "1000000000", "--requests-per-second", "1000000"];
  const child = start(["--listen", "127.0.0.1:0", "--stop-on-stdin-close", ...limits], {
    ...variables,
    REMUDA_OPERATOR_TOKEN: token,
  });
  const closed = once(child, "close");
  try {
    const greeting = await Promise.race([new Promise((resolve) => child.stdout?.on("data", resolve)), closed]);
    const [url] = /http\S+/.exec(String(greeting)) ?? [];
    if (!url) throw new Error("The provider did not start. Fix the cause above, and run this command again.");
    return await task(url);
  } finally {
    child.stdin?.destroy();
    await closed;
  }
}

export function providerProgram(): string {
  const program = process.env.REMUDA_PROVIDER || findProgram("remuda-provider");
  if (!program) throw new Error(`A restore needs the platform package, which holds the provider. ${installAdvice()}`);
  return program;
}

/** The service's own variables would conflict with these flags. */
function start(flags: string[], variables: Variables): ChildProcess {
  const inherited = Object.entries(process.env).filter(([name]) => !/^REMUDA_(?!PROVIDER_SECRET_KEY$)/.test(name));
  const env = { RUST_LOG: "error", ...Object.fromEntries(inherited), ...variables };
  return spawn(providerProgram(), flags, { env, stdio: ["pipe", "pipe", "inherit"] });
}

/** A backup may be read-only. Its copy is writable and private. */
async function copyBackup(backup: string, to: string): Promise<void> {
  await rm(to, { recursive: true, force: true });
  await mkdir(to, { mode: 0o700 });
  await cp(backup, to, { recursive: true, dereference: true, filter: (path) => !path.endsWith(sep + STATE_FILE) });
  for (const entry of await readdir(to, { recursive: true, withFileTypes: true }))
    await chmod(join(entry.parentPath, entry.name), entry.isDirectory() ? 0o700 : 0o600);
}

/** A service could not write the files that root has created. */
export async function giveTo({ uid, gid }: { uid: number; gid: number }, folder: string): Promise<void> {
  if (process.getuid?.() !== 0 || !existsSync(folder)) return;
  for (const name of ["", ...(await readdir(folder, { recursive: true }))]) await lchown(join(folder, name), uid, gid);
}

async function real(path: string): Promise<string> {
  return existsSync(path) ? realpath(path) : resolve(path);
}

/** A provider locks its root. Only Linux lists such locks. */
async function isLocked(file: string): Promise<boolean> {
  if (!existsSync(file) || !existsSync("/proc/locks")) return false;
  return (await readFile("/proc/locks", "utf8")).includes(`:${(await stat(file, { bigint: true })).ino} `);
}

/// <reference types="node" />
/** The provider's part of `remuda stream restore`: the places to which a backup's data can go. */
import { existsSync } from "node:fs";
import { chmod, cp, lchown, mkdir, readdir, readFile, realpath, rename, rm, stat, statfs } from "node:fs/promises";
import { basename, dirname, join, resolve, sep } from "node:path";
import { sha256Hex } from "../admin/base/keys.js";
import type { ChainOptions } from "../admin.js";
import { newFile, PRIVATE_FOLDER, plainName, storedFile } from "../node/file-names.js";
import { createPrivateFolder } from "../node/private-files.js";
import { shownUrl } from "./address.js";
import { CHECKSUMS, folderBytes, isStray, PROBLEMS_FILE, ROOT_FILE, streamIdsIn } from "./backup-files.js";
import { importFolder, providerProgram, withProvider } from "./private-provider.js";
import { type ProviderStreams, readHealth, readStreams } from "./provider-streams.js";
import { STATE_FILE } from "./sealed-state.js";

/** A place for the provider's data that has passed its checks. Nothing in it changes before `place`. */
export interface Target {
  description: string;
  /** Whether the provider at this address is the one to restore. */
  isAt(node: string): Promise<boolean>;
  /** Reads the backup's streams. A provider changes the folder that it opens, so this makes a draft. */
  inspect(): Promise<ProviderStreams>;
  place(): Promise<void>;
  serve<T>(task: (provider: ChainOptions) => Promise<T>): Promise<T>;
  /** Runs after `serve`, or after a failure. */
  finish(isUsable: boolean): Promise<void>;
  /** Removes the draft and the folders made for it, unless `place` has used them. */
  discard(): Promise<void>;
}

interface Source {
  backup: string;
  provider: ChainOptions;
}

/** `others` are the paths that the restore still needs after it has moved the folder aside. */
export async function folderTarget(
  source: Source,
  given: string,
  others: string[],
  acceptsLittleSpace: boolean,
): Promise<Target> {
  const { backup, provider } = source;
  const data = await real(given);
  const names = existsSync(data) ? (await readdir(data)).filter((name) => !isStray(name)) : [];
  if (names.length > 0 && !names.some((name) => [ROOT_FILE, "provider.wal", "streams"].includes(plainName(name))))
    throw new Error(`${given} has other files than a provider's. Pass the provider's own --data.`);
  for (const path of [backup, ...others])
    if (`${await real(path)}${sep}`.startsWith(data + sep))
      throw new Error(`${path} is within --data, which the restore replaces. Move it out first.`);
  if (await isLocked(storedFile(data, ROOT_FILE))) throw new Error(`A provider is running on ${given}. Stop it first.`);
  const user = await stat(nearestExisting(data));
  const draft = `${data}.restoring`;
  let successorBytes = 0;
  for (const id of acceptsLittleSpace ? [] : await streamIdsIn(backup))
    successorBytes += await folderBytes(join(backup, "streams", id));
  return {
    ...drafting(source, draft, successorBytes),
    description: `the backup's, into ${data}${existsSync(data) ? ", whose present content moves aside" : ""}`,
    async place() {
      const aside = `${data}.before-${Date.now()}`;
      await giveTo(user, draft);
      if (existsSync(data)) {
        await rename(data, aside).catch((cause: Error) => {
          throw new Error(
            `${given} cannot be moved aside (${cause.message}). If it is a mount point, use a folder in it.`,
          );
        });
        console.error(`The earlier data is now in ${aside}. Keep it until the tenants work.`);
      }
      await rename(draft, data);
    },
    serve: (task) => withProvider({ REMUDA_PROVIDER_DATA: data }, provider, task),
    finish: () => giveTo(user, data),
  };
}

/** The imported copy stays until every tenant is usable. With it, a repeated command recognises its own import. */
export async function databaseTarget(source: Source, url: string, keyFile: string | undefined): Promise<Target> {
  const digest = await sha256Hex(url + (await readFile(storedFile(source.backup, CHECKSUMS))));
  const copy = resolve(PRIVATE_FOLDER, `restore-${digest.slice(0, 16)}`);
  const draft = `${copy}.partial`;
  const variables = { REMUDA_PROVIDER_DATABASE: url, REMUDA_PROVIDER_KEY_FILE: keyFile };
  return {
    ...drafting(source, draft, 0),
    description: "the backup's, into --database",
    async place() {
      const isFirst = !existsSync(copy);
      if (isFirst) await rename(draft, copy);
      if (await importFolder(copy, variables)) return;
      if (isFirst) await remove(copy);
      throw new Error("The backup was not imported. Fix the cause above, and run this command again.");
    },
    serve: (task) => withProvider(variables, source.provider, task),
    finish: async (isUsable) => (isUsable ? remove(copy) : undefined),
  };
}

/** The operator has started the provider on a copy of the backup, so its data needs no step. */
export function runningTarget(backup: string, provider: ChainOptions): Target {
  const address = shownUrl(String(provider.node));
  const nothing = async (): Promise<void> => undefined;
  return {
    description: `already at ${address}`,
    // The servers may know it under other addresses.
    isAt: async (node) => Boolean((await readHealth(node))?.restored),
    async inspect() {
      const streams = await readStreams(provider);
      const saved = new Set(await streamIdsIn(backup));
      if (streams.usage.some(({ streamId }) => saved.has(streamId))) return streams;
      throw new Error(
        `The provider at ${address} has no stream of this backup. Correct --node or the backup's folder.`,
      );
    },
    place: nothing,
    serve: (task) => task(provider),
    finish: nothing,
    discard: nothing,
  };
}

function drafting(
  { backup, provider }: Source,
  draft: string,
  successorBytes: number,
): Pick<Target, "isAt" | "inspect" | "discard"> {
  providerProgram();
  const existing = nearestExisting(dirname(draft));
  return {
    isAt: async () => false,
    async inspect() {
      await remove(draft);
      const bytes = await folderBytes(backup);
      const { bavail, bsize } = await statfs(existing);
      requireSpace(existing, bavail * bsize, bytes, successorBytes);
      console.error(`Copying the backup (${megabytes(bytes)}) to ${draft}.`);
      await mkdir(dirname(draft), { recursive: true });
      await copyBackup(backup, draft);
      return withProvider({ REMUDA_PROVIDER_DATA: draft }, provider, readStreams);
    },
    async discard() {
      await remove(draft);
      for (let parent = dirname(draft); parent !== existing; parent = dirname(parent))
        if (existsSync(parent) && (await readdir(parent)).length === 0) await remove(parent);
    },
  };
}

/** A successor may turn out smaller than its stream, so the operator can waive that part. */
export function requireSpace(folder: string, freeBytes: number, backupBytes: number, successorBytes: number): void {
  if (freeBytes >= backupBytes + successorBytes) return;
  const other = freeBytes >= backupBytes ? ", or add --force to try with less" : "";
  throw new Error(
    `Nothing was changed. The restore needs about ${megabytes(backupBytes + successorBytes)} of disk space in ${folder}, which has ${megabytes(freeBytes)} free. Make room${other}.`,
  );
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}

function remove(folder: string): Promise<void> {
  return rm(folder, { recursive: true, force: true });
}

function nearestExisting(path: string): string {
  return existsSync(path) || dirname(path) === path ? path : nearestExisting(dirname(path));
}

/** A backup may be read-only. Its copy is writable and private, and has the file names of its new place. */
async function copyBackup(backup: string, to: string): Promise<void> {
  const isData = (name: string): boolean => ![STATE_FILE, PROBLEMS_FILE].includes(plainName(name)) && !isStray(name);
  createPrivateFolder(to);
  await cp(backup, to, { recursive: true, dereference: true, filter: (path) => isData(basename(path)) });
  const entries = await readdir(to, { recursive: true, withFileTypes: true });
  for (const entry of entries) await chmod(join(entry.parentPath, entry.name), entry.isDirectory() ? 0o700 : 0o600);
  await chmod(to, 0o700);
  for (const { parentPath, name } of entries.filter((entry) => entry.isFile() && !isStray(entry.name)))
    await rename(join(parentPath, name), newFile(parentPath, name));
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

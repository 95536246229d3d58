/** The actions of a member who shares files. The floor encrypts, hashes and posts each file in pieces. */
import { getFileBlob, putFile } from "remuda/files";
import { connectPackage } from "./package.js";
import { seal, unseal } from "./plain/cipher.js";
import type { Bytes } from "./plain/store.js";
import type { Environment } from "./settings.js";
import { range } from "./workload.js";

const PIECE_BYTES = 4 << 20;
/** The most that `getRandomValues` fills. */
const RANDOM_BYTES = 65_536;

interface Files<Reference> {
  put(file: File): Promise<Reference>;
  get(reference: Reference): Promise<Blob>;
}

async function openPackageFiles(environment: Environment): Promise<Files<Awaited<ReturnType<typeof putFile>>>> {
  const remuda = await connectPackage(environment);
  return {
    put: (file) => putFile(remuda, file, { lane: "files" }),
    get: (reference) => getFileBlob(remuda, reference),
  };
}

async function openPlainFiles({ plainServer }: Environment): Promise<Files<string[]>> {
  const hashOf = async (bytes: Bytes): Promise<string> =>
    new Uint32Array(await crypto.subtle.digest("SHA-256", bytes)).join("-");
  return {
    async put(file) {
      const hashes: string[] = [];
      for (let at = 0; at < file.size; at += PIECE_BYTES) {
        const sealed = await seal(new Uint8Array(await file.slice(at, at + PIECE_BYTES).arrayBuffer()));
        const hash = await hashOf(sealed);
        await (await fetch(`${plainServer}/${hash}`, { method: "POST", body: new Blob([sealed]) })).text();
        hashes.push(hash);
      }
      return hashes;
    },
    async get(hashes) {
      const pieces: ArrayBuffer[] = [];
      for (const hash of hashes) {
        const sealed = new Uint8Array(await (await fetch(`${plainServer}/${hash}`)).arrayBuffer());
        if ((await hashOf(sealed)) !== hash) throw new Error("A piece has another hash.");
        pieces.push(await unseal(sealed));
      }
      return new Blob(pieces);
    },
  };
}

function randomFile(size: number): File {
  const bytes = new Uint8Array(size);
  for (let at = 0; at < size; at += RANDOM_BYTES) crypto.getRandomValues(bytes.subarray(at, at + RANDOM_BYTES));
  return new File([bytes], "file.bin");
}

export async function start(environment: Environment) {
  const open = environment.client === "plain" ? openPlainFiles : openPackageFiles;
  const files: Files<unknown> = await open(environment);
  let chosen: File[] = [];
  return {
    async choose(count: number, size: number): Promise<void> {
      chosen = range(count).map(() => randomFile(size));
    },
    /** Uploads the chosen files in turn, and returns their references. */
    async upload(): Promise<unknown[]> {
      const references: unknown[] = [];
      for (const file of chosen) references.push(await files.put(file));
      return references;
    },
    async download(references: unknown[], size: number): Promise<void> {
      for (const reference of references)
        if ((await files.get(reference)).size !== size) throw new Error("A file has another size.");
    },
  };
}

/** Lists the files that a person chose, with zips opened. */
import { BlobReader, type FileEntry, Uint8ArrayWriter, ZipReader } from "@zip.js/zip.js/lib/zip-core-custom.js";
import { decodeAs, guessEncoding } from "./encoding.js";
import { join, withoutExtension } from "./paths.js";
import type { Report } from "./report.js";

const MAX_ZIP_ENTRIES = 100_000;

export interface SourceFile {
  path: string;
  /** In bytes, after unpacking. */
  size: number;
  read(): Promise<Uint8Array<ArrayBuffer>>;
}

const { compare } = new Intl.Collator("en", { numeric: true });
const byPath = (left: SourceFile, right: SourceFile): number => compare(left.path, right.path);

/** Single files stay in the order given. The files of a folder or zip are sorted by name. */
export async function listFiles(chosen: readonly File[], report: Report): Promise<SourceFile[]> {
  const lists: SourceFile[][] = [];
  for (const file of chosen) {
    const path = file.webkitRelativePath || file.name;
    if (file.webkitRelativePath || !/\.zip$/i.test(path)) {
      lists.push([{ path, size: file.size, read: async () => new Uint8Array(await file.arrayBuffer()) }]);
      continue;
    }
    try {
      lists.push(await listZip(file, chosen.length > 1 ? withoutExtension(path) : "", report));
    } catch (error) {
      report.fail(path, error, "The zip cannot be opened. Unpack it and import the folder.");
    }
  }
  return chosen[0]?.webkitRelativePath ? lists.flat().sort(byPath) : lists.flat();
}

async function listZip(zip: File, folder: string, report: Report): Promise<SourceFile[]> {
  // No entry is written to disk, so a name such as `../a.md` is harmless.
  const options = { useWebWorkers: false, checkSignature: true, filenameValidation: "tolerant" } as const;
  const reader = new ZipReader(new BlobReader(zip), options);
  const entries: FileEntry[] = [];
  for await (const entry of reader.getEntriesGenerator()) {
    if (entry.directory || entry.filename.endsWith("\\")) continue;
    if (entries.push(entry) > MAX_ZIP_ENTRIES) throw new Error(`It has more than ${MAX_ZIP_ENTRIES} files`);
  }
  if (entries.some(({ encrypted }) => encrypted)) throw new Error("It has a password");
  // Windows writes names in the code page of its language, and does not say which.
  const legacy = new Set(entries.filter((entry) => !entry.filenameUTF8 && !decodeAs("utf-8", entry.rawFilename)));
  const guess = guessEncoding(Uint8Array.from([...legacy].flatMap(({ rawFilename }) => [...rawFilename, 0x0a])));
  const encoding = guess.isSure && guess.encoding !== "windows-1252" ? guess.encoding : null;
  if (legacy.size > 0) {
    const advice = "If names look wrong, unpack the zip and import the folder.";
    report.note(zip.name, `Its file names were read as ${encoding ?? "code page 437"}. ${advice}`);
  }
  const nameOf = (entry: FileEntry): string =>
    (!entry.filenameUTF8 && decodeAs((legacy.has(entry) && encoding) || "utf-8", entry.rawFilename)) || entry.filename;
  return entries
    .map((entry) => ({
      path: join(folder, nameOf(entry)),
      size: entry.uncompressedSize,
      read: async () => (await entry.getData(new Uint8ArrayWriter())) as Uint8Array<ArrayBuffer>,
    }))
    .sort(byPath);
}

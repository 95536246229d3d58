/** Lists the files that a person chose, with zips opened. */
import {
  BlobReader,
  BlobWriter,
  type FileEntry,
  Uint8ArrayWriter,
  ZipReader,
} from "@zip.js/zip.js/lib/zip-core-custom.js";
import { percentDecoded } from "../content/addresses.js";
import { decodeAs } from "./encoding.js";
import { notionId, unwrapped } from "./notion.js";
import { folderOf, HIDDEN, join, MARKDOWN, withoutExtension } from "./paths.js";
import type { Report } from "./report.js";
import { decodeName, guessCodePage } from "./zip-names.js";

const MAX_ZIP_ENTRIES = 100_000;
/** The zips inside one download are unpacked before any of their files is read. */
const MAX_INNER_BYTES = 4 * 2 ** 30;
const SAMPLE_FILES = 100;
const SAMPLE_BYTES = 64 << 10;
const ZIP = /\.zip$/i;
/** One of the zips into which Notion splits an export. */
const PART = /-Part-\d+\.zip$/i;
const UNPACK = "The zip cannot be opened. Unpack it and import the folder.";

export interface SourceFile {
  path: string;
  /** In bytes, after unpacking. */
  size: number;
  read(): Promise<Uint8Array<ArrayBuffer>>;
}

interface Listed extends SourceFile {
  blob(): Promise<Blob>;
}

const { compare } = new Intl.Collator("en", { numeric: true });
const byPath = (left: SourceFile, right: SourceFile): number => compare(left.path, right.path);

/** Single files stay in the order given. The files of a folder or zip are sorted by name. */
export async function listFiles(chosen: readonly File[], report: Report): Promise<SourceFile[]> {
  const given = chosen.map(
    (file): Listed => ({
      // A person who chooses a hidden folder means its files.
      path: file.webkitRelativePath?.replace(/^\.+(?=[^./])/, "") || file.name,
      size: file.size,
      read: async () => new Uint8Array(await file.arrayBuffer()),
      blob: async () => file,
    }),
  );
  const lists: Listed[][] = [];
  if (chosen[0]?.webkitRelativePath) lists.push(await openWrapped(given, report));
  else {
    for (const file of given) {
      const folder = chosen.length > 1 && !PART.test(file.path) ? withoutExtension(file.path) : "";
      lists.push(ZIP.test(file.path) ? await openWrapped(await openZip(file, folder, report), report) : [file]);
    }
  }
  const files = lists.flat();
  const isNotion =
    files.some(({ path }) => notionId(path)) && !files.some(({ path }) => /(^|\/)wiki\.json$/.test(path));
  return isNotion ? files.map((file) => ({ ...file, path: unwrapped(file.path) })) : files;
}

/** Opens the zips of a download that holds no page itself. Beside pages, a zip is an attachment. */
async function openWrapped(files: Listed[], report: Report): Promise<Listed[]> {
  const visible = files.filter(({ path }) => !HIDDEN.test(path));
  const zips = new Set(
    visible.some(({ path }) => MARKDOWN.test(path)) ? [] : visible.filter(({ path }) => ZIP.test(path)),
  );
  const lists = [files.filter((file) => !zips.has(file))];
  let [bytes, count] = [0, 0];
  for (const zip of [...zips].sort(byPath)) {
    bytes += zip.size;
    if (bytes > MAX_INNER_BYTES || count > MAX_ZIP_ENTRIES) {
      report.fail(
        zip.path,
        `The download holds more than 4 GB or ${MAX_ZIP_ENTRIES} files`,
        "Import its zips one by one.",
      );
      continue;
    }
    const inner = await openZip(
      zip,
      zips.size > 1 && !PART.test(zip.path) ? withoutExtension(zip.path) : folderOf(zip.path),
      report,
    );
    count += inner.length;
    lists.push(inner);
  }
  return lists.flat().sort(byPath);
}

async function openZip(zip: Listed, folder: string, report: Report): Promise<Listed[]> {
  try {
    const entries = await readEntries(await zip.blob());
    const nameOf = await nameReader(entries, (note) => report.note(zip.path, note));
    return entries.map((entry) => ({
      path: join(folder, nameOf(entry)),
      size: entry.uncompressedSize,
      read: async () => (await entry.getData(new Uint8ArrayWriter())) as Uint8Array<ArrayBuffer>,
      blob: () => entry.getData(new BlobWriter()),
    }));
  } catch (error) {
    report.fail(zip.path, error, UNPACK);
    return [];
  }
}

async function readEntries(zip: Blob): Promise<FileEntry[]> {
  // No entry is written to disk, so a name such as `../a.md` is harmless.
  const options = { useWebWorkers: false, checkSignature: true, filenameValidation: "tolerant" } as const;
  const entries: FileEntry[] = [];
  for await (const entry of new ZipReader(new BlobReader(zip), options).getEntriesGenerator()) {
    if (entry.directory || entry.filename.endsWith("\\")) continue;
    if (entries.push(entry) > MAX_ZIP_ENTRIES) throw new Error(`It has more than ${MAX_ZIP_ENTRIES} files`);
  }
  if (entries.some(({ encrypted }) => encrypted)) throw new Error("It has a password");
  return entries;
}

/** macOS writes UTF-8 without marking it. A zip with any other unmarked name has all of them in one code page. */
async function nameReader(entries: FileEntry[], note: (text: string) => void): Promise<(entry: FileEntry) => string> {
  const isMarked = (entry: FileEntry): boolean => entry.filenameUTF8 || entry.extraFieldUnicodePath?.valid === true;
  const names = entries
    .filter((entry) => !isMarked(entry) && entry.rawFilename.some((byte) => byte > 0x7f))
    .map(({ rawFilename }) => rawFilename);
  let codePage = "utf-8";
  if (names.some((name) => decodeAs(codePage, name) === null)) {
    const pages = entries.filter(
      ({ filename, uncompressedSize }) => MARKDOWN.test(filename) && uncompressedSize <= SAMPLE_BYTES,
    );
    // A damaged page is reported when it is imported.
    const read = await Promise.allSettled(
      pages.slice(0, SAMPLE_FILES).map((page) => page.getData(new Uint8ArrayWriter())),
    );
    const text = read.map((it) => (it.status === "fulfilled" ? new TextDecoder().decode(it.value) : "")).join("\n");
    codePage = guessCodePage(
      names,
      text.replace(/(%[\da-f]{2})+/gi, percentDecoded),
      globalThis.navigator?.language ?? "",
    );
    note(`Its file names were read as ${codePage}. If names look wrong, unpack the zip and import the folder.`);
  }
  return (entry) => (!isMarked(entry) && decodeName(codePage, entry.rawFilename)) || entry.filename;
}

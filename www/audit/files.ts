/** Takes files and folders that are dropped or chosen. */
import { hasKeyLine, isExport } from "remuda/inspect";
import { isRecording } from "remuda/verify";
import { byTestId } from "../shared/dom.js";
import { MAX_FIELD_BYTES, textOf } from "./forms.js";
import { reportFailure } from "./notice.js";

export interface NamedFile {
  name: string;
  blob: Blob;
}

async function walk(entry: FileSystemEntry): Promise<NamedFile[]> {
  if (entry.isFile) {
    const blob = await new Promise<File>((resolve, reject) => (entry as FileSystemFileEntry).file(resolve, reject));
    return [{ name: entry.fullPath.slice(1), blob }];
  }
  const reader = (entry as FileSystemDirectoryEntry).createReader();
  const files: NamedFile[] = [];
  for (;;) {
    const entries = await new Promise<FileSystemEntry[]>((resolve, reject) => reader.readEntries(resolve, reject));
    if (entries.length === 0) return files;
    for (const child of entries) files.push(...(await walk(child)));
  }
}

const named = (blob: File): NamedFile => ({ name: blob.webkitRelativePath || blob.name, blob });

export interface Chosen {
  files: NamedFile[];
  /** The names of a folder's files that are neither recordings nor exports. */
  skipped: string[];
  /** The files that hold a line of keys. */
  keys: { name: string; text: string }[];
}

/** A file that is named like an export counts as one, so that its damage is reported. */
const EXPORT_NAME = /(^|\/)[^./][^/]*\.export(\.gz)?$/i;

async function isAuditable({ name, blob }: NamedFile): Promise<boolean> {
  return EXPORT_NAME.test(name) || (await isExport(blob)) || isRecording(blob, name);
}

async function sorted(given: NamedFile[]): Promise<Chosen> {
  const chosen: Chosen = { files: [], skipped: [], keys: [] };
  for (const file of given.sort((a, b) => a.name.localeCompare(b.name))) {
    const { name, blob } = file;
    if (await isAuditable(file)) {
      chosen.files.push(file);
      continue;
    }
    const text = blob.size <= MAX_FIELD_BYTES ? await textOf(blob) : "";
    if (hasKeyLine(text)) chosen.keys.push({ name, text });
    else if (name.includes("/")) chosen.skipped.push(name);
    else chosen.files.push(file);
  }
  return chosen;
}

export function onFiles(open: (chosen: Chosen) => void): void {
  const take = async (given: (NamedFile[] | Promise<NamedFile[]>)[]): Promise<void> => {
    const chosen = await sorted((await Promise.all(given)).flat());
    if (chosen.files.length + chosen.keys.length === 0) throw new Error("the folder has no audit files or exports.");
    open(chosen);
  };
  const failed = reportFailure("Nothing was opened");
  const veil = byTestId("veil");
  const hasFile = (event: DragEvent): boolean => event.dataTransfer?.types.includes("Files") ?? false;
  addEventListener("dragover", (event) => {
    if (!hasFile(event)) return;
    event.preventDefault();
    veil.hidden = false;
  });
  addEventListener("dragleave", (event) => {
    if (event.relatedTarget === null) veil.hidden = true;
  });
  addEventListener("drop", (event) => {
    if (!hasFile(event)) return;
    event.preventDefault();
    veil.hidden = true;
    const dropped = [...(event.dataTransfer?.items ?? [])].map((item) => {
      const [entry, file] = [item.webkitGetAsEntry(), item.getAsFile()];
      return entry?.isDirectory ? walk(entry) : file ? [named(file)] : [];
    });
    take(dropped).catch(failed);
  });
  for (const id of ["file", "folder"]) {
    const input = byTestId<HTMLInputElement>(id);
    input.addEventListener("change", () => {
      const files = [...(input.files ?? [])].map(named);
      // The same file can be chosen again.
      input.value = "";
      if (files.length > 0) take([files]).catch(failed);
    });
  }
}

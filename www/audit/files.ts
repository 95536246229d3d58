/** Takes files and folders that are dropped or chosen. */
import { isRecording } from "remuda/verify";
import { byTestId } from "../shared/dom.js";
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

/** `skipped` names a folder's files that are not recordings. */
export function onFiles(open: (files: NamedFile[], skipped: string[]) => void): void {
  const take = async (given: (NamedFile[] | Promise<NamedFile[]>)[]): Promise<void> => {
    const [files, skipped]: [NamedFile[], string[]] = [[], []];
    for (const file of (await Promise.all(given)).flat().sort((a, b) => a.name.localeCompare(b.name))) {
      if (!file.name.includes("/") || (await isRecording(file.blob, file.name))) files.push(file);
      else skipped.push(file.name);
    }
    if (files.length === 0) throw new Error("the folder has no audit files.");
    open(files, skipped);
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

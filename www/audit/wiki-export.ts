/** Exports a page of the wiki, or all of it, and opens that export. */
import { exportEntries } from "remuda/inspect";
import type { AuditRequest } from "../shared/audit-request.js";
import { byTestId, say } from "../shared/dom.js";
import type { Opened } from "./audit-view.js";
import { notice, reason } from "./notice.js";
import { size } from "./words.js";

export async function exportWiki(
  { url, token, exported: lanes, labels }: AuditRequest,
  open: (opened: Opened) => Promise<void>,
): Promise<void> {
  const [panel, end] = [byTestId("watch"), new AbortController()];
  const { signal } = end;
  say(byTestId("watch-title"), "Exporting the wiki’s history");
  byTestId("watch-stop").addEventListener("click", () => end.abort(), { once: true });
  panel.hidden = false;
  const parts: Blob[] = [];
  let bytes = 0;
  const write = (chunk: Uint8Array<ArrayBuffer>): void => {
    parts.push(new Blob([chunk]));
    bytes += chunk.length;
    say(byTestId("watch-count"), `${size(bytes)} checked so far.`);
  };
  try {
    const [{ connect }, yjs] = await Promise.all([import("remuda"), import("yjs")]);
    const remuda = await connect(url, { storage: "memory", token, signal });
    // The references of a page's files are in another document.
    // Nobody has typed these ids, and a new page has no record yet.
    const options = { lanes, labels, files: lanes === "all", allowUnused: true, yjs, write, signal };
    const { subject } = await exportEntries(remuda, options).finally(() => remuda.close());
    byTestId<HTMLInputElement>("trust-authority").value = subject?.authority ?? "";
    byTestId<HTMLInputElement>("trust-erasure").value = subject?.erasureKey ?? "";
  } catch (thrown) {
    // A stopped export is a cut file, and its audit says so.
    if (!signal.aborted || bytes === 0)
      return notice(`The wiki was not exported: ${signal.aborted ? "it was stopped" : reason(thrown)}`);
  } finally {
    panel.hidden = true;
  }
  byTestId<HTMLInputElement>("trust-source").value = `The wiki server at ${new URL(url, location.href).host}`;
  byTestId<HTMLFormElement>("trust-form").requestSubmit();
  const name = lanes === "all" ? "wiki.export" : "wiki-page.export";
  await open({ files: [{ name, blob: new Blob(parts) }], isRecorded: true });
}

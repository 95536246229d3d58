/** The auditor's page: takes files and pasted objects, and shows one result at a time. */
import { isExport } from "remuda/inspect";
import { decodeFile, HEADLINES, type SnapshotTrustRoot, verifyReceipt } from "remuda/verify";
import { byTestId } from "../shared/dom.js";
import { AuditView, type Opened } from "./audit-view.js";
import { sampleKeysOf, setSampleKeys } from "./copy-item.js";
import { ExportView } from "./export-view.js";
import { onFiles } from "./files.js";
import { button, field, onSubmit, setUpForms, trustRoot } from "./forms.js";
import { notice, reason } from "./notice.js";
import { drawPasted } from "./pasted.js";
import { offerKeys, onTrustRoot } from "./trust-form.js";
import { drawStory, drawVerdict } from "./verdict.js";
import { counted } from "./words.js";

/** What is shown or being checked. `repeat` checks it again under a changed trust root. */
let current: { cancel(): void; repeat(): Promise<void> } | null = null;

const again = (): HTMLElement =>
  button("again", "Check something else", () => {
    begin(null);
    byTestId("file").focus();
  });

function begin(next: typeof current): void {
  current?.cancel();
  current = next;
  notice(null);
  showStart();
}

function showStart(): void {
  byTestId("open").hidden = false;
  byTestId("progress").hidden = true;
  byTestId("result").hidden = true;
  delete byTestId("result").dataset.state;
  for (const id of ["story", "side", "jump"]) byTestId(id).replaceChildren();
}

export async function open(opened: Opened): Promise<void> {
  if (opened.files.length === 0) return showEmpty(opened);
  const opening = { cancel: () => undefined, repeat: () => open(opened) };
  begin(opening);
  setSampleKeys(opened.sampleKeys);
  // An unreadable file goes to the audit of recordings, which reports the failure.
  const kinds = await Promise.allSettled(opened.files.map(({ blob }) => isExport(blob)));
  if (current !== opening) return;
  const hasExport = kinds.some((kind) => kind.status === "fulfilled" && kind.value);
  const view = hasExport ? new ExportView(opened, open) : new AuditView(opened);
  const task = { cancel: () => view.job.cancel(), repeat: () => open(opened) };
  current = task;
  byTestId("open").hidden = true;
  // Only a pasted snapshot needs the application key. A recording names its own.
  const { applicationKey: _, ...trust }: SnapshotTrustRoot = opened.sampleKeys ?? trustRoot();
  try {
    await view.run(trust, again());
  } catch (thrown) {
    if (current !== task) return;
    showStart();
    const isCancelled = thrown instanceof DOMException && thrown.name === "AbortError";
    notice(
      isCancelled ? `Cancelled: ${view.name} was not audited.` : `Could not audit ${view.name}: ${reason(thrown)}`,
    );
  }
}

function showEmpty({ fault }: Opened): void {
  begin(null);
  const words = fault ?? {
    tone: "wait",
    title: HEADLINES["nothing-verified"],
    lead: "No signed object was recorded. Record for longer, or while someone writes to the stream.",
  };
  drawVerdict({
    ...words,
    name: "Empty recording",
    data: { result: fault ? "violations" : "nothing-verified" },
    actions: [again()],
  });
  drawStory([], []);
}

async function checkPasted(): Promise<void> {
  const text = field("paste-text") ?? "";
  const blob = new Blob([text]);
  if ((await decodeFile(blob)).format !== "unknown") return open({ files: [{ name: "Pasted file", blob }] });
  const end = new AbortController();
  begin({ cancel: () => end.abort(), repeat: checkPasted });
  try {
    const sampleKeys = sampleKeysOf(text);
    const trust = sampleKeys ?? { ...trustRoot(), applicationKey: field("trust-application") };
    drawPasted(await verifyReceipt(text, trust, { signal: end.signal }), again(), sampleKeys !== undefined);
  } catch (thrown) {
    if (!end.signal.aborted) notice(`Could not check the text: ${reason(thrown)}`);
  }
}

setUpForms();
onSubmit("paste", checkPasted);
onTrustRoot(() => void current?.repeat());
onFiles(({ files, skipped, keys }) => {
  if (files.length > 0) void open({ files });
  const remarks = keys.length > 0 ? [offerKeys(keys)] : [];
  if (skipped.length > 0)
    remarks.push(`Skipped ${counted(skipped.length, "file")} of another kind: ${skipped.slice(0, 10).join(", ")}`);
  if (remarks.length > 0) notice(remarks.join(" "));
});
byTestId("cancel").addEventListener("click", () => current?.cancel());

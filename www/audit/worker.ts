/** Judges and decodes beside the page, which stays free. It ends when it is cancelled: nothing here needs tidying. */
import { describe, exportFork, items, latestExport, outline } from "remuda/inspect";
import type { Description, ItemRow, Outline } from "remuda/inspect";
import { auditTogether, decodeFile, type SplitView, summarize } from "remuda/verify";
import { judgeEvidence } from "./evidence.js";
import { ExportStore } from "./export-store.js";
import { reason } from "./notice.js";
import type { Answer, Calls, Judged, Name, Progress, Request, ShownItem } from "./protocol.js";

/** How much of a long item is shown. */
const SHOWN_BYTES = 1 << 14;
/** Between two words about how far it is. */
const PROGRESS_MS = 80;

const exported = new ExportStore();
let files: Blob[] = [];
let judged: Judged[] = [];
let file = new Blob();
let seen: Outline | null = null;

const bytesOf = async (from: number, length: number) => new Uint8Array(await file.slice(from, from + length).arrayBuffer());

async function judge(given: Calls["judge"]["in"], onProgress: (progress: Progress) => void): Promise<Calls["judge"]["out"]> {
  [files, judged, seen] = [given.files, [], null];
  const begun = performance.now();
  const joint = await auditTogether(files, {
    trust: given.trust,
    onProgress: (progress) => onProgress({ ...progress, bytes: Number(progress.bytes), totalBytes: Number(progress.totalBytes) }),
  });
  for (const [index, report] of joint.files.entries()) {
    const other = report.file.format.endsWith("-evidence") ? await judgeEvidence(files[index]!) : null;
    judged.push({ family: "audit", about: [], ...other, report: Object.assign(report, other?.report) });
  }
  return { joint: { ...joint, ...(await summarize(joint)) }, judged, elapsedMs: performance.now() - begun };
}

async function rowOf(item: number) {
  if (!seen) throw new Error("there is no outline yet");
  return (await items(file, seen, item, 1))[0];
}

/** Whether `verifyReceipt` takes the item. A page of records has many signed objects. */
const isSigned = (row: ItemRow, described: Description | null) => row.kind !== "page" && Boolean(described?.objects.length);

async function shown(item: number): Promise<ShownItem | null> {
  const row = await rowOf(item);
  if (!row) return null;
  const bytes = await bytesOf(row.offset, row.length);
  const described = await describe(bytes);
  return { row, bytes: bytes.slice(0, SHOWN_BYTES), described, signed: isSigned(row, described) ? bytes : null };
}

async function evidence(fork: SplitView): Promise<Blob> {
  // A file of another family is its own evidence.
  if (judged[fork.files[0]]?.family !== "audit") return files[fork.files[0]]!;
  return new Blob([(await exportFork(files, fork)) as Uint8Array<ArrayBuffer>]);
}

async function answer(request: Request, onProgress: (progress: Progress) => void): Promise<Calls[Name]["out"]> {
  switch (request.name) {
    case "judge":
      return judge(request.given, onProgress);
    case "outline":
      file = (await decodeFile(files[request.given.index]!)).blob;
      seen = await outline(file, {
        onProgress: ({ bytes, items: done }) => onProgress({ bytes: Number(bytes), totalBytes: file.size, items: done, declaredItems: null }),
      });
      return seen;
    case "items":
      return seen ? items(file, seen, request.given.first, request.given.count) : [];
    case "item":
      return shown(request.given.item);
    case "evidence":
      return evidence(request.given.fork);
    case "latest":
      return request.given.files.indexOf((await latestExport(request.given.files))!);
    case "export":
      return exported.audit(request.given, onProgress);
    case "entries":
      return exported.search(request.given);
    case "csv":
      return exported.csv();
  }
}

const say = (message: Answer) => postMessage(message);

addEventListener("message", ({ data: request }: MessageEvent<Request>) => {
  const { id } = request;
  let next = 0;
  const onProgress = (progress: Progress) => {
    const now = performance.now();
    if (now < next) return;
    next = now + PROGRESS_MS;
    say({ id, kind: "progress", progress });
  };
  answer(request, onProgress).then(
    (value) => say({ id, kind: "answer", answer: value }),
    (thrown: unknown) => {
      const { code = "client/unexpected" } = thrown as { code?: string };
      say({ id, kind: "failure", code, message: reason(thrown) });
    },
  );
});

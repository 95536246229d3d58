/** Writes an export. Every byte passes an audit before the caller gets it. */
import type { Remuda } from "../../cbqs/page/remuda.js";
import { historyWithheld } from "../../cbqs/page/store/replay.js";
import { RemudaError } from "../../common/error.js";
import { explain } from "../explain.js";
import type { InspectModule } from "../inspect-glue.js";
import { writeArchives, writePreludes } from "./archives.js";
import { ExportAudit } from "./audit.js";
import { resume } from "./earlier.js";
import { copyOf, MAX_LANES } from "./format.js";
import { Output } from "./output.js";
import { headerOf } from "./selection.js";
import type { ExportOptions, ExportReport } from "./types.js";
import { refuseUnused } from "./unused.js";

export async function exportEntries(
  wasm: InspectModule,
  remuda: Remuda,
  options: ExportOptions,
): Promise<ExportReport> {
  const { header, chosen } = await headerOf(remuda, options);
  const { providerKey, authority, erasureKey, streamId } = header;
  const source = remuda.session.facts ? "The stream's owner" : "The exporting client's chain node";
  const trust = { providerKey, authority, erasureKey, streamId, source };
  const audit = new ExportAudit(wasm, { trust, yjs: options.yjs });
  const writer = new wasm.ExportWriter(JSON.stringify(header));
  try {
    const output = new Output(remuda, options, audit, writer);
    await output.claims();
    if (header.lanes !== "all") header.lanes = [...new Set<string>([...header.lanes, ...JSON.parse(writer.lanes())])];
    const { after, signal } = options;
    if (after !== undefined) header.fromMs = await resume(wasm, writer, header, after, signal);
    await output.header(header);
    await output.records();
    const { coverage } = audit.verdict();
    if (typeof coverage?.toMs !== "number") throw historyWithheld();
    if (coverage.retained) await writeArchives(remuda, output, header, coverage.retained, signal);
    else await writePreludes(remuda, output, signal);
    // A copy lacks the records that were deleted from its original.
    const neverUsed = copyOf(header) ? [] : coverage.unusedLanes;
    if (!options.allowUnused) await refuseUnused(remuda, chosen, { exported: audit.usedLanes, neverUsed }, signal);
    await output.files();
    await output.seal();
    return audit.report();
  } catch (thrown) {
    throw typeof thrown === "string" ? faultError(thrown, options) : thrown;
  } finally {
    writer.free();
    audit.free();
  }
}

function faultError(code: string, { after }: ExportOptions): RemudaError {
  if (code === "client/history-withheld") return historyWithheld();
  if (code === "expired") {
    const meaning = "Records expired while they were exported. Try again, or choose a later `from`.";
    return new RemudaError({ code: "provider/cursor-too-old", remedy: "retry", meaning });
  }
  if (code === "too-many-lanes") {
    const meaning = `An export lists at most ${MAX_LANES} lanes, and one with edits or reactions counts twice. Make several exports, or pass \`lanes: "all"\`.`;
    return new RemudaError({ code: "client/invalid-argument", remedy: "fix-request", meaning });
  }
  if (code === "hidden") {
    const meaning = "The export needs old edits of a document. Use a grant with `readOldEdits`, as an admin has.";
    return new RemudaError({ code: "admission/verb-denied", remedy: "fix-request", meaning });
  }
  if (code === "admission/erasure-authority") {
    const meaning = "The owner has erased an entry. Pass the result of the owner's `authority()` to `connect`.";
    return new RemudaError({ code, remedy: "fix-request", meaning });
  }
  const hint = after ? " The log may not continue the earlier file. Export without `after`, and audit both files." : "";
  const meaning = `The provider's answer failed a check, so the export has stopped. ${explain(code)}${hint}`;
  return new RemudaError({ code: code.includes("/") ? code : "protocol/unexpected-frame", remedy: "halt", meaning });
}

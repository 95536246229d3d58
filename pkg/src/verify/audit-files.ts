/** Streams files through one verifier, which compares their signed objects. */
import { isTrap } from "../common/common-error.js";
import { hexToBytes } from "../common/hex.js";
import { assess, comparisonNotes, summarize } from "./assessment.js";
import type { AuditAssessment, JointReport } from "./assessment-types.js";
import { type AuditSource, breather, sizeOf } from "./audit-core.js";
import type { FileDetails, Verifier } from "./audit-glue.js";
import type { AuditOptions, AuditReport } from "./audit-types.js";
import { invalid } from "./bytes.js";
import { DecodedFile } from "./file-decoding.js";
import { Trust } from "./trust.js";
import { precompute } from "./worker-pool.js";

export interface Audited {
  joint: JointReport;
  /** The report of the last file. */
  report: AuditReport & AuditAssessment;
  /** The last two receipts that the last file verified, in hex. */
  recent: string[];
}

export async function auditFiles(
  verifier: Verifier,
  sources: readonly AuditSource[],
  options: AuditOptions,
): Promise<Audited> {
  if (!Array.isArray(sources)) throw invalid("the files must be an array");
  const { signal, onProgress } = options;
  const trust = new Trust(verifier, options.trust, signal);
  const [providerKey, authority] = [hexToBytes(trust.providerKey ?? ""), hexToBytes(trust.authority ?? "")];
  const audit = new verifier.Audit(sources.length > 1, trust.canConfirm, providerKey, authority);
  const found: Pick<JointReport, "files" | "forks"> = { files: [], forks: [] };
  const breathe = breather();
  let details: FileDetails | undefined;
  let hasTrapped = false;
  try {
    for (const [index, source] of sources.entries()) {
      const file = new DecodedFile(source, options);
      const { encodings } = file.description;
      let isWhole = true;
      for await (const [chunk, results] of precompute(file.read(), verifier.threads, options)) {
        // Decompressing the rest of an undecodable file would only serve its hash.
        isWhole = audit.push(chunk, results) || !encodings.includes("gzip");
        const { bytes, items, declaredItems = null } = audit;
        onProgress?.({ bytes, totalBytes: encodings.length > 0 ? null : sizeOf(source), items, declaredItems });
        await breathe();
        signal?.throwIfAborted();
        if (!isWhole) break;
      }
      details = JSON.parse(audit.endFile(trust.nodes.length > 0, index === sources.length - 1)) as FileDetails;
      const sha256 = isWhole && !file.description.problem ? details.sha256 : null;
      found.files.push(await assess(audit, details, index, { ...file.description, sha256 }, trust));
      for (const { code, file, items } of details.forks) {
        if (file !== index) found.forks.push({ code, files: [file, index], items });
      }
    }
  } catch (thrown) {
    hasTrapped = isTrap(thrown);
    throw thrown;
  } finally {
    if (!hasTrapped) audit.free();
  }
  const report = found.files.at(-1);
  if (!report || !details) throw invalid("give at least one file");
  const notes = found.forks.length > 0 ? [] : comparisonNotes(found.files, details.forgot);
  const all = { ...found, missing: details.missingInAll };
  return { joint: { ...summarize(verifier, all), ...all, notes }, report, recent: details.recent };
}

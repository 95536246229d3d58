/** Files of evidence of feeds and broadcasts: by their magic, each is judged by its own entry of the package. */
import { type AuditReport, type AuditResult, decodeFile } from "remuda/verify";
import type { Judged } from "./protocol.js";

type Report = AuditReport & { result: AuditResult };

/** Two messages and a whole schedule, or two chunks. */
const MAX_FILE_BYTES = 4 << 20;

/** The judgement of a file of evidence; null for a file of another kind. */
export async function judgeEvidence(given: Blob): Promise<(Omit<Judged, "report"> & { report: Report }) | null> {
  const { blob: file, format, problem } = await decodeFile(given, { maxDecompressedBytes: MAX_FILE_BYTES });
  if (problem || file.size > MAX_FILE_BYTES) return null;
  if (format === "feed-evidence") {
    const { checkEvidence } = await import("remuda/watchtower");
    const { contradicts, code, stream } = await checkEvidence(new Uint8Array(await file.arrayBuffer()));
    const name = typeof stream === "string" ? stream : stream && hexadecimal(stream);
    return {
      family: "feed",
      about: name === null ? [] : [["Stream", name]],
      report: report(name !== null, contradicts, code, {
        rule: "CIP-7: sequences",
        contradiction: "watchtower/equivocation",
        notChecked: "whether the key schedule in the file is the publisher's: compare it with one that you trust",
      }),
    };
  }
  if (format === "broadcast-evidence") {
    const { checkEvidence } = await import("remuda/bps");
    const { contradicts, code, topic, owner } = await checkEvidence(new Uint8Array(await file.arrayBuffer()));
    return {
      family: "broadcast",
      about: owner === null ? [] : [["Owner", owner], ["Topic", topic ?? ""]],
      report: report(owner !== null, contradicts, code, {
        rule: "SWIP-74: client rules",
        contradiction: "bps contradiction",
        notChecked: "who the owner is: an address says only that one key signed both",
      }),
    };
  }
  return null;
}

interface Rules {
  rule: string;
  contradiction: string;
  notChecked: string;
}

function report(isRead: boolean, contradicts: boolean, code: string | null, { rule, contradiction, notChecked }: Rules): Report {
  const isSigned = contradicts || code === null;
  return {
    verdict: !isRead ? "undecodable" : contradicts || code !== null ? "violations" : "consistent",
    result: !isRead ? "nothing-verified" : contradicts || code !== null ? "violations" : "unconfirmed",
    items: 2,
    records: 0,
    signatures: isSigned ? 2 : 0,
    findings: isSigned ? [] : [{ item: null, code, rule: rule.replace(/:.*/, ""), detail: "" }],
    evidence: contradicts ? [{ code: contradiction, items: [0, 1] }] : [],
    assurance: [],
    not_checked: [notChecked],
  };
}

function hexadecimal(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** "Audit this wiki": records all the history that the provider retains, and finds out how much of the wiki that is. */
import type { Remuda, Subscription } from "remuda";
import type { AuditRequest } from "../shared/audit-request.js";
import { byTestId, say } from "../shared/dom.js";
import type { Opened } from "./audit-view.js";
import { notice, reason } from "./notice.js";
import { type Coverage, wikiResult, wikiVerdict } from "./wiki-verdict.js";
import { counted, plain, type VerdictWords } from "./words.js";

const MAX_RECORDING_BYTES = 256 << 20;
const LIES = /^(verify|protocol|evidence)\/(?!key-unresolved|challenge-expired)/;

/** Adds the subscription's stored items up to `end` to `coverage`. */
async function count(
  subscription: Subscription,
  end: bigint,
  request: AuditRequest,
  coverage: Coverage,
): Promise<void> {
  if (end === 0n) return;
  const [pages, empty, edited] = [new Set(request.pages), new Set(request.emptyPages), new Set<string>()];
  for await (const item of subscription) {
    if (item.kind === "gap" && item.assurance === "none")
      coverage.shortfall ??= "The provider skipped records without signing that they had expired.";
    if (item.kind === "gap") coverage.hasExpired = true;
    if ("record" in item && item.record === "application" && pages.has(item.lane)) {
      coverage.edits++;
      coverage.editedPages = edited.add(item.lane).size;
      if (empty.delete(item.lane)) coverage.emptyPages--;
      coverage.sinceMs ??= Number(item.createdAtMs);
    }
    if (item.item >= end) return;
  }
}

async function record(remuda: Remuda, request: AuditRequest, signal: AbortSignal): Promise<Opened> {
  const { checkpointExchange } = await import("remuda/monitor");
  const exchange = checkpointExchange(remuda);
  const [pages, emptyPages] = [request.pages.length, request.emptyPages.length];
  const coverage: Coverage = { pages, emptyPages, editedPages: 0, edits: 0, hasExpired: false };
  const failed = new AbortController();
  let fault: VerdictWords | undefined;
  remuda.addEventListener("failure", ({ detail: { failure } }) => {
    if (!LIES.test(failure.code)) return;
    const lead = `${plain(failure.code, failure.meaning)} (${failure.code}) This browser saw it, but the recording cannot prove it to others.`;
    fault ??= { tone: "bad", title: "The provider failed a live check", lead };
    failed.abort();
  });
  remuda.addEventListener("status", ({ detail }) => {
    const records = Number(detail.subscriptions[0]?.verifiedRecords ?? 0);
    say(byTestId("watch-count"), `${counted(records, "record")} checked so far.`);
  });
  const subscription = remuda.subscribe({ lanes: "all", verification: "full-stream", from: "start" });
  const stop = await subscription.record({ maxBytes: MAX_RECORDING_BYTES, signal });
  try {
    if (!(await subscription.caughtUp({ signal: AbortSignal.any([signal, failed.signal]) })))
      coverage.shortfall = "The provider does not say where its history ends.";
    await count(subscription, (await subscription.boundary())?.lastItem ?? 0n, request, coverage);
  } catch (thrown) {
    coverage.shortfall = signal.aborted ? "It was stopped before the end." : `It ended early: ${reason(thrown)}`;
  }
  const { file, isComplete } = await stop();
  if (!isComplete) coverage.shortfall ??= "The recording is cut off. One audit holds 256 MB.";
  const files = [{ name: "wiki-history.audit", blob: new Blob([file.slice()]) }];
  // The provider could show the auditor another history than it shows the wiki.
  const comparison = request.checkpoint && !coverage.shortfall ? await exchange.compare(request.checkpoint) : null;
  if (comparison?.outcome === "behind")
    coverage.shortfall = "The provider served less than your wiki has already verified.";
  if (comparison?.evidence) files.push({ name: "wiki-conflict.audit", blob: new Blob([comparison.evidence.slice()]) });
  if (comparison?.outcome === "conflict")
    fault ??= { tone: "bad", title: "The provider showed the wiki another history", lead: comparison.message };
  coverage.matchesWiki = comparison?.outcome === "agree";
  const scope: Opened["scope"] = (words, { providerKey }) =>
    wikiVerdict(words, coverage, providerKey === request.providerKey);
  return { files, isRecorded: true, fault, scope, bestResult: wikiResult(coverage) };
}

export async function auditWikiHistory(request: AuditRequest, open: (opened: Opened) => Promise<void>): Promise<void> {
  const [panel, end] = [byTestId("watch"), new AbortController()];
  say(byTestId("watch-title"), "Reading the wiki’s history");
  byTestId("watch-stop").addEventListener("click", () => end.abort(), { once: true });
  panel.hidden = false;
  try {
    const { connect } = await import("remuda");
    const remuda = await connect(request.url, { storage: "memory", token: request.token, signal: end.signal });
    const opened = await record(remuda, request, end.signal).finally(() => remuda.close());
    panel.hidden = true;
    await open(opened);
  } catch (thrown) {
    panel.hidden = true;
    notice(`The wiki was not audited: ${end.signal.aborted ? "it was stopped" : reason(thrown)}`);
  }
}

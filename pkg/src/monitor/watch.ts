/** Verifies a stream continuously, and hands over what it received as audit files. */

import type { AnySpec } from "../cbqs/options.js";
import type { Port } from "../cbqs/page/port.js";
import type { FailureEvent, Recording } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { auditFiles } from "../verify/audit-files.js";
import type { Verifier } from "../verify/audit-glue.js";
import { invalid } from "../verify/bytes.js";
import { chainIdOf } from "../verify/trust.js";
import { type Connect, idOrName, type OpenStream, openStream, withCompanions } from "./access.js";
import { Position } from "./position.js";
import { chainReads, heldFile, placeOf, type Receipt, toReceipt } from "./receipts.js";
import { Recorder } from "./recorder.js";
import type { WatchEvent, WatchOptions, WatchSummary } from "./watch-types.js";

const TICK_MS = 100;
const HEAD_MS = 10_000;
/** A part also ends after this many bytes of records, or this many batches. */
const SEGMENT_BYTES = 4 << 20;
const SEGMENT_BATCHES = 1024;
const TRANSIENT = ["verify/key-unresolved", "protocol/challenge-expired"];
const ROLLBACKS = ["provider/not-checkpoint-boundary", "verify/transition-checkpoint", "protocol/stale-lineage"];

interface Fault {
  type: "rollback" | "violation";
  code: string;
  message: string;
}

export async function watch(
  connect: Connect,
  verifier: Verifier,
  url: string | URL,
  options: WatchOptions,
): Promise<WatchSummary> {
  for (const name of ["segmentMs", "stallMs", "idleMs", "durationMs"] as const) {
    if (!((options[name] ?? 1) > 0)) throw invalid(`${name} must be a positive number, not ${options[name]}`);
  }
  const stream = await openStream(connect, verifier, url, options);
  const { remuda, providerKey } = stream;
  try {
    const { group } = options;
    const spec: AnySpec = group
      ? {
          lane: idOrName(group.lane),
          group: idOrName(group.group),
          verification: group.deadLetters ? "dead-letters" : "group",
        }
      : stream.spec;
    const port: Port<"key"> = remuda.port;
    const subscription = await port.call("key", [spec]);
    const position = new Position(verifier, { stream: stream.stream, subscription, providerKey }, options.state);
    await position.load();
    // The position is named after the chosen lanes alone, so one that release 0.8.0 has stored still fits.
    const recorded = group ? spec : await withCompanions(stream);
    const recorder = new Recorder(remuda, verifier, recorded, await port.call("key", [recorded]));
    return await new Watch(stream, recorder, position, options).run();
  } finally {
    await remuda.close();
  }
}

class Watch {
  readonly #warnings = new Map<string, string>();
  /** Codes reported since the last progress. */
  readonly #reported = new Set<string>();
  #fault: Fault | undefined;
  #lastFile: Uint8Array | undefined;
  #needsStart = true;
  #isBehindFloor = false;
  /** A first subscription has skipped older records by itself, and that is not reported yet. */
  #hasStartedLate = false;
  #hasHole = false;
  #hasAcceptedGap = false;
  /** The stored receipt that the provider has yet to serve again. */
  #expected: Receipt | undefined;
  #alarm: "stall" | "rollback" | undefined;
  #records = 0;
  #checked = 0;
  #batches = 0n;
  #segment = { since: performance.now(), bytes: 0, batches: 0 };
  /** When the subscription was last live, last not live, and last made progress. */
  readonly #at = { live: performance.now(), down: performance.now(), progress: performance.now() };

  constructor(
    readonly stream: OpenStream,
    readonly recorder: Recorder,
    readonly position: Position,
    readonly options: WatchOptions,
  ) {
    const { remuda } = stream;
    remuda.addEventListener("failure", ({ detail }) => this.#failed(detail));
    remuda.addEventListener("signed", ({ detail }) => this.#served(detail.objects));
    remuda.addEventListener("gap", () => {
      this.#hasStartedLate ||= !this.#hasAcceptedGap;
      this.#hasAcceptedGap = false;
    });
    for (const name of ["batch", "receipts"] as const) {
      remuda.addEventListener(name, ({ detail }) => {
        this.#checked += detail.records;
      });
    }
    remuda.addEventListener("status", ({ detail }) => {
      // A provider that restarts from a backup accepts a standard cursor beyond its head in silence.
      if (detail.connection !== "open" && recorder.spec.verification === "receipts") this.#needsStart = true;
    });
  }

  async run(): Promise<WatchSummary> {
    const { remuda, context, stream, providerKey, trust } = this.stream;
    const { signal, durationMs = Infinity } = this.options;
    const { latest } = this.position;
    await this.#emit({
      type: "started",
      message: `Watching stream ${stream}, signed by ${providerKey}${latest ? `, from ${placeOf(latest)}` : ""}.`,
      subject: { chain_id: chainIdOf(context), context, stream, provider_key: providerKey },
      isResumed: latest !== undefined,
    });
    let end = Infinity;
    try {
      while (!this.#fault && !signal?.aborted && performance.now() < end) {
        await this.#step();
        if (this.#alarm || this.#batches > 0n || this.recorder.status?.state === "live")
          end = Math.min(end, performance.now() + durationMs);
        await remuda.wait(TICK_MS);
      }
      await this.#save(await this.recorder.stop());
      if (this.#fault?.code === "provider/not-checkpoint-boundary") await this.#recordHead();
    } catch (thrown) {
      // A halted client has no recording left to give, but its fault must still be reported.
      const { halted } = remuda.status;
      if (halted) this.#failed({ key: this.recorder.key, failure: halted });
      if (!halted || !this.#fault) throw halted ? RemudaError.fromFailure(halted) : thrown;
    }
    if (this.#fault) await this.#reportFault(this.#fault);
    let result: WatchSummary["result"] = trust.confirmed_by.length > 0 ? "verified" : "unconfirmed";
    if (result === "verified" && this.#hasHole) result = "incomplete";
    if (this.#records === 0) result = "nothing-verified";
    if (this.#fault || this.#alarm === "rollback") result = "violations";
    return { result, records: this.#records, isStalled: this.#alarm === "stall" };
  }

  async #emit(event: WatchEvent): Promise<void> {
    await this.options.onEvent?.(event);
  }

  #failed({ key, failure: { code, meaning } }: Omit<FailureEvent, "type">): void {
    // Outside a subscription, bytes that do not decode may be a proxy's error page.
    const isLie =
      hasCode({ code }, ["verify/*", "protocol/*", "evidence/*", ...(key === null ? [] : ["decode/*"])]) &&
      !TRANSIENT.includes(code);
    if (ROLLBACKS.includes(code))
      this.#fault ??= {
        type: "rollback",
        code,
        message: `The provider dropped history that it had signed as durable: ${meaning}`,
      };
    else if (isLie || code === "client/unexplained-gap")
      this.#fault ??= { type: "violation", code, message: `The provider's answer failed a check: ${meaning}` };
    else if (code === "provider/cursor-too-old") this.#isBehindFloor = true;
    else this.#warnings.set(code, meaning);
  }

  #served(objects: readonly Uint8Array[]): void {
    for (const bytes of objects) {
      const expected = this.#expected;
      if (!expected) return;
      const { digest, order } = toReceipt(this.recorder.verifier, bytes);
      if (order < expected.order) continue;
      this.#expected = undefined;
      if (digest === expected.digest) return;
      const code = expected.kind === "checkpoint" ? "verify/checkpoint-predecessor" : "verify/global-chain";
      this.#fault ??= {
        type: "rollback",
        code,
        message: `The provider's history no longer has ${placeOf(expected)} as it signed it.`,
      };
    }
  }

  async #step(): Promise<void> {
    const { recorder } = this;
    if (this.#needsStart) await this.#start();
    else if (recorder.status?.state === "failed") await this.#recover();
    if (this.#hasStartedLate) {
      this.#hasStartedLate = false;
      if (await recorder.startsAtFloor())
        await this.#emit({ type: "gap", message: "The oldest records expired before they were verified." });
    }
    const batches = recorder.status?.verifiedBatches ?? 0n;
    const hasProgress = batches > this.#batches;
    if (hasProgress) {
      this.#segment.batches += Number(batches - this.#batches);
      this.#segment.bytes += await recorder.prune();
      this.#at.progress = performance.now();
      this.#reported.clear();
    }
    this.#batches = batches;
    await this.#reportHealth(hasProgress);
    const segment = this.#segment;
    // The client accepts a replay that starts late. Only the audit reports it, so that part is audited at once.
    const mayBeLate =
      "lanes" in recorder.spec &&
      recorder.spec.lanes === "all" &&
      recorder.spec.verification === "receipts" &&
      !this.position.latest &&
      recorder.status?.boundary?.anchor === "provider";
    const isDue =
      segment.batches > 0 && (mayBeLate || performance.now() - segment.since >= (this.options.segmentMs ?? 60_000));
    if (!this.#fault && (isDue || segment.bytes >= SEGMENT_BYTES || segment.batches >= SEGMENT_BATCHES)) {
      const recording = await recorder.rotate();
      await this.#save(recording);
      if (!recording?.isComplete) {
        // The next part starts after a hole. It is dropped and read again from the saved position.
        await recorder.stop();
        this.#needsStart = true;
      }
    }
  }

  /** Saves what is recorded, then subscribes at the stored position once there is a session. */
  async #start(): Promise<void> {
    await this.#save(await this.recorder.stop());
    if (this.#fault || this.stream.remuda.status.connection !== "open") return;
    const { previous, latest } = this.position;
    [this.#needsStart, this.#batches, this.#expected] = [false, 0n, previous && latest];
    try {
      await this.recorder.start((previous ?? latest)?.bytes);
    } catch (thrown) {
      if (RemudaError.from(thrown).remedy !== "retry") throw thrown;
      this.#needsStart = true;
    }
  }

  async #recover(): Promise<void> {
    const { floor = null, failure } = this.recorder.status ?? {};
    if (floor === null) {
      await this.#save(await this.recorder.stop());
      if (failure && !this.#fault) throw RemudaError.fromFailure(failure);
    } else if (this.#isBehindFloor) {
      this.#isBehindFloor = false;
      if (this.#expected) {
        // Perhaps only records that are already verified have expired.
        [this.position.previous, this.#needsStart] = [undefined, true];
        return;
      }
      await this.#emit({ type: "gap", message: `Records before ${floor} expired before they were verified.` });
      this.#hasAcceptedGap = this.#hasHole = true;
      await this.recorder.acceptGap();
    }
  }

  /** A refusal is not signed. What the provider serves to a new subscriber is, and may contradict the stored position. */
  async #recordHead(): Promise<void> {
    const { remuda } = this.stream;
    const signed = new Promise((resolve) => remuda.addEventListener("signed", resolve, { once: true }));
    await this.recorder.start(undefined);
    let timer: ReturnType<typeof setTimeout> | undefined;
    await Promise.race([
      signed,
      new Promise((resolve) => {
        timer = setTimeout(resolve, HEAD_MS);
      }),
    ]);
    clearTimeout(timer);
    await this.#save(await this.recorder.stop());
  }

  /** Audits a part, hands it over, and only then moves the position. */
  async #save(recording: Recording | null): Promise<void> {
    this.#segment = { since: performance.now(), bytes: 0, batches: 0 };
    if (!recording) return;
    const { providerKey, authority, trust } = this.stream;
    const file = recording.file as Uint8Array<ArrayBuffer>;
    const { report, recent } = await auditFiles(this.recorder.verifier, [file], { trust: { providerKey, authority } });
    if (report.signatures + report.records + report.findings.length === 0) return;
    // The key came from the provider's node unless the user's trust root confirmed it.
    report.trust = { ...trust, mismatches: report.trust.mismatches };
    if (["verified", "incomplete"].includes(report.result) && trust.confirmed_by.length === 0)
      report.result = "unconfirmed";
    const [found] = [...report.evidence, ...report.findings];
    if (found) this.#fault ??= { type: "violation", code: found.code, message: "The recording failed its audit." };
    const records = report.assurance.reduce((sum, { verified }) => sum + verified, 0);
    this.#records += records;
    this.#lastFile = file;
    await this.#emit({ type: "recording", message: `${records} records verified.`, file, report });
    if (!this.#fault && !this.#expected) await this.position.advance(recent);
  }

  async #reportHealth(hasProgress: boolean): Promise<void> {
    for (const [code, message] of this.#warnings) {
      this.#warnings.delete(code);
      if (!this.#reported.has(code)) await this.#emit({ type: "warning", code, message });
      this.#reported.add(code);
    }
    const { stallMs = 30_000, idleMs = Infinity } = this.options;
    const [now, state] = [performance.now(), this.recorder.status?.state];
    const isLive = hasProgress || (this.stream.remuda.status.connection === "open" && state === "live");
    if (isLive) this.options.onProgress?.(this.#checked);
    this.#at[isLive ? "live" : "down"] = now;
    if (this.#fault || (this.#expected && this.#alarm === "rollback")) return;
    if (this.#expected && now - this.#at.down > stallMs) {
      this.#alarm = "rollback";
      const message = `The provider answers, but no longer serves ${placeOf(this.#expected)}, which it had signed.`;
      return this.#reportFault({ type: "rollback", code: "client/stalled", message });
    }
    const stall = [
      state === "stalled" && "Records arrived, but their checkpoint is overdue.",
      now - this.#at.live > stallMs && `The provider has not served the stream for ${stallMs / 1000} s.`,
      now - this.#at.progress > idleMs && `No record was verified for ${idleMs / 1000} s.`,
    ].find(Boolean);
    if (stall && this.#alarm !== "stall") {
      this.#alarm = "stall";
      await this.#emit({ type: "stall", message: stall });
    } else if (!stall && isLive && !this.#expected && this.#alarm) {
      this.#alarm = undefined;
      await this.#emit({ type: "recovered", message: "The provider serves the stream again." });
    }
  }

  async #reportFault(fault: Fault): Promise<void> {
    const { remuda, providerKey, authority, read } = this.stream;
    const { verifier, latest } = this.position;
    const reads = await chainReads(verifier, remuda.session.nodes, latest ? [latest] : [], providerKey);
    const position = latest ? heldFile([latest], reads.length > 0 ? reads : [read]) : null;
    const files = [position, this.#lastFile].flatMap((file) => (file ? [file] : []));
    const audited = files.length > 0 && (await auditFiles(verifier, files, { trust: { providerKey, authority } }));
    const [signed] = audited
      ? [...audited.joint.forks, ...audited.report.blame.contradictions, ...audited.report.blame.signed]
      : [];
    await this.#emit({ ...fault, code: signed?.code ?? fault.code, isSigned: signed !== undefined, position });
  }
}

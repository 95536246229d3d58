/** Check 6: every call ends, and the history explains every error that a page gets. */
import { ACCUSATION } from "../excuses.js";
import { type Cause, DAY_MS } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";

/** A client's timeouts and back-off can show a fault this long after its end. */
const AFTERMATH_MS = 90_000;
const PROBE_MS = 10_000;

const anyOf = (...codes: string[]): RegExp => new RegExp(`^(${codes.join("|")})$`);

/** A request got no usable answer. A 404 looks like a provider that lacks the route. */
export const UNREACHABLE = anyOf(
  "transport/.*",
  "client/((access|file|presence|wasm)-unreachable|no-(session|progress|range-reads)|range-read|snapshot-(store|refused))",
  "client/(file-unsupported|author-unchecked|stalled|origin-refused)",
  "provider/(grant-expired|invalid-proof-of-possession|rate-limited|backpressure)",
  "client/no-recording",
  "command/outcome-unknown",
  "encryption/no-key",
  "protocol/challenge-expired",
  "verify/key-unresolved",
);
const HANDOVER = anyOf("client/(owner-(lost|replaced|unreachable)|suspended|no-session|no-recording)");
const DENIED = anyOf("provider/verb-denied", "client/(file-denied|presence-denied|snapshot-refused)");
const CLOSED = anyOf("provider/lane-closed", "client/(history-missing|snapshot-refused)");
const REVOKED = /^provider\/(authorization|encryption)-generation-stale$/;
const ENDED = /^client\/stream-|^provider\/stream-not-(active|found)$/;
const ANY = /./;

/**
 * `call` is from the start of the call, `page` from the start of the page, and `ever` from the start of the history.
 * The last is for causes that leave their trace in the device's storage.
 */
type Span = "call" | "page" | "ever";

/** The codes that each cause can give. */
function causesOf({ device, user, shownUser, tenant }: Visit): [Cause, subject: string, Span, codes: RegExp[]][] {
  return [
    ["outage", device, "call", [UNREACHABLE]],
    ["tab-change", device, "call", [HANDOVER]],
    ["outage", "provider", "call", [UNREACHABLE]],
    ["outage", "owner", "call", [UNREACHABLE]],
    ["lie", "owner", "call", [UNREACHABLE]],
    ["stale-owner", "owner", "call", [UNREACHABLE]],
    ["lie", device, "call", [ANY]],
    // A malformed answer halts a document, and each later edit throws that error.
    ["lie", device, "page", [/^decode\//]],
    // A reader that has stored a false checkpoint or transition later takes the true history for a rollback.
    ["lie", device, "ever", [ACCUSATION, anyOf("client/stream-rolled-back", "provider/not-checkpoint-boundary")]],
    ["fork", device, "ever", [ANY]],
    ["breakdown", device, "call", [UNREACHABLE, HANDOVER, /^store\/|^client\/(unexpected|trap|\w+-(store|cache))$/]],
    ["clock", device, "call", [UNREACHABLE, /^client\/clock/]],
    ["clock", "provider", "call", [UNREACHABLE, DENIED, /^client\/clock|^provider\/invalid-grant$/]],
    ["sign-in", device, "ever", [/^client\/(user-changed|changes-disputed|access-denied|snapshot-refused)$/]],
    ["expired-sign-in", device, "call", [UNREACHABLE, HANDOVER, DENIED, /^client\/access-denied$/]],
    ["sign-out", `${user} on ${device}`, "page", [/^client\/signed-out$/]],
    ["sign-out", `${shownUser} on ${device}`, "page", [/^client\/signed-out$/]],
    ["removal", tenant.member(user), "page", [UNREACHABLE, DENIED, /^client\/access-denied$/]],
    ["demotion", tenant.member(user), "page", [DENIED]],
    ["revocation", tenant.name, "call", [UNREACHABLE, REVOKED]],
    ["copy", tenant.name, "call", [UNREACHABLE, REVOKED]],
    ["copy", tenant.name, "ever", [ENDED]],
    ["restore", tenant.name, "page", [ANY]],
    ["backdating", tenant.name, "call", [anyOf("client/(unexplained-gap|history-missing)", "outbox/unverified")]],
    ["litter", tenant.name, "ever", [/^client\/(not-an-update|author-rejected)$/]],
    ["unsigned-message", tenant.name, "ever", [/^client\/author-rejected$/]],
    ["overwrite", tenant.name, "page", [/^client\/history-missing$/]],
  ];
}

/** The start of the interval in which a fault can explain the failure of a call. A call after the calm has no earlier one. */
const reachOf = ({ model }: Stage, startMs: number): number =>
  startMs >= model.calmAtMs ? Math.max(model.calmAtMs, startMs - AFTERMATH_MS) : startMs - AFTERMATH_MS;

/** Whether the page has met any fault but `except` since `sinceMs`. */
export function isDisturbed({ model }: Stage, visit: Visit, sinceMs: number, ...except: Cause[]): boolean {
  if (visit.error || visit.tenant.deletion || model.had("fork", visit.device)) return true;
  const harmless = [...except, "tab-change", "litter"];
  return causesOf(visit).some(([cause, subject]) => !harmless.includes(cause) && model.had(cause, subject, sinceMs));
}

/** Whether a fault or its aftermath may have touched work that began at `startMs`. */
export const wasDisturbed = (stage: Stage, visit: Visit, startMs: number, ...except: Cause[]): boolean =>
  isDisturbed(stage, visit, reachOf(stage, startMs), ...except);

/** `source` is the name of a call, or says which event had the code. */
export function checkError(stage: Stage, visit: Visit, source: string, code: string, startMs: number): void {
  const [{ model }, { tenant }] = [stage, visit];
  if (visit.isDishonest || (visit.isClosing && code === "client/closed")) return;
  if (visit.expectedErrors.some((codes) => codes.test(code))) return;
  const isFallback =
    source === "event" ? code === "transport/closed" : code === "client/no-session" && !visit.hasConnected;
  if (isFallback && visit.device === "b" && stage.features.has("polling")) return;
  // After a change of the network, the client gives up a poll that stays silent.
  if (source === "event" && code === "transport/timeout" && model.had("outage", visit.device, startMs - PROBE_MS))
    return;
  // A client that waits for a chain read reports a refused range only afterwards, perhaps after the calm.
  const mayBeLate =
    source === "event" && code === "client/range-read" && visit.failures.includes("verify/key-unresolved");
  if (mayBeLate && model.had("outage", visit.device, startMs - AFTERMATH_MS)) return;
  // The provider recognises a retry for a day.
  if (code === "provider/idempotency-expired" && stage.world.now - startMs > DAY_MS) return;
  if (code === "outbox/outcome-unknown" && stage.world.now - startMs > Math.min(DAY_MS, tenant.retentionMs)) return;
  // The checkpoint of an append may have expired before its writer could read it.
  if (code === "outbox/unverified" && tenant.mayHaveGap && stage.world.now - startMs > tenant.retentionMs) return;
  // A reader that a false range has halted follows no later checkpoint.
  const hasAccused = visit.failures.some((it) => ACCUSATION.test(it));
  if (code === "outbox/unverified" && hasAccused && model.had("false-range", visit.device)) return;
  if (tenant.deletion && [ENDED, UNREACHABLE, DENIED, REVOKED].some((codes) => codes.test(code))) return;
  if ((tenant.documentDeletion || tenant.documentMove) && CLOSED.test(code)) return;
  if (!visit.hasConnected && code === "client/no-session" && source === "burst") return;
  if (tenant.mayHaveGap && code === "provider/cursor-too-old") return;
  const starts = { call: reachOf(stage, startMs), page: visit.openedAtMs - AFTERMATH_MS, ever: 0 };
  for (const [cause, subject, span, codes] of causesOf(visit))
    if (codes.some((it) => it.test(code)) && model.had(cause, subject, starts[span])) return;
  const check = ACCUSATION.test(code) ? "accusations/honest-provider" : `calls/unexplained:${source}`;
  model.report(`${check}:${code}`, `${visit}`);
}

/** `spec/VERDICTS.md` lets no client continue after two chain reads that contradict each other. */
const hasContradiction = ({ failures }: Visit): boolean => failures.includes("verify/chain-inconsistent");

/** The calls of honest pages that have not ended. */
export function openCalls({ model, visits }: Stage): [Visit, name: string][] {
  return visits
    .filter((visit) => !visit.isDishonest && visit.calls.size > 0)
    .filter((visit) => !(model.had("fork", visit.device) && model.excuse("reader-forked", visit)))
    .filter((visit) => !(hasContradiction(visit) && model.excuse("reader-deceived", visit)))
    .flatMap((visit) => Array.from(visit.calls, ({ name }): [Visit, string] => [visit, name]));
}

export function reportOpenCalls(stage: Stage): void {
  for (const [visit, name] of openCalls(stage))
    stage.model.report(`calls/never-ends:${name}:${visit.error ?? visit.page?.error?.code ?? "silent"}`, `${visit}`);
}

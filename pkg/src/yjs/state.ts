/**
 * The state of a document, and the only ways in which it changes.
 *
 *     opening ──▶ detached ──▶ waiting ──▶ catching-up ◀──▶ synced
 *        ↕           ↕
 *     unopened     failed
 */
import type { RemudaError } from "../common/error.js";
import type { PlaceKey } from "../common/place.js";
import { type Failures, oneMore } from "../common/scheduling.js";

/** Why a document is behind its stream. It outlasts a connection, and ends when the document is synced. */
interface Setback extends Failures {
  /** Whether the next attempt is to continue without the history that it cannot get. */
  acceptsGap?: boolean;
  /** Since when some updates wait for others that are not there. */
  orphanedAtMs?: number | undefined;
}

/** The data of the other variants reads as undefined. */
type Variant<Kind, Data> = Readonly<{ kind: Kind } & Data> & {
  [Name in Exclude<"startError" | "failure" | "target" | "setback", keyof Data>]?: undefined;
};

export type State =
  /** It waits for its client and its stored copy. A failed attempt is repeated. */
  | Variant<"opening", { startError?: RemudaError }>
  | Variant<"unopened", { startError: RemudaError; failure: RemudaError }>
  /** It stores edits, and neither sends nor receives. */
  | Variant<"detached", { setback?: Setback | undefined }>
  | Variant<"failed", { failure: RemudaError; setback: Setback | undefined }>
  /** It is offline, or has not learned the stream's head in this connection. That head becomes its `target`. */
  | Variant<"waiting", { setback: Setback | undefined }>
  | Variant<"catching-up", { target: PlaceKey; setback: Setback | undefined }>
  | Variant<"synced", { target: PlaceKey }>;

export type Transition =
  | [name: "open" | "retry" | "attach" | "interrupt" | "hurry" | "pass-gap" | "sync"]
  | [name: "fail-to-open", error: RemudaError, isFinal: boolean]
  | [name: "detach", failure: RemudaError | undefined]
  | [name: "catch-up", target: PlaceKey]
  | [name: "fall-behind", orphanedAtMs?: number]
  | [name: "miss", problem: RemudaError, isCertain: boolean, nowMs: number]
  | [name: "dismiss-error", acceptsGap: boolean];

export const isOpened = ({ kind }: State): boolean => kind !== "opening" && kind !== "unopened";
export const isAttached = ({ kind, target }: State): boolean => kind === "waiting" || target !== undefined;
export const isOrphaned = ({ setback }: State): boolean => setback?.orphanedAtMs !== undefined;

/** Returns `state` itself if the transition does not apply to it, as when an answer arrives after a disconnect. */
export function next(state: State, event: Transition): State {
  const { kind, target, setback } = state;
  switch (event[0]) {
    case "open":
      return kind === "opening" ? { kind: "detached" } : state;
    case "fail-to-open": {
      const [, startError, isFinal] = event;
      return isFinal ? { kind: "unopened", startError, failure: startError } : { kind: "opening", startError };
    }
    case "retry":
      if (state.kind === "unopened") return { kind: "opening", startError: state.startError };
      return kind === "failed" ? { kind: "detached", setback } : state;
    case "attach":
      return kind === "detached" || kind === "failed" ? { kind: "waiting", setback } : state;
    case "detach":
      if (!isAttached(state)) return state;
      return event[1] ? { kind: "failed", failure: event[1], setback } : { kind: "detached", setback };
    case "interrupt":
      return isAttached(state) ? { kind: "waiting", setback } : state;
    case "catch-up":
      if (!isAttached(state)) return state;
      if (kind === "synced") return { kind, target: event[1] };
      return { kind: "catching-up", target: event[1], setback: { ...setback, problem: undefined } };
    case "sync":
      return kind === "catching-up" && !setback?.problem ? { kind: "synced", target } : state;
    case "fall-behind":
      return behind(state, { orphanedAtMs: setback?.orphanedAtMs ?? event[1] });
    case "miss":
      return behind(state, oneMore(setback, event[1], event[2], event[3]));
    case "hurry":
      return setback?.retryAtMs ? behind(state, { retryAtMs: 0 }) : state;
    case "dismiss-error":
      return setback ? behind(state, { error: undefined, retryAtMs: 0, ...(event[1] && { acceptsGap: true }) }) : state;
    case "pass-gap":
      return setback ? behind(state, { acceptsGap: false }) : state;
  }
}

function behind(state: State, change: Setback): State {
  if (state.kind === "opening" || state.kind === "unopened") return state;
  const setback = { ...state.setback, ...change };
  return state.kind === "synced" ? { ...state, kind: "catching-up", setback } : { ...state, setback };
}

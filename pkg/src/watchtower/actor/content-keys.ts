/** The publisher's side of a paid stream: derives content keys, has them wrapped, and registers them. */
import type { Abortable } from "../../common/abort.js";
import { abortable } from "../../common/abort.js";
import { invalid, toBytes, toOptions, toU64 } from "../../common/arguments.js";
import { isLoopback } from "../../common/http.js";
import type { Use } from "../../common/lazy.js";
import type { RecoveryModule, WrappedDek } from "../recovery-api.js";
import type { FeedActor } from "./actor.js";
import type { Calls } from "./calls.js";
import { decodeAnswer, encode, failureOf } from "./calls.js";
import { ifGiven, record } from "./codec.js";
import { actorError } from "./error.js";
import { baseUrl, post } from "./http.js";
import { paid } from "./price.js";
import { wrappedDek } from "./records.js";
import type { ContentKeyOptions, Submitted, WrapContentKey } from "./types.js";
import { binding, DOMAIN, derive } from "./wrapping.js";

const MAX_EPOCHS = 10_000n;
/** Epochs in one transaction, about 80 KB. */
const BATCH = 200n;

export async function registerContentKeys(
  actor: Pick<FeedActor, "head" | "committee" | "wrappedKeys" | "overrideHash">,
  calls: Calls,
  of: ContentKeyOptions,
  options: Abortable,
): Promise<Submitted> {
  const { streamSecret, wrap, rewrap } = toOptions(of);
  if (typeof wrap !== "function") throw invalid("wrap", "a function that encrypts a key to the committee", wrap);
  const epochs = toU64(of.epochs, "epochs");
  if (epochs === 0n || epochs > MAX_EPOCHS) throw invalid("epochs", `from 1 to ${MAX_EPOCHS}`, epochs);
  const wasm = await calls.wasm(options);
  const { chainId, keyEpoch: current } = paid(await actor.head(options));
  const committee = await actor.committee(undefined, options);
  const first = ifGiven(of.fromKeyEpoch, "fromKeyEpoch", toU64) ?? current;
  const end = toU64(first + epochs, "fromKeyEpoch + epochs");

  const events: Submitted["events"] = [];
  for (let from = first; from < end; from += BATCH) {
    const count = end - from < BATCH ? end - from : BATCH;
    const registered = new Map((await actor.wrappedKeys(from, count, options)).map((key) => [key.keyEpoch, key]));
    const entries: object[] = [];
    for (let keyEpoch = from; keyEpoch < from + count; keyEpoch++) {
      const existing = registered.get(keyEpoch);
      if (existing?.committeeEpoch === committee.committeeEpoch && !rewrap) continue;
      const generation = (existing?.generation ?? 0n) + 1n;
      const name = { chainId, stream: calls.stream, keyEpoch, generation };
      const bound = binding(wasm, name, committee, actor.overrideHash);
      const request = { ...bound, contentKey: derive(wasm, name, streamSecret), domain: DOMAIN, committee };
      const wrapped = await abortable(options, () => wrap({ ...request, keyEpoch, generation }));
      entries.push({ keyEpoch, wrappedDek: toWrappedDek(wrapped) });
    }
    if (entries.length === 0) continue;
    const { committeeEpoch } = committee;
    const args = { streamId: calls.stream, entries, committeeEpoch, committeeOverrideHash: actor.overrideHash };
    events.push(...(await calls.submit("register_content_keys", args, record({}), options)).events);
  }
  return { events };
}

/** The actor accepts a ciphertext of any length, but a buyer can only open one of 48 bytes. */
function toWrappedDek(wrapped: WrappedDek): object {
  const member = (name: Exclude<keyof WrappedDek, "version">, length?: number): Uint8Array => {
    const value = toBytes(toOptions(wrapped, "wrap()")[name], `wrap().${name}`);
    if (length && value.length !== length) throw invalid(`wrap().${name}`, `${length} bytes`, `${value.length} bytes`);
    return value;
  };
  return {
    ciphertext: member("ciphertext", 48),
    nonce: member("nonce", 12),
    ephemeralU: member("ephemeralU", 96),
    aad: member("aad"),
    version: toU64(wrapped.version, "wrap().version"),
  };
}

export function developmentWrap(use: Use<RecoveryModule>, endpoint: string | URL): WrapContentKey {
  const url = `${baseUrl(endpoint)}/demo/watchtower/wrap`;
  if (!isLoopback(new URL(url).hostname))
    throw invalid("endpoint", "on localhost, because it receives the content keys", String(endpoint));
  return ({ contentKey, identity, baseAad }) =>
    use(async (wasm) => {
      const answer = await post(url, encode(wasm, { contentKey, identity, baseAad })).catch((thrown: unknown) => {
        throw actorError("actor/unreachable", failureOf("wrap", thrown), thrown);
      });
      return wrappedDek(decodeAnswer(wasm, answer, "wrap"), "wrap");
    });
}

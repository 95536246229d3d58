/** A state on the wire: base64 of its JSON, encrypted for its lane and peer if there is a key. */
import { invalid } from "../common/arguments.js";
import { concatenate } from "../common/concatenate.js";
import { RemudaError } from "../common/error.js";
import { isTooDeep, TOO_DEEP } from "../common/nesting.js";

const MAX_STATE_BYTES = 2_048;
const NONCE_BYTES = 12;
/** On a stream with authors, the JSON follows "@" and the id of the peer's certificate. */
const CERTIFIED = /^@([0-9a-f]{32})/;

/** The JSON of a state, or null for no state. */
export function toJson(state: unknown): string | null {
  let text: string | undefined;
  try {
    text = JSON.stringify(state);
  } catch (thrown) {
    if (isTooDeep(state)) throw RemudaError.client("client/invalid-argument", `\`state\` is ${TOO_DEEP}`, thrown);
    throw invalid("state", "a JSON value or null", String(thrown));
  }
  if (text === undefined) throw invalid("state", "a JSON value or null", state);
  const { length } = new TextEncoder().encode(text);
  if (length > MAX_STATE_BYTES) throw invalid("state", `at most ${MAX_STATE_BYTES} bytes of JSON`, length);
  return text === "null" ? null : text;
}

export interface Content<State> {
  state: State;
  certificateId: string | undefined;
}

/** `state` is JSON. */
export async function encode(
  { state, certificateId }: Content<string>,
  key: CryptoKey | null,
  lane: string,
  id: string,
): Promise<string> {
  let bytes = new TextEncoder().encode(certificateId ? `@${certificateId}${state}` : state);
  if (key) {
    const nonce = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
    bytes = concatenate([nonce, new Uint8Array(await crypto.subtle.encrypt(parameters(nonce, lane, id), key, bytes))]);
  }
  return btoa(String.fromCharCode(...bytes));
}

/** Returns null for a state that is malformed or was not encrypted for this lane and peer. Any member can send one. */
export async function decode(
  text: string,
  key: CryptoKey | null,
  lane: string,
  id: string,
): Promise<Content<unknown> | null> {
  try {
    const bytes = Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
    const [nonce, sealed] = [bytes.subarray(0, NONCE_BYTES), bytes.subarray(NONCE_BYTES)];
    const plain = key ? await crypto.subtle.decrypt(parameters(nonce, lane, id), key, sealed) : bytes;
    const content = new TextDecoder().decode(plain);
    const [prefix = "", certificateId] = CERTIFIED.exec(content) ?? [];
    if (plain.byteLength > prefix.length + MAX_STATE_BYTES) return null;
    return { state: JSON.parse(content.slice(prefix.length)), certificateId };
  } catch {
    return null;
  }
}

function parameters(iv: Uint8Array<ArrayBuffer>, lane: string, id: string): AesGcmParams {
  return { name: "AES-GCM", iv, additionalData: new TextEncoder().encode(`${lane}:${id}`) };
}

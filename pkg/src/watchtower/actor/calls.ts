/** Encodes a call, passes it to `read` or `submit`, and decodes its result, events or error. */

import type { Abortable } from "../../common/abort.js";
import { abortable } from "../../common/abort.js";
import { invalid, toBytes, toOptions } from "../../common/arguments.js";
import { tokenFunction } from "../../common/authorization.js";
import { isUint8Array } from "../../common/binary-types.js";
import { describe } from "../../common/common-error.js";
import { bytesToHex } from "../../common/hex.js";
import type { Use } from "../../common/lazy.js";
import type { RecoveryModule } from "../recovery-api.js";
import type { Stream } from "../types.js";
import type { Decoder } from "./codec.js";
import { camelCase, field, ifGiven, list, map, text, toAddress, toCborValue } from "./codec.js";
import { actorError, refusal } from "./error.js";
import { event } from "./events.js";
import { httpCalls, MAX_ANSWER_BYTES, TIMEOUT_MS } from "./http.js";
import type { ActorAnswer, ActorCall, FeedActorOptions, Submitted } from "./types.js";

/** Sent when the token names the account. */
const NO_SENDER = new Uint8Array(20);
const STREAM_METHODS = /^(init|publish|(un)?subscribe|rotate_|set_|allowlist_|get_(head|since|key_|subscription))/;

export function encode(wasm: RecoveryModule, value: unknown): Uint8Array<ArrayBuffer> {
  const bytes = wasm.encodeCbor(toCborValue(value));
  if (!bytes) throw invalid("arguments", "values that CBOR can hold", value);
  return new Uint8Array(bytes);
}

/** Returns the value of an answer, or throws the actor's error. */
export function decodeAnswer(wasm: RecoveryModule, answer: ActorAnswer, method: string): Map<string, unknown> {
  const length = answer?.body?.byteLength;
  if (!(length > 0 && length <= MAX_ANSWER_BYTES))
    throw actorError("actor/bad-answer", `${method}: \`body\` must have 1 to ${MAX_ANSWER_BYTES} bytes`);
  const value = map(wasm.decodeCbor(toBytes(answer.body, "body")), method);
  if (!answer.isError) return value;
  const fields = [...value].filter(([name]) => name !== "code").map(([name, member]) => [camelCase(name), member]);
  throw refusal(field("code", text)(value, method), Object.fromEntries(fields));
}

/** Describes a failed request. Node's `fetch` has the reason in `cause`. */
export function failureOf(method: string, thrown: unknown): string {
  return `${method}: ${describe((thrown as Error | null)?.cause ?? thrown)}`;
}

function toStream(stream: Stream): Stream {
  const isText = typeof stream === "string" && stream !== "" && !/\p{Surrogate}/u.test(stream);
  if (isText || (isUint8Array(stream) && stream.length === 32)) return stream;
  throw invalid("stream", "non-empty text or 32 bytes", stream);
}

export class Calls {
  readonly stream: Stream;
  readonly #use: Use<RecoveryModule>;
  readonly #sender: Uint8Array | undefined;
  readonly #hasToken: boolean;
  readonly #read: NonNullable<FeedActorOptions["read"]>;
  readonly #submit: FeedActorOptions["submit"];

  constructor(use: Use<RecoveryModule>, options: FeedActorOptions) {
    this.#use = use;
    this.stream = toStream(toOptions(options).stream);
    this.#sender = ifGiven(options.sender, "sender", toAddress);
    const http = ifGiven(options.endpoint, "endpoint", (endpoint) =>
      httpCalls(endpoint, this.stream, tokenFunction(options)),
    );
    this.#hasToken = options.authorization !== undefined;
    const read = options.read ?? http?.read;
    if (typeof read !== "function") throw invalid("read", "a function, unless `endpoint` is given", read);
    this.#read = read;
    this.#submit = options.submit ?? http?.submit;
  }

  get sender(): Uint8Array {
    if (!this.#sender) throw invalid("sender", "the address of an account for this call", this.#sender);
    return this.#sender;
  }

  /** The given account, or else the sender. */
  account(address: string | undefined, name = "account"): Uint8Array {
    return ifGiven(address, name, toAddress) ?? this.sender;
  }

  wasm(options?: Abortable): Promise<RecoveryModule> {
    return this.#use((wasm) => wasm, options);
  }

  read<T>(method: string, args: object, decode: Decoder<T>, options: Abortable = {}): Promise<T> {
    return abortable(options, async () => {
      const wasm = await this.wasm();
      const call = { ...this.#call(wasm, method, args), signal: AbortSignal.timeout(TIMEOUT_MS) };
      const answer = await abortable(call, () => this.#read(call)).catch((thrown: unknown) => {
        throw actorError("actor/unreachable", failureOf(method, thrown), thrown);
      });
      return decode(decodeAnswer(wasm, answer, method), method);
    });
  }

  /** There is no time limit on the caller's `submit`, because it may wait for a person. */
  submit<T>(method: string, args: object, decode: Decoder<T>, options: Abortable = {}): Promise<T & Submitted> {
    return abortable(options, async () => {
      const submit = this.#submit;
      if (typeof submit !== "function") throw invalid("submit", "a function, unless `endpoint` is given", submit);
      const wasm = await this.wasm();
      const sender = this.#hasToken ? (this.#sender ?? NO_SENDER) : this.sender;
      const call = { ...this.#call(wasm, method, args), sender: bytesToHex(sender) };
      const answer = await abortable(options, () => submit(call)).catch((thrown: unknown) => {
        throw actorError("actor/submit-failed", failureOf(method, thrown), thrown);
      });
      const value = decodeAnswer(wasm, answer, method);
      const events = field("events", list(event))(value, method).filter((known) => known !== null);
      return { ...field("result", decode)(value, method), events };
    });
  }

  #call(wasm: RecoveryModule, method: string, args: object): ActorCall {
    const target = STREAM_METHODS.test(method) ? "stream" : "key-manager";
    return { method, target, stream: this.stream, body: encode(wasm, args) };
  }
}

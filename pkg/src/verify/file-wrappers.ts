/** Streaming decoders of gzip, hex and base64. They note damage in the file's description, and deliver what precedes it. */
import { concatenate } from "../common/concatenate.js";
import { hexToBytes } from "../common/hex.js";
import { BASE64_SEPARATORS, EMPTY, HEX_SEPARATORS, unbase64 } from "./bytes.js";
import type { Chunks, FileDescription } from "./file-decoding.js";

/** Deflate expands at most 1,032 times, so one slice makes at most 17 MB. */
const SLICE_BYTES = 1 << 14;
/** Browsers discard the output of a write that fails, so the last bytes are written one by one. */
const TAIL_BYTES = 64;

export const PREAMBLE = /^\s*(-----BEGIN [A-Z ]+-----|data:[^,]*;base64,)/;

export const ALPHABETS = {
  hex: {
    separators: HEX_SEPARATORS,
    foreign: /[^\da-fx]|[^0]x|^x/i,
    group: 2,
    decode: (text: string) => hexToBytes(text.replace(/0x/gi, "")),
  },
  base64: { separators: BASE64_SEPARATORS, foreign: /[^\w+/-]/, group: 4, decode: unbase64 },
};

export async function* decodeText(
  source: Chunks,
  description: FileDescription,
  encoding: keyof typeof ALPHABETS,
  decoder: TextDecoder,
): Chunks {
  const { separators, foreign, group, decode } = ALPHABETS[encoding];
  let rest = "";
  let isArmoured: boolean | undefined;
  for await (const chunk of source) {
    let text = decoder.decode(chunk, { stream: true });
    if (isArmoured === undefined) {
      isArmoured = /^\s*-----/.test(text);
      text = text.replace(PREAMBLE, "");
    }
    text = rest + text.replace(separators, "");
    const end = text.search(isArmoured ? /[^\w+/]/ : foreign);
    const valid = end < 0 ? text : text.slice(0, end);
    const whole = valid.length - (valid.length % group);
    rest = valid.slice(whole);
    yield decode(valid.slice(0, whole));
    if (end < 0) continue;
    if (text[end] !== "-")
      description.problem ??= `The ${encoding} text has the stray character ${JSON.stringify(text[end])}.`;
    break;
  }
  if (rest.length === 1) description.problem ??= `The ${encoding} text ends in the middle of a byte.`;
  else yield decode(rest);
}

export async function* gunzip(source: Chunks, description: FileDescription, maxBytes: number): Chunks {
  const { readable, writable } = new DecompressionStream("gzip");
  const [reader, writer] = [readable.getReader(), writable.getWriter()];
  const output: Uint8Array[] = [];
  let [total, hasFailed] = [0, false];
  const fail = (): void => {
    hasFailed = true;
  };
  // Output is taken at once, because a stream that fails drops its queue.
  const collect = async (): Promise<void> => {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      output.push(next.value.subarray(0, Math.max(0, maxBytes - total)));
      total += next.value.length;
    }
  };
  const collected = collect().catch(fail);
  try {
    for await (const slice of slices(source)) {
      await Promise.race([writer.write(slice).catch(fail), collected]);
      yield* output.splice(0);
      if (hasFailed || total > maxBytes) break;
    }
  } finally {
    writer.close().catch(fail);
    await collected;
  }
  yield* output;
  if (total > maxBytes) description.problem ??= `The gzip data expands beyond ${maxBytes} bytes. Unpack it first.`;
  else if (hasFailed) description.problem ??= "The gzip data is cut off or damaged.";
}

async function* slices(source: Chunks): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  let rest = EMPTY;
  for await (const chunk of source) {
    rest = concatenate([rest, chunk]);
    while (rest.length > TAIL_BYTES) {
      const size = Math.min(SLICE_BYTES, rest.length - TAIL_BYTES);
      yield rest.subarray(0, size);
      rest = rest.subarray(size);
    }
  }
  for (const byte of rest) yield Uint8Array.of(byte);
}

/** The globals that would otherwise use real randomness or Node's thread pool: WebCrypto, WebAssembly and gzip. */
import { createHash, createPrivateKey, KeyObject, sign } from "node:crypto";
import { gunzipSync, gzipSync } from "node:zlib";
import type { Realm } from "./realm.js";

const { subtle } = crypto;
const OPERATIONS = "verify importKey exportKey deriveBits deriveKey encrypt decrypt wrapKey unwrapKey".split(" ");
/** RFC 8410: the header of a private key's 32 bytes. */
const PKCS8 = { Ed25519: "302e020100300506032b657004220420", X25519: "302e020100300506032b656e04220420" };

/** All worlds of a process share compiled code. Each realm still has its own instance. The package never changes a source. */
const modules: { source: Uint8Array; module: WebAssembly.Module }[] = [];

const nameOf = (algorithm: string | { name: string }): string =>
  typeof algorithm === "string" ? algorithm : algorithm.name;
const view = (data: BufferSource): Uint8Array =>
  ArrayBuffer.isView(data) ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength) : new Uint8Array(data);
const toArrayBuffer = (bytes: Uint8Array): ArrayBuffer => new Uint8Array(bytes).buffer;

function compile(bytes: BufferSource): WebAssembly.Module {
  const given = view(bytes);
  const isSame = (source: Uint8Array): boolean =>
    source.length === given.length &&
    ((source.buffer === given.buffer && source.byteOffset === given.byteOffset) || Buffer.compare(source, given) === 0);
  const known = modules.find(({ source }) => isSame(source));
  if (known) return known.module;
  const module = new WebAssembly.Module(bytes);
  modules.push({ source: given, module });
  return module;
}

async function generateKey(secret: Buffer, algorithm, isExtractable: boolean, usages: KeyUsage[]): Promise<unknown> {
  const header = PKCS8[nameOf(algorithm)];
  if (!header)
    return subtle.importKey("raw", secret.subarray(0, algorithm.length / 8), algorithm, isExtractable, usages);
  const key = Buffer.concat([Buffer.from(header, "hex"), secret]);
  const { d, ...publicPart } = createPrivateKey({ key, format: "der", type: "pkcs8" }).export({ format: "jwk" });
  const [publicUsages, privateUsages] = [true, false].map((is) => usages.filter((it) => (it === "verify") === is));
  return {
    privateKey: await subtle.importKey("jwk", { d, ...publicPart }, algorithm, isExtractable, privateUsages),
    publicKey: await subtle.importKey("jwk", publicPart, algorithm, true, publicUsages),
  };
}

function wholeStream(transform: (bytes: Buffer) => Buffer): unknown {
  return class extends TransformStream {
    constructor(format: string) {
      if (format !== "gzip") throw new TypeError(`The world has no ${format} streams.`);
      const chunks: Uint8Array[] = [];
      super({
        transform: (chunk) => void chunks.push(chunk),
        flush: (controller) => controller.enqueue(new Uint8Array(transform(Buffer.concat(chunks)))),
      });
    }
  };
}

const STREAMS = { CompressionStream: wholeStream(gzipSync), DecompressionStream: wholeStream(gunzipSync) };

export function cryptoGlobals(realm: Realm): object {
  const random = realm.random.fork("crypto");
  /** WebCrypto copies its arguments at the call, so the work starts at once. Only its result waits for its turn. */
  const inTurn =
    (operation: (...args) => unknown) =>
    (...args: unknown[]): Promise<unknown> => {
      const result = (async () => operation(...args))();
      // `perform` passes a failure on to the caller.
      result.catch(() => undefined);
      return realm.perform(() => result);
    };
  const instantiate = (source: BufferSource | WebAssembly.Module, imports: WebAssembly.Imports): unknown => {
    if (source instanceof WebAssembly.Module) return new WebAssembly.Instance(source, imports);
    const module = compile(source);
    return { module, instance: new WebAssembly.Instance(module, imports) };
  };
  return {
    ...STREAMS,
    random: () => random.fraction(),
    crypto: {
      getRandomValues(array: Uint8Array): Uint8Array {
        view(array).set(random.bytes(array.byteLength));
        return array;
      },
      randomUUID: () =>
        random
          .bytes(16)
          .toString("hex")
          .replace(/(.{8})(.{4}).(.{3}).(.{3})/, "$1-$2-4$3-8$4-"),
      subtle: {
        ...Object.fromEntries(OPERATIONS.map((name) => [name, inTurn((...args) => subtle[name](...args))])),
        generateKey: inTurn((...args) => generateKey(random.bytes(32), ...args)),
        // These two are frequent, and cost less than a trip to the thread pool.
        digest: inTurn((algorithm, data) => toArrayBuffer(createHash(nameOf(algorithm)).update(view(data)).digest())),
        sign: inTurn((algorithm, key, data) =>
          nameOf(algorithm) === "Ed25519" && key.usages.includes("sign")
            ? toArrayBuffer(sign(null, view(data), KeyObject.from(key)))
            : subtle.sign(algorithm, key, data),
        ),
      },
    },
    WebAssembly: Object.create(WebAssembly, {
      compile: { value: inTurn(compile) },
      instantiate: { value: inTurn(instantiate) },
      compileStreaming: { value: undefined },
      instantiateStreaming: { value: undefined },
    }),
  };
}

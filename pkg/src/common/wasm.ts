/** WebAssembly from wherever it comes, and an error of its own for each way in which it does not. */
import { CommonError } from "./common-error.js";

/** A `.wasm` file: where it is, what was fetched, its bytes, or what was compiled already. */
export type WasmSource = string | URL | Response | BufferSource | WebAssembly.Module;

/** The least module that there is. */
const EMPTY = Uint8Array.of(0, 0x61, 0x73, 0x6d, 1, 0, 0, 0);
const MAGIC_BYTES = 4;

/**
 * Compiles it, while it loads where the server names its type; a wrong type costs that head start, nothing more.
 *
 * Throws `RemudaError`: `client/wasm-unreachable`, `client/wasm-missing`, `client/wasm-forbidden`, `client/wasm-invalid`, `client/no-wasm`.
 */
export async function compile(source: WasmSource | Promise<WasmSource>): Promise<WebAssembly.Module> {
  if (typeof WebAssembly === "undefined") throw CommonError.client("client/no-wasm");
  const given = await source;
  if (given instanceof WebAssembly.Module) return given;
  if (typeof given === "string" || given instanceof URL) return compileUrl(given);
  if ("headers" in given) return compileResponse(given);
  return compileBytes(given, "bytes");
}

/** The HTTP cache may hold a 404 or a fallback page from during a deploy, so a missing file is requested again past it. */
async function compileUrl(url: string | URL): Promise<WebAssembly.Module> {
  try {
    return await compileResponse(await reach(url));
  } catch (thrown) {
    if ((thrown as CommonError).code !== "client/wasm-missing") throw thrown;
    return compileResponse(await reach(url, { cache: "reload" }));
  }
}

async function reach(url: string | URL, options?: RequestInit): Promise<Response> {
  try {
    return await fetch(url, { credentials: "same-origin", ...options });
  } catch (thrown) {
    throw CommonError.client("client/wasm-unreachable", String(url), thrown);
  }
}

async function compileResponse(response: Response): Promise<WebAssembly.Module> {
  const type = response.headers.get("content-type") ?? "no type";
  const name = `${response.url || "a response"}: ${response.status}, ${type}`;
  if (!response.ok) throw CommonError.client("client/wasm-missing", name);
  if (type.startsWith("application/wasm") && WebAssembly.compileStreaming) {
    try {
      return await WebAssembly.compileStreaming(response);
    } catch (thrown) {
      throw await explained(thrown, name);
    }
  }
  let bytes: ArrayBuffer;
  try {
    bytes = await response.arrayBuffer();
  } catch (thrown) {
    throw CommonError.client("client/wasm-unreachable", name, thrown);
  }
  // Servers of single-page applications answer with the page for whatever they do not have.
  const start = new Uint8Array(bytes, 0, Math.min(MAGIC_BYTES, bytes.byteLength));
  if (start.length < MAGIC_BYTES || start.some((byte, index) => byte !== EMPTY[index])) throw CommonError.client("client/wasm-missing", name);
  return compileBytes(bytes, name);
}

async function compileBytes(bytes: BufferSource, name: string): Promise<WebAssembly.Module> {
  try {
    return await WebAssembly.compile(bytes);
  } catch (thrown) {
    throw await explained(thrown, name);
  }
}

/** Why it did not compile. A policy that forbids it forbids every module. */
async function explained(thrown: unknown, name: string): Promise<CommonError> {
  const isAllowed = await WebAssembly.compile(EMPTY).then(
    () => true,
    () => false,
  );
  if (!isAllowed) return CommonError.client("client/wasm-forbidden", name, thrown);
  const isRead = thrown instanceof WebAssembly.CompileError;
  return CommonError.client(isRead ? "client/wasm-invalid" : "client/wasm-unreachable", name, thrown);
}

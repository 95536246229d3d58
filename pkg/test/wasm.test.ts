import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { SharedModule } from "../src/common/shared-module.js";
import { compile } from "../src/common/wasm.js";

/** `(module (func (export "f")))` */
const MODULE = Uint8Array.from(Buffer.from("0061736d0100000001040160000003020100070501016600000a040102000b", "hex"));
const PAGE = "<!doctype html><title>an application</title>";

const files: Record<string, { status?: number; type?: string; body: Uint8Array | string }> = {
  "/good": { type: "application/wasm", body: MODULE },
  "/octets": { type: "application/octet-stream", body: MODULE },
  "/untyped": { body: MODULE },
  "/fallback": { type: "text/html", body: PAGE },
  "/absent": { status: 404, type: "text/html", body: PAGE },
  "/cut": { type: "application/wasm", body: MODULE.subarray(0, 20) },
  "/cut-octets": { body: MODULE.subarray(0, 20) },
  "/empty": { body: "" },
};

const server = createServer((request, response) => {
  const { status = 200, type, body } = files[request.url!]!;
  response.writeHead(status, type === undefined ? {} : { "content-type": type });
  response.end(body);
});
let origin = "";

beforeAll(async () => {
  await new Promise<void>((listening) => server.listen(0, "127.0.0.1", listening));
  origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(() => void server.close());
afterEach(() => vi.restoreAllMocks());

describe("WebAssembly", () => {
  test("comes from an address, a response, bytes and a module, whatever its type is said to be", async () => {
    const module = new WebAssembly.Module(MODULE);
    const sources = [`${origin}/good`, new URL(`${origin}/octets`), fetch(`${origin}/untyped`), MODULE, MODULE.buffer, module];
    for (const source of sources) expect(WebAssembly.Module.exports(await compile(source))).toMatchObject([{ name: "f" }]);
    expect(await compile(module)).toBe(module);
  });

  test("fails by a code that says what to mend", async () => {
    const expected = {
      "/fallback": "client/wasm-missing",
      "/absent": "client/wasm-missing",
      "/empty": "client/wasm-missing",
      "/cut": "client/wasm-invalid",
      "/cut-octets": "client/wasm-invalid",
    };
    for (const [path, code] of Object.entries(expected)) {
      await expect(compile(origin + path), path).rejects.toMatchObject({ code, details: expect.stringContaining(path) });
    }
    await expect(compile("http://127.0.0.1:1/")).rejects.toMatchObject({ code: "client/wasm-unreachable", remedy: "retry" });
  });

  test("tells a policy that forbids it from a file that is damaged", async () => {
    const refuse = () => Promise.reject(new WebAssembly.CompileError("violates the following Content Security Policy directive"));
    vi.spyOn(WebAssembly, "compile").mockImplementation(refuse);
    vi.spyOn(WebAssembly, "compileStreaming").mockImplementation(refuse);
    for (const source of [`${origin}/good`, `${origin}/octets`, MODULE]) {
      await expect(compile(source)).rejects.toMatchObject({ code: "client/wasm-forbidden", remedy: "fix-request" });
    }
  });

  test("is compiled once, by the first source that works", async () => {
    const shared = new SharedModule(null);
    await expect(shared.load()).rejects.toMatchObject({ code: "client/not-initialised" });
    await expect(shared.load(`${origin}/absent`)).rejects.toMatchObject({ code: "client/wasm-missing" });
    const module = await shared.load(MODULE);
    expect(await shared.load()).toBe(module);
    expect(await shared.load(`${origin}/absent`)).toBe(module);
  });
});

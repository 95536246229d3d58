/** Workers and SIMD change the speed of an audit, and never its report. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { outline } from "../src/inspect.js";
import { auditFiles } from "../src/verify/audit-files.js";
import { withVerifier } from "../src/verify/load.js";
import { precompute } from "../src/verify/worker-pool.js";
import { audit } from "../src/verify.js";

const SAMPLES = new URL("../../www/public/samples/", import.meta.url);
const sample = (name) => readFileSync(new URL(name, SAMPLES));

/** The items of several samples, 12 times over: more than 2 MB, with lies and forks throughout. */
async function longFile() {
  const names = ["honest-fast", "false-absence", "forged-checkpoint", "two-histories"];
  const files = names.map((name) => sample(`${name}.audit`));
  const outlines = await Promise.all(files.map((file) => outline(file)));
  const head = Buffer.from(files[0].subarray(0, outlines[0].head.bytes));
  head.writeUInt32BE(12 * outlines.reduce((sum, { items }) => sum + items, 0), head.length - 4);
  return Buffer.concat([
    head,
    ...Array(12)
      .fill(files.map((file, at) => file.subarray(outlines[at].head.bytes)))
      .flat(),
  ]);
}

const file = await longFile();
const expected = await audit(file, { workers: 0 });

async function* pieces(size) {
  for (let at = 0; at < file.length; at += size) yield file.subarray(at, at + size);
}

test("workers give the report of one thread, however the file is cut", async () => {
  expect(expected.findings.length).toBeGreaterThanOrEqual(24);
  expect(await audit(file)).toEqual(expected);
  expect(await audit(ReadableStream.from(pieces(9_999)), { workers: 3 })).toEqual(expected);
  const cut = file.subarray(0, -5);
  expect(await audit(cut)).toEqual(await audit(cut, { workers: 0 }));
});

test("workers compute everything after the first megabyte", () =>
  withVerifier(async ({ threads }) => {
    const computed = [];
    for await (const [, results] of precompute(pieces(900_000), threads, {})) computed.push(results.length > 0);
    expect(computed).toEqual([false, true, true]);
  }));

test("an audit goes on when a worker cannot start or fails", () =>
  withVerifier(async (verifier) => {
    const warn = vi.spyOn(console, "warn").mockReturnValue();
    const refused = () => {
      throw new Error("refused");
    };
    const failing = (_, onError) => ({ postMessage: () => setTimeout(onError), terminate() {} });
    for (const spawn of [refused, failing]) {
      const { report } = await auditFiles({ ...verifier, threads: { ...verifier.threads, spawn } }, [file], {});
      expect(report).toEqual(expected);
      expect(warn.mock.lastCall[0]).toContain("workers: 0");
      warn.mockClear();
    }
  }));

test("an abort ends the workers, and a wrong number of them is refused", async () => {
  const [stop, terminate] = [new AbortController(), vi.fn()];
  const spawn = () => ({ postMessage: () => setTimeout(() => stop.abort("stop")), terminate });
  const chunks = precompute(pieces(2e6), { cores: 2, spawn, prepare() {} }, { signal: stop.signal });
  await expect(chunks.next()).rejects.toBe("stop");
  expect(terminate).toHaveBeenCalledTimes(2);
  for (const workers of [-1, 1.5, 1e6, "2"])
    await expect(audit(file, { workers })).rejects.toMatchObject({ code: "client/invalid-argument" });
});

// V8 has no WebAssembly SIMD on an x86 processor without SSE4.1.
test.runIf(process.arch === "x64")("an engine without SIMD loads every other module and gives the same report", () => {
  const cwd = new URL("..", import.meta.url);
  const modules = readdirSync(new URL("generated", cwd), { recursive: true }).filter((name) => name.endsWith(".wasm"));
  const script = `import("./dist/verify-node.js").then(async ({ audit }) => console.log(JSON.stringify({
    refused: ${JSON.stringify(modules)}.filter((name) => !WebAssembly.validate(fs.readFileSync("generated/" + name))),
    report: await audit(stream.Readable.toWeb(process.stdin)),
  })))`;
  const output = execFileSync(process.execPath, ["--no-enable-sse4-1", "-e", script], { cwd, input: file });
  expect(JSON.parse(output)).toEqual({ refused: ["simd/remuda_simd_bg.wasm"], report: expected });
});

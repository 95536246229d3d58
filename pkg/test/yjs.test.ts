import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";
import { expect, test } from "vitest";
import { Joiner, UPDATE, encode, split } from "../src/documents/message.js";

test("a large update goes in parts, whatever comes between and twice", () => {
  const update = new Uint8Array(120_003).map((_, index) => index);
  const parts = split(update);
  expect(parts).toHaveLength(3);
  const joiner = new Joiner();
  const joined = [parts[0]!, parts[0]!, encode(UPDATE, [], Uint8Array.of(9)), parts[1]!, parts[2]!, parts[2]!].map((part) => joiner.take(part));
  expect(joined.map((one) => one?.length ?? 0)).toEqual([0, 0, 1, 0, update.length, 0]);
  expect(Buffer.compare(joined[4]!, update)).toBe(0);
});

async function bundleOwnCode() {
  const isOwn = (id: string) => /\/yjs(\.ts|\/)|cbqs\/(page\/)?store\/|authors\/|presence\/(awareness|departures)|documents\/(?!database|rescued|encrypt-now|table)/.test(id);
  const external = (id: string, importer: string | undefined) => importer !== undefined && !isOwn(id) && !id.startsWith("./");
  const bundle = await rolldown({ input: fileURLToPath(new URL("../src/yjs.ts", import.meta.url)), external, logLevel: "silent" });
  return (await bundle.generate({ format: "esm", minify: true, codeSplitting: false })).output[0];
}

test("`remuda/yjs` imports only the client, the presence relay and Yjs", async () => {
  expect((await bundleOwnCode()).imports.filter((id) => !/^(access|cbqs|common|documents|first-reader|keys|runtime|unsent)\//.test(id)).sort()).toEqual(["presence/documents.js", "y-protocols/awareness", "yjs"]);
});

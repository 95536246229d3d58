/** The work of a new Node process that uses the built package. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";

const ROOT = fileURLToPath(new URL("..", import.meta.url));
const STATIC_IMPORT = /(?<=^(?:import|export)\b.*")\.[^"]+\.js(?=")/gm;
const ANY_IMPORT = /(?<=^(?:import|export)\b.*"|\bimport\(")\.[^"]+\.js(?=")/gm;

function loadedFiles(entries: string[], imports: RegExp): string[] {
  const files = new Set(entries.map((entry) => resolve(ROOT, entry)));
  for (const file of files)
    for (const name of readFileSync(file, "utf8").match(imports) ?? []) files.add(resolve(dirname(file), name));
  return [...files];
}

/** The compiled modules in a file. A bundle's map lists them. */
function modulesOf(file: string): string[] {
  if (!/^node(\.[\w-]+)?\.js$/.test(relative(resolve(ROOT, "dist"), file))) return [file];
  const { sources } = JSON.parse(readFileSync(`${file}.map`, "utf8")) as { sources: string[] };
  return sources.map((source) => resolve(dirname(file), source));
}

test("a client loads few files, and its thread one", () => {
  expect(loadedFiles(["dist/node.js"], STATIC_IMPORT).length).toBeLessThanOrEqual(120);
  const thread = readFileSync(resolve(ROOT, "dist/client/node-thread.cjs"), "utf8");
  const packages = thread.match(/(?<=\b(?:require|import)\(")(?!node:)[^"]+/g);
  expect(packages).toEqual(["ws"]);
});

test("the entry points of Node share one instance of each module", () => {
  const { exports } = JSON.parse(readFileSync(resolve(ROOT, "package.json"), "utf8"));
  // These have a browser's client of their own.
  const ofNode = Object.keys(exports).filter((name) => !/^\.\/(slim|inline|worker|testing)/.test(name));
  const entries = ofNode.flatMap((name) => (exports[name].node ?? exports[name]).default ?? []);
  const modules = loadedFiles(entries, ANY_IMPORT).flatMap(modulesOf);
  expect(modules).toContain(resolve(ROOT, "dist/access/start/start.js"));
  expect(modules.filter((module, index) => modules.indexOf(module) !== index)).toEqual([]);
});

/** Only `fetch` sends `sec-fetch-mode`. */
test.each([
  ["node:http by default", "", "undefined"],
  ["a replaced fetch", "const own = fetch; globalThis.fetch = (...all) => own(...all);", "cors"],
  [
    "a dispatcher of the application",
    `const key = Symbol.for("undici.globalDispatcher.1"); new Headers(); globalThis[key] = new globalThis[key].constructor();`,
    "cors",
  ],
])("an access request goes through %s", async (_, setUp, mode) => {
  const modes: string[] = [];
  const server = createServer(({ headers }, response) => {
    modes.push(`${headers["sec-fetch-mode"]}`);
    response.writeHead(403).end();
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const source = `import { connect } from "./dist/node.js"; ${setUp}
    await connect("http://127.0.0.1:${(server.address() as AddressInfo).port}").catch(({ code }) => console.log(code));`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", source], { cwd: ROOT });
  expect([stdout.trim(), modes]).toEqual(["client/access-denied", [mode]]);
});

test("an access request with the status 200 does not load fetch", async () => {
  const server = createServer((_, response) =>
    response.writeHead(200, { "content-type": "application/json" }).end("{}"),
  );
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const source = `import { subscribe } from "node:diagnostics_channel";
    import { connect } from "./dist/node.js";
    import { httpFetchText } from "./dist/node/http-fetch.js";
    const url = "http://127.0.0.1:${(server.address() as AddressInfo).port}";
    const init = { method: "POST", headers: {}, body: "", signal: new AbortController().signal };
    const { headers, body } = await httpFetchText(url, init);
    headers.get("content-type");
    await body.getReader().read();
    subscribe("http.client.response.finish", () => console.log(Symbol.for("undici.globalDispatcher.1") in globalThis));
    await connect(url).catch(({ code, cause }) => console.log(code, cause instanceof Response));`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", source], { cwd: ROOT });
  expect(stdout.trim().split("\n")).toEqual(["false", "client/access-invalid true"]);
});

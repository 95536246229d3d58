/** The built package under the flags of the Node that runs the tests. */
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, request } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tls from "node:tls";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { startProvider } from "../dist/testing/node.js";

const built = (path: string): string => JSON.stringify(new URL(`../dist/${path}`, import.meta.url).href);

async function run(flags: string[], source: string, env = {}): Promise<string> {
  const args = [...flags, "--input-type=module", "-e", source];
  return (await promisify(execFile)(process.execPath, args, { env })).stdout.trim();
}

test.each([
  [["--max-old-space-size=128"], {}],
  [["--max-old-space-size=128", "--max-semi-space-size=64"], {}],
  [["--max_old_space_size=128", "--max_semi_space_size=20"], {}],
  [["--max-old-space-size=128", "--max-heap-size=320"], {}],
  [[], { NODE_OPTIONS: "--max-old-space-size=128 --max-semi-space-size=2" }],
])("a document may fill most of an old generation of 128 MiB, with %j and %j", async (flags, env) => {
  const source = `import { fitsHeap } from ${built("documents/capacity.js")};
    console.log([105, 115].map((mib) => fitsHeap(mib << 20)).join());`;
  expect(await run(flags, source, env)).toBe("true,false");
});

const HAS_PROXY = process.allowedNodeEnvironmentFlags.has("--use-env-proxy");

test.runIf(HAS_PROXY).each([
  [["--use-env-proxy"], {}],
  [[], { NODE_OPTIONS: "--use-env-proxy" }],
  [["--dns-result-order", "ipv4first"], { NODE_USE_ENV_PROXY: "1" }],
])("a client's requests and its WebSocket pass the proxy, with %j and %j", async (flags, env) => {
  const provider = await startProvider();
  const port = Number(new URL(provider.url).port);
  let upgrades = 0;
  const proxy = createServer((near, response) => {
    const { pathname, search } = new URL(near.url);
    const options = { host: "127.0.0.1", port, path: pathname + search, method: near.method, headers: near.headers };
    near.pipe(request(options, (far) => far.pipe(response.writeHead(far.statusCode, far.headers))));
  });
  // Like most proxies, it passes a WebSocket only through a tunnel.
  proxy.on("connect", (_, near) => {
    const far = connect(port, "127.0.0.1");
    near.write("HTTP/1.1 200 OK\r\n\r\n");
    near.on("data", (bytes) => (upgrades += Number(/upgrade: websocket/i.test(bytes.toString()))));
    near.on("error", () => far.destroy()).pipe(far);
    far.on("error", () => near.destroy()).pipe(near);
  });
  onTestFinished(() => provider.close().finally(() => proxy.close()));
  await once(proxy.listen(0, "127.0.0.1"), "listening");

  const source = `import { connect } from ${built("node.js")};
    const remuda = await connect(${JSON.stringify(provider.url)});
    await (await remuda.append({ lane: "chat", payload: "hello" })).durable;
    console.log(remuda.status.transport);
    await remuda.close();`;
  const HTTP_PROXY = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  expect([await run(flags, source, { ...env, HTTP_PROXY }), upgrades]).toEqual(["web-socket", 1]);
});

test.runIf("setDefaultCACertificates" in tls)("a client's thread trusts the certificates of its caller", async () => {
  const folder = mkdtempSync(join(tmpdir(), "remuda-tls-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1";
  execFileSync("openssl", `${request} -keyout key -out cert`.split(" "), { cwd: folder, stdio: "ignore" });
  const [key, cert] = ["key", "cert"].map((name) => readFileSync(join(folder, name), "utf8"));
  const node = createSecureServer({ key, cert }, (_, response) => response.destroy()).listen(0, "127.0.0.1");
  onTestFinished(() => void node.close());
  await once(node, "listening");
  const requested = once(node, "request");
  const provider = await startProvider();
  onTestFinished(() => provider.close());
  const source = `import tls from "node:tls";
    import { connect } from ${built("node.js")};
    const { context, streamId, grant, key } = (await connect("${provider.url}")).setup.options;
    tls.setDefaultCACertificates([${JSON.stringify(cert)}]);
    const node = "https://127.0.0.1:${(node.address() as AddressInfo).port}";
    const remuda = await connect({ context, streamId, grant, signer: key, node, allowLoopback: true });
    remuda.addEventListener("failure", () => process.exit());`;
  const failed = run([], source).then(() => "no request has passed the handshake");
  expect(await Promise.race([requested.then(() => "requested"), failed])).toBe("requested");
  await failed;
});

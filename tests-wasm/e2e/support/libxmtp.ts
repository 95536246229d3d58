/** libxmtp's validator of key packages. Its client fetches them, so a stub of that one call hands them over. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import type { Page } from "@playwright/test";
import type { Programs } from "./programs.js";
import { ROOT } from "./root.js";

const FOLDER = dirname(createRequire(join(ROOT, "tests-wasm/e2e/package.json")).resolve("@xmtp/wasm-bindings"));

declare const client: {
  getKeyPackageStatusesForInstallationIds(ids: string[]): Promise<Map<string, Status> | Record<string, Status>>;
};
interface Status {
  lifetime?: object;
  validationError?: string;
}

const firstField = (bytes: Uint8Array): Uint8Array =>
  new BinaryWriter().tag(1, WireType.LengthDelimited).bytes(bytes).finish();

function frame(flag: number, body: Uint8Array): Buffer {
  const header = Buffer.alloc(5, flag);
  header.writeUInt32BE(body.length, 1);
  return Buffer.concat([header, body]);
}

/** Returns a function that resolves to `accepted`, or to libxmtp's error. */
export async function libxmtpValidator(programs: Programs, page: Page) {
  let served: Uint8Array;
  const server = createServer((request, response) => {
    const send = (type: string, body: string | Buffer) => response.setHeader("content-type", type).end(body);
    if (request.url === "/xmtp.js") return send("text/javascript", readFileSync(join(FOLDER, "bindings_wasm.js")));
    if (request.url.endsWith(".wasm"))
      return send("application/wasm", readFileSync(join(FOLDER, "bindings_wasm_bg.wasm")));
    if (request.method === "GET") return send("text/html", "<!doctype html>");
    const body = request.url.endsWith("/FetchKeyPackages") ? firstField(firstField(served)) : new Uint8Array();
    send("application/grpc-web+proto", Buffer.concat([frame(0, body), frame(128, Buffer.from("grpc-status:0\r\n"))]));
  }).listen(0, "127.0.0.1");
  programs.cleanups.push(() => server.close().closeAllConnections());
  await once(server, "listening");
  await page.route(
    ({ hostname }) => hostname !== "127.0.0.1",
    (route) => route.abort(),
  );
  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  await page.evaluate(async () => {
    const xmtp = await import(`${location.origin}/xmtp.js`);
    await xmtp.default();
    const account = () => ({ identifier: `0x${"11".repeat(20)}`, identifierKind: 0 });
    const inbox = xmtp.generateInboxId(account());
    const created = await xmtp.createClient(location.origin, inbox, account(), null, null, 1, null, { level: 0 }, true);
    Object.assign(window, { client: created });
  });
  return (installation: string, keyPackage: Uint8Array): Promise<string> => {
    served = keyPackage;
    return page.evaluate(async (id) => {
      const all = await client.getKeyPackageStatusesForInstallationIds([id]);
      const { lifetime, validationError } = all instanceof Map ? all.get(id) : all[id];
      return validationError ?? (lifetime ? "accepted" : "no verdict");
    }, installation);
  };
}

/** The package as an application has it: its files, and a page with nothing on it. */
import { createReadStream, existsSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { extname, join, normalize } from "node:path";
import { ROOT } from "./root.js";

const TYPES: Record<string, string> = { ".js": "text/javascript", ".wasm": "application/wasm" };

/** What else there is: an answer by its path and what was posted to it, and of which type. */
export type Answer = (path: string, body: string) => Promise<{ type: string; text: string | Uint8Array } | null>;

/** Returns null if the browser was closed or killed before it had sent the whole body. */
async function bodyOf(request: IncomingMessage): Promise<string | null> {
  try {
    return await text(request);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ECONNRESET") return null;
    throw error;
  }
}

/** Serves `/pkg/dist` and `/pkg/generated`, what `answer` has, and an empty page everywhere else. */
export async function servePackage(answer?: Answer, root = ROOT): Promise<{ url: string; close(): Promise<void> }> {
  const server = createServer(async (request, response) => {
    const path = normalize(new URL(request.url ?? "/", "http://localhost").pathname);
    const file = join(root, path);
    const body = request.method === "POST" ? await bodyOf(request) : "";
    if (body === null) return;
    const answered = await answer?.(path, body);
    if (answered) {
      response.setHeader("content-type", answered.type);
      response.end(answered.text);
      return;
    }
    if (/^\/pkg\/(dist|generated)\//.test(path) && existsSync(file)) {
      response.setHeader("content-type", TYPES[extname(file)] ?? "application/octet-stream");
      createReadStream(file).pipe(response);
    } else {
      response.setHeader("content-type", "text/html");
      response.end("<!doctype html><title>a page</title>");
    }
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => {
      server.closeAllConnections();
      return new Promise((resolve) => server.close(() => resolve()));
    },
  };
}

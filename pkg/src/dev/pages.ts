/// <reference types="node" />
/** Static files of `remuda dev`: the user's pages, and the package itself for pages without a bundler. */
import type { IncomingMessage, ServerResponse } from "node:http";
import sirv from "sirv";
import { packagePath } from "../node/files.js";

type Middleware = (request: IncomingMessage, response: ServerResponse, next: () => void) => void;

export function pages(folder: string | undefined): Middleware {
  const own = sirv(packagePath("."), { dev: true, etag: true });
  const theirs = folder && sirv(folder, { dev: true, etag: true });
  return (request, response, next) => {
    const path = request.url ?? "/";
    // The data folder and `.env` are dotfiles.
    if (request.method !== "GET" || /(\/|\\|%5c)(\.|%2e)/i.test(path)) return next();
    if (path === "/remuda.js") {
      response.writeHead(200, { "content-type": "text/javascript" }).end('export * from "./remuda/dist/index.js";\n');
    } else if (/^\/remuda\/(dist|generated)\//.test(path)) {
      request.url = path.slice("/remuda".length);
      own(request, response, next);
    } else if (theirs) {
      theirs(request, response, next);
    } else if (path === "/") {
      response
        .writeHead(200, { "content-type": "text/plain" })
        .end("remuda dev is running. Pass this URL to connect().\n");
    } else {
      next();
    }
  };
}

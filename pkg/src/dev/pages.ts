/// <reference types="node" />
/** Static files of `remuda dev`: the user's pages, and the package itself for pages without a bundler. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { join, resolve, sep } from "node:path";
import { unescape as decodePath } from "node:querystring";
import sirv from "sirv";
import { packagePath } from "../node/files.js";

type Middleware = (request: IncomingMessage, response: ServerResponse, next: () => void) => void;

/** Ignores case, as the file systems of macOS and Windows do. */
function isInside(folder: string, path: string): boolean {
  return (resolve(path) + sep).toLowerCase().startsWith((resolve(folder) + sep).toLowerCase());
}

/** Serves no dotfile, and nothing of a `data` folder that lies among the pages. */
export function pages(folder: string | undefined, data: string): Middleware {
  const own = sirv(packagePath("."), { dev: true, etag: true });
  const theirs = folder && sirv(folder, { dev: true, etag: true });
  return (request, response, next) => {
    const path = request.url ?? "/";
    // The owner's keys, its state and `.env` are dotfiles.
    if (request.method !== "GET" || /(\/|\\|%5c)(\.|%2e)/i.test(path)) return next();
    if (path === "/remuda.js") {
      response.writeHead(200, { "content-type": "text/javascript" }).end('export * from "./remuda/dist/index.js";\n');
    } else if (/^\/remuda\/(dist|generated)\//.test(path)) {
      request.url = path.slice("/remuda".length);
      own(request, response, next);
    } else if (theirs) {
      const file = join(folder, decodePath(path.replace(/[?#].*/, "")));
      if (!isInside(data, folder) && isInside(data, file)) return next();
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

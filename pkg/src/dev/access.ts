/// <reference types="node" />
/** The access endpoint of `remuda dev`. It is a stream and an `accessHandler` of `remuda/admin`, and admits everybody. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { join } from "node:path";
import type { Admission } from "../admin.js";
import { accessHandler, createStream, generateOwnerKeys, readStream } from "../admin.js";
import { storedFile } from "../node/file-names.js";
import { syncParent } from "../node/private-files.js";

type Handler = (request: Request) => Promise<Response>;

const OWNER_FOLDER = "access";
const KEYS_FILE = `${OWNER_FOLDER}/keys.json`;
/** Nobody signs in, so all visitors are this user. */
const VISITOR: Admission = { user: "developer", role: "admin", sessionId: "dev" };

/** A folder without an owner, such as one of release 0.7.0, serves the provider's built-in stream. */
export function hasOwner(data: string): boolean {
  return existsSync(storedFile(data, KEYS_FILE));
}

export function createOwner(data: string): void {
  const path = storedFile(data, KEYS_FILE);
  mkdirSync(join(data, OWNER_FOLDER), { recursive: true, mode: 0o700 });
  writeFileSync(`${path}.new`, JSON.stringify(generateOwnerKeys()), { mode: 0o600, flush: true });
  renameSync(`${path}.new`, path);
  syncParent(path);
  syncParent(join(data, OWNER_FOLDER));
}

export class DevAccess {
  #handler: Promise<Handler> | undefined;

  /** `node` is a loopback URL of the provider. Its built-in stream has the settings of the folder's first start. */
  constructor(
    private readonly data: string,
    private readonly node: string,
    private readonly builtInStreamId: string,
  ) {}

  async answer(request: IncomingMessage, body: Buffer, response: ServerResponse): Promise<void> {
    const { method = "GET", headers } = request;
    // Many guides bring their own server, so the stream is opened only on demand.
    this.#handler ??= this.#open().catch((thrown: unknown) => {
      this.#handler = undefined;
      throw thrown;
    });
    const handler = await this.#handler;
    const init = { method, headers, body: method === "POST" ? body : null } as RequestInit;
    const reply = await handler(new Request(`${this.node}/access`, init));
    const content = reply.status === 200 ? JSON.stringify(withRelativeUrls(await reply.json())) : await reply.text();
    const cors = headers.origin && {
      "access-control-allow-origin": headers.origin,
      "access-control-allow-credentials": "true",
      "access-control-allow-headers": "authorization, content-type",
    };
    response.writeHead(reply.status, { ...Object.fromEntries(reply.headers), ...cors }).end(content);
  }

  async #open(): Promise<Handler> {
    const provider = { node: this.node, token: undefined };
    const { stream: settings } = await readStream({ ...provider, streamId: this.builtInStreamId });
    const stream = await createStream({
      ...provider,
      name: "dev",
      keys: JSON.parse(readFileSync(storedFile(this.data, KEYS_FILE), "utf8")),
      state: join(this.data, OWNER_FOLDER, "state"),
      class: settings.deliveryClass,
      encrypted: settings.encrypted,
      config: settings.config,
    });
    return accessHandler({ stream, authorize: () => VISITOR });
  }
}

/** A visitor may come by another name or through a forwarded port, and must go on that way. */
function withRelativeUrls(answer: { streamId?: string }): object {
  return answer.streamId ? { ...answer, node: ".", endpoint: `streams/${answer.streamId}/cbqs` } : answer;
}

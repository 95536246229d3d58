/** The route below `/app` by which a reader returns a file that a restore has lost. Its id proves its content. */
import { createHash } from "node:crypto";
import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { refusal } from "./refusal.mjs";
import { tokenOf } from "./request.mjs";
import { requireRole } from "./spaces.mjs";

/** As in the page. */
const MAX_FILE_BYTES = 100 << 20;

/** @type {(wiki: import("./service.mjs").Wiki) => Hono} */
export function fileRoutes({ team, streams, documents }) {
  /** @type {import("hono").MiddlewareHandler} */
  const member = (c, next) => {
    requireRole(team.roster, c.req.param("space") ?? "", team.authenticate(tokenOf(c)).person.id);
    return next();
  };
  return new Hono().put("/spaces/:space/files/:id", member, bodyLimit({ maxSize: MAX_FILE_BYTES }), async (c) => {
    const { space, id } = c.req.param();
    const content = new Uint8Array(await c.req.arrayBuffer());
    if (createHash("sha256").update(content).digest("hex") !== id)
      throw refusal(400, "The id of a file must be the SHA-256 of its content.");
    await (await documents()).returnFile(await streams.ofSpace(space), id, new Blob([content]));
    return c.body(null, 204);
  });
}

/** The routes below `/app` that delete a page, a file or a space for good. Each answers once the provider has erased it. */
import { Hono } from "hono";
import { logError, refusal } from "./refusal.mjs";
import { isKey, tokenOf } from "./request.mjs";

/** @import { Context } from "hono" */

/** @type {(c: Context) => string} */
function idOf(c) {
  const id = c.req.param("id");
  if (!isKey(id)) throw refusal(400, "The id of a page or a file has 64 hexadecimal digits.");
  return id;
}

/** @type {(wiki: import("./service.mjs").Wiki) => Hono} */
export function deletionRoutes({ team, deleter, guests }) {
  /** @type {(c: Context) => string} */
  const callerOf = (c) => team.authenticate(tokenOf(c)).person.id;
  /** @type {(c: Context) => Promise<Response>} */
  const erased = async (c) => {
    await Promise.all([deleter.settle(c.req.param("space") ?? ""), guests.sweep()]).catch((error) => {
      logError(error);
      throw refusal(
        503,
        "The deletion is stored, but the provider has not erased everything yet. The wiki keeps trying.",
      );
    });
    return c.body(null, 204);
  };

  const app = new Hono();
  app.delete("/spaces/:space/pages/:id", async (c) => {
    await deleter.add(c.req.param("space"), callerOf(c), { page: idOf(c) });
    return erased(c);
  });
  app.delete("/spaces/:space/files/:id", async (c) => {
    await deleter.add(c.req.param("space"), callerOf(c), { file: idOf(c) });
    return erased(c);
  });
  app.delete("/spaces/:space", async (c) => {
    await deleter.addSpace(c.req.param("space"), callerOf(c));
    return erased(c);
  });
  return app;
}

/** The routes below `/app` that tell a member's devices which comments the member has read. */
import { Hono } from "hono";
import { refusal } from "./refusal.mjs";
import { bodyOf, tokenOf } from "./request.mjs";

/** For each member. The ids that were read first are dropped. */
const MAX_IDS = 50_000;

/** @type {(value: unknown) => value is string} */
const isCommentId = (value) => typeof value === "string" && /^[0-9a-f]{12}$/.test(value);

/** @type {(wiki: Pick<import("./service.mjs").Wiki, "team" | "readComments">) => Hono} */
export function readRoutes({ team, readComments }) {
  /** @type {(c: import("hono").Context) => string} */
  const keyOf = (c) => team.authenticate(tokenOf(c)).person.id;
  /** @type {(key: string) => string[]} */
  const idsAt = (key) => JSON.parse(readComments.get(key) ?? "[]");

  const app = new Hono();
  app.get("/read-comments", (c) => c.json({ ids: idsAt(keyOf(c)) }));
  app.post("/read-comments", async (c) => {
    const { ids } = await bodyOf(c);
    const key = keyOf(c);
    if (!Array.isArray(ids) || !ids.every(isCommentId))
      throw refusal(400, "`ids` must list the ids of comments. Each has 12 hexadecimal digits.");
    readComments.set(key, JSON.stringify([...new Set([...idsAt(key), ...ids])].slice(-MAX_IDS)));
    return c.body(null, 204);
  });
  return app;
}

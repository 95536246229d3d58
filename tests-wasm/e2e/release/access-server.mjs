/**
 * An application server: static pages, `/access/STREAM`, and `/access/tenants/STREAM` for the streams of a set.
 * The bearer token names the user, or else the cookie. `reader…` and `NAME:reader` cannot write.
 * `newcomer…` gets no history.
 */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { getRequestListener } from "@hono/node-server";
import { accessHandler, openStream } from "remuda/admin";
import sirv from "sirv";
import { tenantSet } from "./tenant-set.mjs";

const [node, port, pages, state] = process.argv.slice(2);
const READER = ["CONSUME", "REPLAY"];
const WRITER = [...READER, "APPEND", "ACKNOWLEDGE", "LANE_ADMIN", "GROUP_ADMIN", "REDRIVE"];
const DAY_MS = 86_400_000;

const keys = JSON.parse(readFileSync("owner/keys.json", "utf8"));
const owner = { node, keys, token: process.env.REMUDA_OPERATOR_TOKEN, state };
const tenants = tenantSet(owner);
const handler = accessHandler({
  stream({ url }) {
    const name = url.split("/").at(-1);
    return url.includes("/access/tenants/") ? tenants.get(name) : openStream({ ...owner, name });
  },
  authorize({ headers }) {
    const [, name] = /(?:Bearer |user=)([^;]*)/.exec(headers.get("authorization") ?? headers.get("cookie"));
    const [user, role = user] = name.split(":");
    const verbs = role.startsWith("reader") ? READER : WRITER;
    const history = role.startsWith("newcomer") ? { history: false } : {};
    return { user, verbs, ...history, closeLanes: true, ttlMs: DAY_MS };
  },
});
const [access, files] = [getRequestListener(handler, { overrideGlobalObjects: false }), sirv(pages)];
createServer((request, response) => (request.url.startsWith("/access/") ? access : files)(request, response)).listen(
  Number(port),
  "127.0.0.1",
  () => console.log(`listening on http://127.0.0.1:${port}`),
);

/** Runs a team's wiki. This process is the stream's owner: only its data folder holds the root key. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { parseArgs } from "node:util";
import { serve } from "@hono/node-server";
import { createStream, generateOwnerKeys, openStream } from "remuda/admin";
import { createApp, PAGES } from "./app.mjs";
import { recover } from "./recover.mjs";
import { openState } from "./state.mjs";
import { Team } from "./team.mjs";

const USAGE = `Usage: node www/server/main.mjs --provider URL --data FOLDER [options]

  --provider URL  Public URL of a self-hosted provider. Set its token in REMUDA_OPERATOR_TOKEN.
  --data FOLDER   Holds the root key and the members. Created if missing.
  --title TEXT    Name of the wiki. Default: Wiki
  --host HOST     Address to listen on. Default: 127.0.0.1
  --port PORT     Default: 8400
  --url URL       Public URL of this server, if it is behind a proxy.
  --new-owner     Print an owner link even though the wiki has an owner.

  --recover       After a restore, list the members and exit. Stop the server first. It takes:
  --remove NAME   A member to remove, by name or key. May be repeated.
  --lost          The provider's data is gone. Pages return from members' browsers.
  --yes           Move the wiki to a new stream with the listed members.`;

/** @returns {Promise<void>} */
async function main() {
  const { values } = parseArgs({
    options: {
      provider: { type: "string" },
      data: { type: "string" },
      title: { type: "string", default: "Wiki" },
      host: { type: "string", default: "127.0.0.1" },
      port: { type: "string", default: "8400" },
      url: { type: "string" },
      "new-owner": { type: "boolean" },
      recover: { type: "boolean" },
      remove: { type: "string", multiple: true },
      lost: { type: "boolean" },
      yes: { type: "boolean" },
      help: { type: "boolean" },
    },
  });
  if (values.help) return console.log(USAGE);
  const { provider, data, title, host, port } = values;
  const token = process.env.REMUDA_OPERATOR_TOKEN;
  if (!provider || !data) throw new Error(`--provider and --data are required.\n\n${USAGE}`);
  if (!values.recover && (values.remove || values.lost || values.yes))
    throw new Error("--remove, --lost and --yes need --recover.");
  if (!token) throw new Error("Set REMUDA_OPERATOR_TOKEN to the provider's operator token.");
  if (!existsSync(PAGES)) throw new Error(`${PAGES} is missing. Run \`npm run build -w www\` to build the pages.`);

  const state = openState(data);
  const team = new Team(state);
  if (!state.get("owner-keys")) {
    if (team.members.length > 0 || values.recover)
      throw new Error(`owner-keys.json is missing from ${data}. Restore it from a backup.`);
    state.set("owner-keys", JSON.stringify(generateOwnerKeys()));
  }
  const keys = JSON.parse(state.get("owner-keys") ?? "");
  const options = { node: provider, token, keys, state, name: "wiki" };
  if (values.recover) return recover(team, options, values);
  // A wiki that has members must not silently start again on an empty provider.
  const stream = await (team.members.length > 0 ? openStream(options) : createStream({ ...options, encrypted: true }));

  const server = serve({
    fetch: createApp({ title, provider, team, stream }).fetch,
    hostname: host,
    port: Number(port),
  });
  await once(server, "listening");
  const address = /** @type {import("node:net").AddressInfo} */ (server.address());
  const page = `${values.url?.replace(/\/+$/, "") ?? `http://${host}:${address.port}`}/wiki.html`;
  if (team.members.length === 0 || values["new-owner"])
    console.log(`Owner link (works once): ${page}#invite=${team.invite(true)}`);
  console.log(`The wiki is at ${page}`);
}

main().catch((error) => {
  console.error(error.message);
  if (/^admin\/(no-stream|stream-lost|stream-quarantined)$/.test(error.code))
    console.error("Check --provider. If its data is gone for good, run this command with --recover --lost.");
  process.exit(1);
});

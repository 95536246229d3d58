#!/usr/bin/env node
/** Runs a team's wiki. This process is the stream's owner: only its data folder holds the root key. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { serve } from "@hono/node-server";
import { createStream, generateOwnerKeys, openStream } from "remuda/admin";
import { Accounts } from "./accounts.mjs";
import { createApp, PAGES } from "./app.mjs";
import { Enforcer } from "./enforcer.mjs";
import { exportTo } from "./export.mjs";
import { Oidc, oidcSettings } from "./oidc.mjs";
import { startProvider } from "./provider.mjs";
import { Receipts } from "./receipts.mjs";
import { findOne, recover } from "./recover.mjs";
import { logError } from "./refusal.mjs";
import { backUp, restore, returnFiles } from "./restore.mjs";
import { ShareCodes } from "./shares.mjs";
import { repeat, startSharing } from "./sharing.mjs";
import { openState } from "./state.mjs";
import { applyStorage, storageSettings } from "./storage.mjs";
import { Streams } from "./streams.mjs";
import { Team } from "./team.mjs";

const ACCOUNT_ROUND_MS = 60_000;
const USAGE = `Usage: remuda-wiki --data FOLDER [options]
       In a checkout: node www/server/main.mjs --data FOLDER [options]

  --data FOLDER   Holds the root key, the members and the data of the wiki's own provider. Created if missing.
  --title TEXT    Name of the wiki. Default: Wiki
  --host HOST     Address to listen on. Default: 127.0.0.1
  --port PORT     Default: 8400
  --url URL       Public URL of this server, if it is behind a proxy.
  --new-owner     Print an owner link even though the wiki has an owner.
  --sign-in NAME  Print a link that signs one browser in as this member, by name or key.

  --retention-days DAYS  How long each edit is kept for audits, or "forever". Pages never expire. At first: forever
  --budget-gib GIB       The room for each of edits, archived edits, snapshots and files. At first: 1. From 1 on, edits get at least 32
                         Both stay in force until you give another value.

  --oidc-issuer URL         Let members sign in through this OpenID Connect provider. It takes:
  --oidc-client ID          The client's id. Set its secret, if it has one, in WIKI_OIDC_SECRET.
  --oidc-admit DOMAIN       Accounts with a verified address there join without an invite. May be repeated.
                            * admits every account of the issuer.
  --oidc-role ROLE          Their role: editor or reader. Default: editor
  --oidc-session-days DAYS  How long a sign-in lasts. Default: 30

  --provider URL           Public URL of a running provider. Set its token in REMUDA_OPERATOR_TOKEN.
                           Without it, the wiki starts its own provider, which takes:
  --provider-port PORT     Default: 8339
  --provider-url URL       Its public URL, if it is behind a proxy.
  --provider-program PATH  A remuda-provider binary. Default: that of the platform package.

  --export FILE   Save every page in a zip of Markdown, and exit. The provider must be running.
                  Each private space gets a zip of its own, in a folder beside FILE.

  --backup        Write a backup while the wiki runs, and exit. Keep a copy of owner-keys.json apart.
  --restore BACKUP  List the members and the steps of a restore, and exit. Stop the server first.
                  It takes --dry-run, --prefer-backup and --force as \`remuda stream restore\` does.
  --recover       After you have put folders back yourself, list the members and exit. Stop the server first.
                  Both take:
  --remove NAME   A member to remove, by name or key. May be repeated.
  --revoke KEY    A device to revoke. May be repeated.
  --role NAME=ROLE  Make a member an owner, editor or reader. May be repeated.
  --leave NAME=SPACE  Take a member out of a private space. May be repeated.
  --lost          With --recover: the provider's data is gone. Pages return from members' browsers.
  --yes           Move the wiki to a new stream with the listed members.`;

/** @returns {Promise<void>} */
async function main() {
  const { values } = parseArgs({
    options: {
      provider: { type: "string" },
      "provider-port": { type: "string" },
      "provider-url": { type: "string" },
      "provider-program": { type: "string" },
      export: { type: "string" },
      data: { type: "string" },
      title: { type: "string", default: "Wiki" },
      host: { type: "string", default: "127.0.0.1" },
      port: { type: "string", default: "8400" },
      url: { type: "string" },
      "new-owner": { type: "boolean" },
      "sign-in": { type: "string" },
      // Every start does this. A service may still pass the flag.
      "verify-authors": { type: "boolean" },
      "retention-days": { type: "string" },
      "budget-gib": { type: "string" },
      "oidc-issuer": { type: "string" },
      "oidc-client": { type: "string" },
      "oidc-admit": { type: "string", multiple: true },
      "oidc-role": { type: "string" },
      "oidc-session-days": { type: "string" },
      backup: { type: "boolean" },
      restore: { type: "string" },
      "dry-run": { type: "boolean" },
      "prefer-backup": { type: "boolean" },
      force: { type: "boolean" },
      recover: { type: "boolean" },
      remove: { type: "string", multiple: true },
      revoke: { type: "string", multiple: true },
      role: { type: "string", multiple: true },
      leave: { type: "string", multiple: true },
      lost: { type: "boolean" },
      yes: { type: "boolean" },
      help: { type: "boolean" },
    },
  });
  if (values.help) return console.log(USAGE);
  const { data, title, host, port } = values;
  if (!data) throw new Error(`--data is required.\n\n${USAGE}`);
  if (values.provider && (values["provider-port"] || values["provider-url"] || values["provider-program"]))
    throw new Error("--provider names a running provider, so it cannot be combined with the other --provider options.");
  if (values.export !== undefined && (!values.export || values.recover))
    throw new Error("--export needs a file name, and cannot be combined with --recover.");
  if (values.restore === "") throw new Error("--restore needs a backup's folder.");
  if ([values.export, values.backup, values.restore, values.recover].filter(Boolean).length > 1)
    throw new Error("Pass only one of --export, --backup, --restore and --recover.");
  if (!values.recover && !values.restore && (values.remove || values.revoke || values.role || values.yes))
    throw new Error("--remove, --revoke, --role and --yes need --recover or --restore.");
  if (!values.recover && !values.restore && values.leave) throw new Error("--leave needs --recover or --restore.");
  if (!values.recover && values.lost) throw new Error("--lost needs --recover.");
  if (!values.restore && (values["dry-run"] || values["prefer-backup"] || values.force))
    throw new Error("--dry-run, --prefer-backup and --force need --restore.");
  if (!existsSync(PAGES)) throw new Error(`${PAGES} is missing. Run \`npm run build -w www\` to build the pages.`);

  const signIn = oidcSettings(values);
  const storage = storageSettings(values);
  const state = openState(data);
  const team = new Team(state, signIn);
  const { people } = team.roster;
  const returning = values["sign-in"] === undefined ? null : findOne(people, "--sign-in", values["sign-in"]);
  const isNew = !state.get("owner-keys");
  if (isNew && (values.export || values.backup))
    throw new Error(`${data} holds no wiki. Give the server's --data folder.`);
  if (isNew && (people.length > 0 || values.recover || values.restore))
    throw new Error(`owner-keys.json is missing from ${data}. Put your copy of it there.`);
  const storeNewToken = () => state.set("operator-token", JSON.stringify(randomBytes(32).toString("hex")));
  if (isNew && !values.provider) storeNewToken();
  const token = values.provider ? process.env.REMUDA_OPERATOR_TOKEN : JSON.parse(state.get("operator-token") ?? "null");
  if (!token && values.provider) throw new Error("Set REMUDA_OPERATOR_TOKEN to the provider's operator token.");
  // After a lost disk, the token returns with the backup.
  if (!token && !(values.restore && (people.length === 0 || existsSync(join(data, "provider")))))
    throw new Error(
      `The wiki in ${data} uses a separate provider. Give its URL with --provider. After a lost disk, pass --restore.`,
    );
  const providerPort = values["provider-port"] ?? "8339";
  const ownAddress = `http://127.0.0.1:${providerPort}`;
  const provider = values.provider ?? values["provider-url"] ?? ownAddress;
  const program = values["provider-program"];
  const site = { data, node: provider, token: token ?? undefined, program, hasOwnProvider: !values.provider };
  if (values.backup || values.restore) {
    process.exitCode = values.restore ? restore(site, team, values.restore, values) : backUp(site);
    // The backup of a separate provider has no token.
    if (site.hasOwnProvider && existsSync(join(data, "provider")) && !state.get("operator-token")) storeNewToken();
    if (values.restore) returnFiles(data);
    return;
  }
  if (state.get("authors") === null && !values.export) {
    state.set("authors", "true");
    if (!isNew) console.log("Edits are signed from now on, and earlier ones stay readable. Reload every open tab.");
  }
  if (isNew) state.set("owner-keys", JSON.stringify(generateOwnerKeys()));

  const keys = JSON.parse(state.get("owner-keys") ?? "");
  const options = { node: provider, token, keys, state, name: "wiki", authors: state.get("authors") !== null };
  if (values.export) return exportTo(values.export, options, title, team.roster.spaces ?? []);
  if (!values.provider) {
    if (!values.url && !(Number(port) > 0)) throw new Error("The provider must know the wiki's port. Set --port.");
    const { origin } = new URL(values.url ?? `http://${host}:${port}`);
    const folders = { folder: join(data, "provider"), backups: join(data, "backups") };
    await startProvider({ program, ...folders, port: providerPort, url: provider, origin, token });
    // On a copy of the wiki, the public address leads to the live provider, which accepts the same token and keys.
    Object.assign(options, { node: ownAddress, usualNode: provider });
  }
  if (values.recover) {
    await recover(team, options, values);
    // The wiki's own provider would keep this process alive.
    process.exit(0);
  }
  // A wiki that has members must not silently start again on an empty provider.
  if (people.length > 0) await openStream(options);
  const stream = await createStream(options);
  await applyStorage(stream, storage);
  team.update((roster) => {
    if (Object.keys(storage).length > 0) roster.storage = { ...roster.storage, ...storage };
  });

  const enforcer = new Enforcer(team, stream);
  await enforcer.settle().catch(logError);
  const streams = new Streams(team, options, { stream, enforcer });
  const sharing = {
    streams,
    codes: new ShareCodes(keys.root),
    ...startSharing(team, streams, { root: keys.root, data }),
  };

  // The redirect URI of a sign-in needs the port, which the system may choose.
  const server = serve({ fetch: (request) => app.fetch(request), hostname: host, port: Number(port) });
  await once(server, "listening");
  const address = /** @type {import("node:net").AddressInfo} */ (server.address());
  const page = `${values.url?.replace(/\/+$/, "") ?? `http://${host}:${address.port}`}/wiki.html`;
  const [receipts, oidc] = [new Receipts(keys.root, stream.streamId), signIn && new Oidc(signIn, page)];
  const readComments = openState(join(data, "read-comments"));
  const accounts = oidc && new Accounts(team, oidc, openState(join(data, "refresh-tokens")));
  if (accounts) void repeat(() => accounts.run(), ACCOUNT_ROUND_MS);
  const app = createApp({ title, provider, readComments, team, enforcer, receipts, oidc, accounts, ...sharing });
  if (people.length === 0 || values["new-owner"])
    console.log(`Owner link (works once): ${page}#invite=${team.invite("owner")}`);
  if (returning) console.log(`Sign-in link (works once): ${page}#device=${team.deviceLink(returning.id)}`);
  console.log(`The wiki is at ${page}`);
}

main().catch((error) => {
  console.error(error.message);
  if (/^admin\/(no-stream|stream-lost|stream-quarantined)$/.test(error.code))
    console.error("Check --provider. If its data is gone for good, run this command with --recover --lost.");
  process.exit(1);
});

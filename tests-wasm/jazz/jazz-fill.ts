/**
 * Writes the histories to the server that the first argument names. The second argument names the file for the result.
 * It avoids `startWorker`, whose default server is Jazz's cloud.
 */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { NapiCrypto } from "cojson/crypto/NapiCrypto";
import { createWebSocketPeer } from "cojson-transport-ws";
import { Account, Group } from "jazz-tools";
import { WebSocket } from "ws";
import { range } from "../e2e/pages/breadth/workload.js";
import type { JazzAccount, JazzTeam, ModelName } from "./client.js";
import { type Chat, MODELS, PATIENT } from "./jazz-models.js";
import { AUTHORS, HISTORIES, type History, turnsOf } from "./workload.js";

const POLL_MS = 2;

const [server, resultFile] = process.argv.slice(2) as [string, string];
const crypto = await NapiCrypto.create();

async function createAccount(name: string): Promise<Account> {
  const websocket = new WebSocket(server);
  await once(websocket, "open");
  const peer = createWebSocketPeer({ id: "server", role: "server", websocket, expectPings: false });
  const account = await Account.create({ creationProps: { name }, crypto, peers: [peer] });
  await account.$jazz.waitForAllCoValuesSync(PATIENT);
  return account;
}

async function createGroup(founder: Account, others: Account[]): Promise<Group> {
  const group = Group.create({ owner: founder });
  for (const { $jazz } of others) {
    const member = await Account.load($jazz.id, { loadAs: founder });
    if (!member.$isLoaded) throw new Error(`Jazz has not loaded the account ${$jazz.id}.`);
    group.addMember(member, "writer");
  }
  return group;
}

function credentialsOf({ $jazz }: Account): JazzAccount {
  return { accountID: $jazz.id, accountSecret: $jazz.localNode.getCurrentAgent().agentSecret };
}

const accounts = await Promise.all(AUTHORS.map(createAccount));
const [founder, ...others] = accounts as [Account, ...Account[]];
const group = await createGroup(founder, others);

/** Returns the ids of the chats. */
async function fill(model: ModelName, history: History): Promise<string[]> {
  const ids = range(HISTORIES[history].chats).map(() => MODELS[model].create(group));
  await founder.$jazz.waitForAllCoValuesSync(PATIENT);
  const load = (account: Account): Promise<Chat[]> => Promise.all(ids.map((id) => MODELS[model].load(id, account)));
  const copies = await Promise.all(accounts.map(load));
  for (const { author, first, messages } of turnsOf(history)) {
    const chats = copies[author] as Chat[];
    while (!chats.every((chat) => chat.canAppend(first))) await sleep(POLL_MS);
    await Promise.all(chats.map((chat) => chat.append(messages)));
  }
  return ids;
}

const team = { accounts: accounts.map(credentialsOf), chats: { CoFeed: {}, CoList: {} } } as JazzTeam;
for (const model of Object.keys(MODELS) as ModelName[])
  for (const history of Object.keys(HISTORIES) as History[]) team.chats[model][history] = await fill(model, history);
for (const account of accounts) await account.$jazz.waitForAllCoValuesSync(PATIENT);
writeFileSync(resultFile, JSON.stringify(team));
// Jazz's connections and timers would keep the process alive.
process.exit();

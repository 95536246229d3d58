/** Alice has a laptop and then a phone. Both find the same chat with Bob. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { ed25519 } from "@noble/curves/ed25519.js";
import { openAccount } from "./account.js";
import { userOf } from "./certificate.js";
import { accountsServer } from "./server.js";

const [endpoint = "http://127.0.0.1:8339"] = process.argv.slice(2);
const { secretKey: signingKey, publicKey: serverKey } = ed25519.keygen();
/** @type {Map<string | undefined, string>} */
const sessions = new Map();
const secret = process.env.REMUDA_TOPICS_SECRET ?? "";
const server = accountsServer({ secret, signingKey, userOf: ({ headers }) => sessions.get(headers.authorization) });
await once(server.listen(0, "127.0.0.1"), "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());

/** @param {string} user */
function signIn(user) {
  const authorization = crypto.randomUUID();
  sessions.set(authorization, user);
  const worker = () => new Worker(new URL("./worker.js", import.meta.url), { workerData: { serverKey } });
  const options = { endpoint, allowLoopback: true, worker };
  // A real device keeps its keys and chats, with `storage: { path }`.
  return openAccount(`http://127.0.0.1:${port}`, { authorization }, { ...options, storage: "memory" });
}

/** @typedef {Awaited<ReturnType<typeof signIn>>} Device */

/** @type {(from: Device, user: string, text: string, to: Device) => Promise<void>} */
async function say(from, user, text, to) {
  const group = await from.chatWith(user);
  if (!group) throw new Error("This device is not in the chat yet.");
  await from.mls.confirmed(group, (await from.mls.send(group, text)).number);
  for await (const message of to.mls.replay()) {
    if (message.kind !== "application" || new TextDecoder().decode(message.content) !== text) continue;
    const { members } = await to.mls.groupInfo(group);
    console.log(`${userOf(message.sender)}: ${text} (${members.map(userOf).sort()})`);
    break;
  }
}

const [laptop, bob] = await Promise.all([signIn("alice"), signIn("bob")]);
await say(laptop, "bob", "hello", bob);

const phone = await signIn("alice");
console.log("the phone's chat:", await phone.chatWith("bob"));
await say(bob, "alice", "welcome, phone", phone);

await phone.revoke(laptop.installation);
await say(phone, "bob", "I lost my laptop", bob);
console.log(`Bob has ${(await bob.mls.groups()).length} chat`);

await Promise.all([laptop, phone, bob].map(({ mls }) => mls.close()));
server.close();

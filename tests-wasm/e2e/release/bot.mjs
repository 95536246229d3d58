/** Runs one action in Node on a storage folder, and prints its result: node bot.mjs ORIGIN ACTION JSON_ARGUMENTS */
import { Worker } from "node:worker_threads";
import { issueTopicsToken } from "remuda/admin";
import { openMls } from "remuda/streaming/mls";
import { signedActions } from "../pages/release/signed.js";

const [origin, action, list] = process.argv.slice(2);

const openInstallation = (endpoint, user) =>
  openMls({
    endpoint,
    allowLoopback: true,
    authorization: async () => `Bearer ${await issueTopicsToken({ secret: process.env.REMUDA_TOPICS_SECRET, user })}`,
    worker: () => new Worker(new URL("../support/mls-thread.mjs", import.meta.url)),
    storage: { path: `mls-${user}` },
    identity: user,
  });

/** Sends a message to the group of two installations, and resolves to all that the receiver then has. */
async function converse(endpoint, words) {
  const [sender, receiver] = [await openInstallation(endpoint, "sender"), await openInstallation(endpoint, "receiver")];
  try {
    let [group] = await sender.groups();
    if (!group) {
      await receiver.publishKeyPackage();
      group = await sender.createGroup();
      await sender.confirmed(group, (await sender.addMembers(group, [(await receiver.self()).installation])).number);
    }
    await sender.confirmed(group, (await sender.send(group, words)).number);
    const texts = [];
    for await (const message of receiver.replay()) {
      if (message.kind === "application") texts.push(new TextDecoder().decode(message.content));
      if (texts.includes(words)) return texts;
    }
  } finally {
    await Promise.all([sender.close(), receiver.close()]);
  }
}

const actions = { ...signedActions(origin, { storage: { path: "bot" } }), converse };
console.log(JSON.stringify((await actions[action](...JSON.parse(list))) ?? null));

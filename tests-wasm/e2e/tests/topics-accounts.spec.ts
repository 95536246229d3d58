/** `examples/accounts` on `remuda-provider --topics`. */
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { ed25519 } from "@noble/curves/ed25519.js";
import { openMls } from "remuda/streaming/mls";
import { statement } from "../../../examples/accounts/certificate.js";
import { FULL } from "../../support/machine.mjs";
import { expect, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { bearer, hostTopics, SECRET } from "../support/topics-host.js";

const EXAMPLE = join(ROOT, "examples/accounts");

test("the accounts example adds and revokes a device in the one chat of two users", async ({ programs }) => {
  const { url } = await hostTopics(programs);
  const ended = await programs.run([process.execPath, join(EXAMPLE, "demo.js"), url], { REMUDA_TOPICS_SECRET: SECRET });
  expect([ended.code, ...ended.stdout.trim().split("\n")], ended.stderr).toEqual([
    0,
    "alice: hello (alice,bob)",
    "the phone's chat: null",
    "bob: welcome, phone (alice,alice,bob)",
    "alice: I lost my laptop (alice,bob)",
    "Bob has 1 chat",
  ]);
});

test("the example's rules refuse a copied certificate and a third user, and let a user leave", async ({ programs }) => {
  test.skip(!FULL, "runs with --full");
  const { url } = await hostTopics(programs);
  const { secretKey, publicKey: serverKey } = ed25519.keygen();
  const open = async (user: string, certified?: string, script = join(EXAMPLE, "worker.js")) => {
    const sign = (id: string) => Buffer.from(ed25519.sign(statement(certified ?? id, user), secretKey)).toString("hex");
    const mls = await programs.own(
      openMls({
        endpoint: url,
        allowLoopback: true,
        storage: "memory",
        authorization: () => bearer(user),
        worker: () => new Worker(script, { workerData: { serverKey }, execArgv: [] }),
        identity: (installation) => JSON.stringify({ user, signature: sign(installation) }),
      }),
    );
    await mls.publishKeyPackage();
    return { mls, id: (await mls.self()).installation };
  };
  const [alice, bob, carol] = await Promise.all([open("alice"), open("bob"), open("carol")]);
  const copy = await open("bob", bob.id, join(ROOT, "tests-wasm/e2e/support/mls-thread.mjs"));
  const group = await alice.mls.createGroup();
  await alice.mls.confirmed(group, (await alice.mls.addMembers(group, [bob.id])).number);
  const refused = { code: "processor/not-allowed" };
  for (const { id } of [copy, carol]) await expect(alice.mls.addMembers(group, [id])).rejects.toMatchObject(refused);
  await expect(alice.mls.removeMembers(group, [bob.id])).rejects.toMatchObject(refused);
  await expect.poll(() => bob.mls.groups()).toContain(group);
  await bob.mls.leave(group);
  await expect.poll(async () => (await alice.mls.groupInfo(group)).members.length).toBe(1);
});

/** `envelopes: "xmtp"`, judged by Node's Ed25519 and by libxmtp's validator. */
import { createPublicKey, verify } from "node:crypto";
import { FULL } from "../../support/machine.mjs";
import { libxmtpValidator } from "../support/libxmtp.js";
import { BrowserMember } from "../support/mls.js";
import { expect, idsOf, test } from "../support/mls-group.js";

const XMTP = { envelopes: "xmtp" };

/** An MLS vector of less than 16 KiB. */
function vector(bytes: Uint8Array): Buffer {
  return Buffer.of(
    ...(bytes.length < 64 ? [bytes.length] : [0x40 | (bytes.length >> 8), bytes.length & 255]),
    ...bytes,
  );
}

test("both kinds of installation share a signed group, and an older group stays as it is", async ({
  context,
  site,
  connect,
}) => {
  const open = async (identity: string, options = {}): Promise<BrowserMember> =>
    BrowserMember.open(await context.newPage(), site, connect.url, identity, options);
  // A plain identity that looks like XMTP's credential must not be unwrapped.
  const lookalike = "\n\x03bob";
  const [alice, before] = await Promise.all([open("alice", XMTP), open(lookalike)]);
  const plainGroup = await before.call("createGroup");
  await before.page.close();
  const bob = await open(lookalike, XMTP);
  expect(bob.installation).toBe(before.installation);

  const group = await alice.call("createGroup");
  await alice.confirm("addMembers", group, idsOf([bob]));
  await bob.confirm("addMembers", plainGroup, idsOf([alice]));
  await Promise.all([alice.sync(), bob.sync()]);
  await alice.confirm("send", plainGroup, "plain");
  await alice.confirm("updateKeys", group);
  await bob.confirm("send", group, "signed");
  await bob.confirm("addMembers", group, idsOf([alice]));
  await alice.sync();
  await alice.confirm("send", group, "rejoined");
  for (const member of [alice, bob]) {
    await expect.poll(async () => (await member.texts()).sort()).toEqual(["plain", "rejoined", "signed"]);
    const { members } = await member.call("groupInfo", group);
    expect(members.map(({ identity }) => new TextDecoder().decode(identity))).toEqual(["alice", lookalike]);
  }
  await bob.confirm("leave", group);

  const topic = Buffer.from(group, "hex");
  const key = createPublicKey({
    format: "jwk",
    key: { kty: "OKP", crv: "Ed25519", x: topic.subarray(1).toString("base64url") },
  });
  const verdicts = connect.rows
    .filter(({ meta }) => topic.equals(meta.topic.topic))
    .map(({ envelope }) => {
      const { data, senderHmac, shouldPush, signature } = envelope.payload.value;
      const parts = [Buffer.from("xmtp group message"), topic, data, senderHmac].map(vector);
      return verify(null, Buffer.concat([...parts, Buffer.of(Number(shouldPush))]), key, signature);
    });
  expect(verdicts.length).toBeGreaterThanOrEqual(6);
  expect(verdicts).not.toContain(false);
  await expect(alice.call("createGroup", { id: "07".repeat(32) })).rejects.toThrow("client/invalid-argument");
});

test("libxmtp accepts the key package of the option, and no other", async ({ context, site, connect, programs }) => {
  test.skip(!FULL, "runs with --full");
  const validate = await libxmtpValidator(programs, await context.newPage());
  const publishedBy = async (identity: string, options = {}): Promise<[string, Uint8Array]> => {
    const { installation } = await BrowserMember.open(await context.newPage(), site, connect.url, identity, options);
    const row = connect.rows.find(({ meta }) => meta.topic.topic.toString("hex") === `03${installation}`);
    return [installation, row.envelope.payload.value.keyPackageTlsSerialized];
  };
  const [installation, keyPackage] = await publishedBy("alice", XMTP);
  expect(await validate(installation, keyPackage)).toBe("accepted");
  const altered = Uint8Array.of(...keyPackage.subarray(0, -1), keyPackage.at(-1) ^ 1);
  expect(await validate(installation, altered)).toMatch(/signature/i);
  expect(await validate(...(await publishedBy("bob")))).toMatch(/decode/i);
});

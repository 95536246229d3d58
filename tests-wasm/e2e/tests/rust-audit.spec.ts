/** `remuda::audit` gets the three kinds of proof from the self-hosted provider. The package accepts the same bytes. */
import type { Page } from "@playwright/test";
import { verifyLaneProof, verifyReceipt, verifySnapshotAnchor } from "remuda/verify";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";
import { type Team, visit } from "../support/rust-app.js";

const PRIVATE = { encrypted: true, authors: true };
const OTHER = "11".repeat(32);

async function connect(page: Page, isPolling = false) {
  const [providerKey, streamId] = await page.evaluate(async (isPolling) => {
    window.app = await rust.App.connect(isPolling);
    return (await app.verifier()).pins();
  }, isPolling);
  return { providerKey, streamId };
}

/** Checks saved bytes with a pinned verifier. A refusal gives its code. */
function check(page: Page, trust: { providerKey: string; streamId: string }, method: string, ...objects: Uint8Array[]) {
  return page.evaluate(
    ({ trust, method, objects }) => {
      try {
        return String(rust.Checker.pinned(trust.providerKey, trust.streamId)[method](...objects));
      } catch (code) {
        return code;
      }
    },
    { trust, method, objects },
  );
}

const forged = (bytes: Uint8Array) => bytes.map((byte, index) => (index === bytes.length - 40 ? byte ^ 1 : byte));

async function writeNotes(team: Team): Promise<void> {
  const doc = new Y.Doc();
  const provider = new RemudaProvider(await team.join("bob"), "notes", doc, { presence: false });
  await provider.whenSynced;
  doc.getText().insert(0, "Agenda");
  await provider.whenArchived();
  doc.destroy();
}

for (const kind of ["standard", "fast"]) {
  for (const isPolling of [false, true]) {
    test(`each append to a ${kind} stream gives its receipt, polling: ${isPolling}`, async ({ context, programs }) => {
      const team = await startHosted(programs, { ...PRIVATE, class: kind });
      const page = await visit(context, team);
      const trust = await connect(page, isPolling);
      // The answers have the receipts, so none is fetched.
      await page.route("**/range*", (route) => route.abort());
      const sent = await page.evaluate(async () => {
        window.sent = await Promise.all(Array.from({ length: 30 }, (_, index) => app.send("chat", `${index}`)));
        return sent.map((it) => ({ bytes: it.bytes(), digest: it.evidence() }));
      });
      await page.unroute("**/range*");
      const fetched = await page.evaluate(() => Promise.all(sent.map((it) => app.receipt("chat", it))));
      expect(fetched).toEqual(sent.map(({ bytes }) => bytes));

      await team.host.end();
      const auditor = await visit(context, team);
      for (const { bytes, digest } of sent) {
        expect(await check(auditor, trust, "receipt", bytes)).toBe(digest);
        const receipt = { digest, kind: kind === "fast" ? "checkpoint" : "append-receipt" };
        expect(await verifyReceipt(bytes, trust)).toMatchObject({ result: "verified", receipt });
      }
      const [{ bytes }] = sent;
      expect(await check(auditor, trust, "receipt", forged(bytes))).toBe("verify/signature");
      expect(await check(auditor, { ...trust, providerKey: OTHER }, "receipt", bytes)).toBe("verify/signature");
      expect(await check(auditor, { ...trust, streamId: OTHER }, "receipt", bytes)).toBe("verify/stream-mismatch");
    });
  }
}

test("a second tab gets its receipts from the first, and fetches proofs itself", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const [first, second] = [await visit(context, team), await visit(context, team)];
  const trust = await connect(first);
  await first.evaluate(() => app.put("chat", "first"));
  await connect(second);
  await context.route("**/range*", (route) => route.abort());
  const receipt = await second.evaluate(async () => {
    window.sent = await app.send("chat", "second");
    return sent.bytes();
  });
  expect((await verifyReceipt(receipt, trust)).result).toBe("verified");
  await context.unroute("**/range*");
  const frame = await second.evaluate(() => app.laneProof("chat", sent));
  expect(await check(first, trust, "laneProof", frame)).toBe("1");
});

test("a standard stream has no lane proof, and no receipt in another lane", async ({ context, programs }) => {
  const page = await visit(context, await startHosted(programs, { ...PRIVATE, class: "standard" }));
  await connect(page);
  const codes = await page.evaluate(async () => {
    const sent = await app.send("chat", "hello");
    await app.send("other", "hello");
    return Promise.all([app.laneProof("chat", sent), app.receipt("other", sent)].map((it) => it.catch(String)));
  });
  expect(codes).toEqual(["misuse/argument", "client/no-proof"]);
});

test("a lane proof shows a lane's records in a batch, or their absence", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const page = await visit(context, team);
  const trust = await connect(page);
  const [present, absent] = await page.evaluate(async () => {
    await app.send("other", "before");
    window.sent = await app.send("chat", "hello");
    await app.send("chat", "after");
    return Promise.all([app.laneProof("chat", sent), app.laneProof("other", sent)]);
  });
  for (const [frame, records] of [[present, 1] as const, [absent, 0] as const]) {
    expect(await check(page, trust, "laneProof", frame)).toBe(`${records}`);
    expect(await verifyLaneProof(frame, trust)).toMatchObject({ result: "verified", lanes: [{ records }] });
  }
  expect(await check(page, trust, "laneProof", forged(present))).toBe("verify/range-root");
  expect(await check(page, { ...trust, streamId: OTHER }, "laneProof", present)).toBe("verify/stream-mismatch");

  await page.route("**/range*", async (route) => {
    const response = await route.fetch();
    const body = await response.body();
    body.set(forged(present), body.indexOf(Buffer.from(present)));
    await route.fulfill({ response, body });
  });
  expect(await page.evaluate(() => app.laneProof("chat", sent).catch(String))).toBe("verify/range-root");
});

test("a document's snapshot is checked with its anchor, signer and content", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const page = await visit(context, team);
  const trust = await connect(page);
  const later = await page.evaluate(async () => (await app.send("chat", "hello")).bytes());
  expect(await page.evaluate(() => app.snapshot("notes"))).toBeUndefined();
  await writeNotes(team);
  expect(await page.evaluate(() => app.checkAsManual())).toBe(1);
  const { manifest, receipt, content, signer } = await page.evaluate(async () => {
    const { manifest, receipt, content, signer } = await app.snapshot("notes");
    return { manifest, receipt, content, signer };
  });

  expect(await check(page, trust, "anchor", manifest, receipt)).toBe("[Signer, ContentHash, Content, Chain, NoFork]");
  expect(await check(page, trust, "snapshot", manifest, receipt, content, signer)).toBe("[Content, Chain, NoFork]");
  const report = await verifySnapshotAnchor(
    { manifest, receipt, bytes: content },
    { ...trust, applicationKey: signer },
  );
  expect(report.result).toBe("verified");
  expect(await check(page, trust, "anchor", manifest, later)).toBe("verify/snapshot-anchor");
  expect(await check(page, trust, "anchor", manifest, forged(receipt))).toBe("verify/signature");
  expect(await check(page, trust, "snapshot", forged(manifest), receipt, content, signer)).toBe("verify/signature");
  expect(await check(page, trust, "snapshot", manifest, receipt, forged(content), signer)).toBe("verify/snapshot-hash");

  // The provider answers for another document with this snapshot, and then with a changed one.
  const [answer] = await Promise.all([page.waitForResponse("**/get"), page.evaluate(() => app.snapshot("notes"))]);
  const body = await (await context.request.post(answer.url(), { data: answer.request().postDataBuffer() })).body();
  const fetchSnapshot = (name: string) => page.evaluate((name) => app.snapshot(name).catch(String), name);
  await page.route("**/get", (route) => route.fulfill({ body, headers: { "access-control-allow-origin": "*" } }));
  expect(await fetchSnapshot("other")).toBe("admission/snapshot-expectation");
  body[body.indexOf(Buffer.from(content))] ^= 1;
  expect(await fetchSnapshot("notes")).toBe("verify/snapshot-hash");
  await page.route("**/get", (route) => route.abort());
  expect(await fetchSnapshot("notes")).toBe("client/snapshot-store");
});

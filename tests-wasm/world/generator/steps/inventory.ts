/** The owner asks about its tenants, grants and history. Each answer must agree with the model. */
import { collect } from "../../support/demo-user.js";
import { MemoryState } from "../../support/team.js";
import { reflects } from "../checks/assurances.js";
import { isOwed } from "../excuses.js";
import { describe, TEXTS } from "../model.js";
import { hasDocument } from "./owner.js";
import { codeOf, type Probe, probing } from "./probe.js";
import type { StepKind } from "./step.js";

async function takeStock({ stage, tenant, owner: { admin, options }, stream, check }: Probe): Promise<void> {
  const { streamId } = (await stream.read()).stream;
  const { node } = tenant;
  const listed = (await admin.listTenants(options(tenant))).find(({ name }) => name === tenant.name);
  check("listTenants", [listed?.status, listed?.streamId], ["active", streamId]);
  const { encrypted } = (await admin.readStream({ node, streamId })).stream;
  check("readStream", encrypted, stage.features.has("encrypted"));
  const hasFile = stage.model.of(tenant, "file").some((it) => it.durableAtMs && isOwed(stage, it));
  const usages = {
    usage: await stream.usage(),
    readUsage: await admin.readUsage({ node, streamId }),
    listStreams: (await admin.listStreams({ node })).find((it) => it.streamId === streamId),
  };
  for (const [name, usage] of Object.entries(usages))
    check(name, [usage?.streamId, usage?.status, !hasFile || usage?.fileBytes > 0], [streamId, "active", true]);
  const removed = (await stream.members()).filter(({ isRemoved }) => isRemoved).map(({ user }) => user);
  const unlisted = [...tenant.removals.keys()].filter((user) => !removed.includes(user));
  check("members", unlisted, []);
}

/** The three ways to sign a grant give one that verifies, and the derived keys are those in use. */
async function signGrants({ stage, owner: { admin, process }, stream, check }: Probe): Promise<void> {
  const { remuda } = process.imports;
  const { adminSeed, root } = stage.site.keys;
  const request = {
    user: "robot",
    verbs: ["REPLAY"] as const,
    holderKey: (await remuda.generateHolderKey()).publicKey,
    memberKey: (await remuda.generateMemberKey()).publicKey,
  };
  const answer = await stream.access(request);
  const at = { context: stream.context, stream: (await stream.read()).stream };
  const grants = [Buffer.from(answer.grant, "hex"), await stream.issueGrant(request)];
  // `owner-calls.ts` judges a stream that has kept an earlier admin key.
  if (!stage.model.had("lie", "owner")) {
    check("derivePublicKey", at.stream.adminKey.endsWith(await admin.derivePublicKey(adminSeed)), true);
    grants.push(await admin.issueGrant({ ...at, adminSeed }, request));
  }
  for (const grant of grants) {
    check("verifyGrant", (await admin.verifyGrant(grant, at)).verbs, request.verbs);
    grant[grant.length - 9] ^= 1;
    check("verifyGrant:changed", await codeOf(() => admin.verifyGrant(grant, at)), "verify/signature");
  }
  for (const { generation, key } of answer.dataKeys ?? []) {
    const derived = await admin.deriveDataKey({ root, streamId: answer.streamId, generation: BigInt(generation) });
    check("deriveDataKey", Buffer.from(derived).toString("hex"), key);
  }
}

/** A server reads through the position of a message that a page has shown. It must end, also if that record is gone. */
async function readThrough({ stage, tenant, stream, check }: Probe): Promise<void> {
  const { model, tabs } = stage;
  const pages = [...tabs.values()].filter((it) => it.tenant === tenant && !model.had("lie", it.device));
  const last = pages.find(({ messages }) => messages.length > 0)?.messages.at(-1);
  const item = model.items.get(last?.data);
  if (!item) return;
  const client = await stream.connect();
  const chat = await client.messages("chat", { through: last.position });
  const mayBeGone = item.mayExpire || item.mayExpireEarly || item.loss || item.records.some(({ isLost }) => isLost);
  try {
    const read = await collect(chat);
    if (!mayBeGone && !item.deletion) check("through", read.at(-1)?.data, item.text);
  } catch (thrown) {
    // A restore can lose a whole successor. A client cannot tell its positions from those of another tenant.
    const isOfLostStream = item.records.some((it) => it.isLost && it.stream !== client.session.streamId);
    const codes = ["client/stream-rolled-back", ...(isOfLostStream ? ["client/invalid-argument"] : [])];
    if (!mayBeGone || !codes.includes(thrown.code)) throw thrown;
  }
  // No later record ends the read of an empty lane. It may end with a proof or a gap, or be refused.
  const ending = await codeOf(async () => collect(await client.messages("unused", { through: last.position })));
  check("through:other-lane", ["ok", "client/invalid-argument", "client/stream-rolled-back"].includes(ending), true);
}

/** The document of now has every edit, and the one from before its tenant has none. */
async function readPast({ stage, tenant, owner, stream, check }: Probe): Promise<void> {
  if (!hasDocument(stage, tenant)) return;
  const textsAt = async (atMs: number): Promise<Set<string>> => {
    const { doc } = await owner.process.imports.keeper.readDocumentAt(stream, "page", atMs);
    return new Set([...doc.getMap().keys(), doc.getText("text")].join().match(TEXTS));
  };
  const logged = stage.model.of(tenant, "edit").filter((it) => it.durableAtMs && isOwed(stage, it));
  // A provider's clock that was ahead has dated some edits later than now.
  const texts = await textsAt(stage.model.had("clock", "provider") ? Number.MAX_SAFE_INTEGER : stage.world.now);
  check("readDocumentAt:now", logged.filter((it) => !reflects(texts, it)).map(describe), []);
  check("readDocumentAt:before", await textsAt(0), new Set());
}

/** A keeper archives the edit of an author who has left. */
async function keep({ stage, owner, stream, check, guest }: Probe): Promise<void> {
  const { keeper, yjs } = owner.process.imports;
  const name = `draft ${stage.world.now}`;
  const { tab, client } = await guest();
  const page = new tab.imports.yjs.RemudaProvider(client, name, new tab.imports.Y.Doc());
  page.doc.getText().insert(0, "left behind");
  await page.whenDurable();
  tab.crash();
  // The page may have sent a record as it crashed. A keeper's first round covers only what is durable by then.
  await stage.world.sleep(1_000);
  const server = await stream.connect();
  const { document } = await yjs.lanesOf(server, name);
  const isArchived = async (): Promise<boolean> => (await yjs.documentHeads(server, [document]))[0].isArchived;
  if (await isArchived()) return;
  const stop = new AbortController();
  void stage.world.timer(5_000).then(() => stop.abort());
  await keeper.keepDocuments(server, { signal: stop.signal, onSnapshot: (lane) => lane === document && stop.abort() });
  check("keepDocuments", await isArchived(), true);
}

/** A stream beside the tenants outlasts a failed migration, and is then closed. */
async function retireStream({ tenant, owner: { admin, options }, check }: Probe): Promise<void> {
  const spare = { ...options(tenant), keys: admin.generateOwnerKeys(), state: new MemoryState() };
  const from = await admin.createStream({ ...spare, name: "spare" });
  const to = await admin.createStream({ ...spare, name: "target" });
  const derived = await admin.deriveStreamId({ context: from.context, owner: spare.keys.owner, name: "spare" });
  check("deriveStreamId", derived, from.streamId);
  const admit = (): Promise<string> =>
    codeOf(async () => {
      const key = await admin.derivePublicKey(spare.keys.adminSeed);
      await from.issueGrant({ holderKey: key, memberKey: key });
    });
  const copy = (): Promise<never> => Promise.reject(new Error("The copy has failed."));
  const [{ status }] = await Promise.allSettled([admin.migrateStream({ from, to, copy, redirect() {} })]);
  check("migrateStream:failed", [status, await admit()], ["rejected", "admin/migrating"]);
  await admin.cancelMigration(from);
  check("cancelMigration", await admit(), "ok");
  await from.addMember({ user: "unlisted" });
  await from.confirmMembers(["listed"]);
  const admitted = (await from.members()).flatMap(({ user, isRemoved }) => (isRemoved ? [] : user));
  check("confirmMembers", admitted, ["listed"]);
  await from.closeStream();
  await to.submit({ type: "CloseStream", streamId: to.streamId });
  check("closeStream", [(await from.usage()).status, (await to.usage()).status], ["closed", "closed"]);
  await Promise.all([from.deleteStream(), to.deleteStream()]);
}

export const INVENTORY_STEPS: Record<string, StepKind> = {
  takeStock: probing(takeStock),
  signGrants: probing(signGrants),
  retireStream: probing(retireStream),
  readThrough: probing(readThrough),
  readPast: probing(readPast, "fast"),
  keep: probing(keep, "fast"),
};

/** Each option that changes who may read or write, given to a guest who then tries both. */
import type { AccessOptions } from "remuda";
import { collect } from "../../support/demo-user.js";
import { openDocument, put } from "../../support/team.js";
import { APP } from "../../support/world.js";
import { GUEST, WITHDRAWAL_MS } from "../site.js";
import { codeOf, type Probe, probing } from "./probe.js";
import type { StepKind } from "./step.js";

async function narrowRights({ stage, stream, check, guest, openTwice }: Probe): Promise<void> {
  const lane = `desk ${stage.world.now}`;
  const { tab, client } = await guest({
    lanes: [lane],
    documents: ["memo"],
    closeLanes: false,
    ttlMs: 600_000,
    maxMessageBytes: 1_000,
  });
  await put(client, "mine", lane);
  check("lanes:write", await codeOf(() => put(client, "foreign", "log")), "provider/lane-scope-denied");
  check("maxMessageBytes", await codeOf(() => put(client, "x".repeat(1_001), lane)), "provider/message-too-large");
  const reading = await codeOf(() => client.subscribe({ lanes: ["chat"], from: "start" }).caughtUp());
  check("lanes:read", reading.split("/")[1], "lane-scope-denied");
  check("closeLanes", await codeOf(() => client.closeLane(lane)), "provider/verb-denied");
  if (stage.features.has("fast")) {
    await openDocument(tab.imports, client, "memo").whenSynced;
    const foreign = openDocument(tab.imports, client, "page");
    check("documents", [await codeOf(() => foreign.whenProven()), foreign.text], ["provider/lane-scope-denied", ""]);
  }

  const generation = async (): Promise<bigint> => (await stream.read()).stream.authorizationGeneration;
  const before = await generation();
  stage.site.guest = { verbs: ["CONSUME", "REPLAY"] };
  const roles: string[] = [];
  (await client.access()).addEventListener("change", ({ detail }) => roles.push(detail.role));
  await client.renew();
  check("access", roles, ["viewer"]);
  check("verbs", await codeOf(() => put(client, "late", lane)), "provider/verb-denied");
  if (stage.features.has("fast")) {
    const memo = await openTwice({ tab, client }, "memo");
    await memo.whenSynced;
    check("verbs:edit", await codeOf(() => memo.type("refused").whenDurable()), "provider/verb-denied");
    await memo.discardEdits();
    check("discardEdits", [memo.text, memo.pendingDurable], ["", 0]);
  }
  check("countUnsent", await tab.imports.remuda.countUnsent(), { appends: 3, documents: 0, files: 0 });
  await stage.world.timer(WITHDRAWAL_MS);
  check("verbs:revoked", (await generation()) > before, true);
  stage.site.guest = "forbidden";
  check("forbidden", await codeOf(() => client.renew()), "client/access-denied");
}

/** On an encrypted stream, a new device with `history: false` reads only what follows the last rotation. */
async function withoutHistory({ stage, tenant, stream, check, guest }: Probe): Promise<void> {
  const lane = `minutes ${stage.world.now}`;
  // This rotates the key too, so it comes before the record that `revokeGrants` must hide.
  if (stage.features.has("authors")) await stage.model.during("revocation", tenant.name, stream.upgradeAuthors());
  const writer = await stream.connect();
  await put(writer, "1", lane);
  await writer.close();
  await stage.model.during("revocation", tenant.name, stream.revokeGrants());
  const { client } = await guest({ history: false });
  await put(client, "2", lane);
  const read: unknown[] = [];
  for await (const { data } of await client.messages(lane)) {
    read.push(data);
    if (data === 2) break;
  }
  check("history", read, stage.features.has("encrypted") ? [2] : [1, 2]);
}

/** The options for a device that users share decide what a page shows and sends without the endpoint. */
async function sharedDevice({ stage, check, guest }: Probe): Promise<void> {
  let { tab, client } = await guest({ sessionId: "first" });
  const reload = async (options?: AccessOptions): Promise<void> => {
    tab = await tab.reload();
    client = await tab.imports.remuda.connect("/acme", options);
  };
  await put(client, "online", "log");
  check("credentials", await codeOf(() => reload({ credentials: "omit" })), "client/access-denied");
  tab.device.setOnline(false);
  check("unconfirmed", await codeOf(() => reload({ unconfirmed: "hide" })), "client/access-unreachable");
  check("user", await codeOf(() => reload({ user: "another" })), "client/access-unreachable");
  await reload({ offline: true });
  check("offline", (await client.access()).user, GUEST);
  await reload();
  const { messageId } = await client.append({ lane: "log", payload: "disputed" });
  await tab.close();
  tab.device.setOnline(true);
  stage.site.guest = { sessionId: "second" };
  let questions = 0;
  const onDisputed = (): boolean => {
    questions += 1;
    return false;
  };
  await reload({ onDisputed });
  await put(client, "confirmed", "log");
  const kept = (await collect(client.outbox())).filter((it) => it.messageId === messageId && it.state !== "failed");
  check("sessionId", [questions, kept], [1, []]);
}

async function removeEverywhere({ stage, tenant, owner, check, guest }: Probe): Promise<void> {
  const { client } = await guest();
  const set = owner.set(tenant.node);
  await stage.model.during("revocation", tenant.name, set.removeMember(GUEST));
  check("StreamSet.removeMember", await codeOf(() => client.renew()), "client/access-denied");
  await set.addMember({ user: GUEST });
  await put((await guest()).client, "back", "log");
}

async function otherOrigins({ owner, stream, check }: Probe): Promise<void> {
  const handler = owner.admin.accessHandler({ stream, authorize: () => null, origins: ["https://*.example.com"] });
  const allowed = async (origin: string): Promise<string | null> => {
    const { headers } = await handler(new Request(`${APP}/access`, { method: "OPTIONS", headers: { origin } }));
    return headers.get("access-control-allow-origin");
  };
  check("origins:listed", await allowed("https://app.example.com"), "https://app.example.com");
  check("origins:other", await allowed("https://app.example.org"), null);
}

export const ADMISSION_STEPS: Record<string, StepKind> = {
  narrowRights: probing(narrowRights),
  withoutHistory: probing(withoutHistory),
  sharedDevice: probing(sharedDevice),
  removeEverywhere: probing(removeEverywhere),
  otherOrigins: probing(otherOrigins),
};

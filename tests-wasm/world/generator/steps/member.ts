/** What a dishonest member does with the rights of its grant. Mallory is an editor, and Victor a viewer. */
import type { Remuda } from "remuda";
import { pack } from "../../../../pkg/src/documents/content.js";
import { encode, UPDATE } from "../../../../pkg/src/documents/message.js";
import { publishSnapshot } from "../../support/false-snapshot.js";
import { forge } from "../../support/forgery.js";
import { APP } from "../../support/world.js";
import type { Item } from "../model.js";
import { rawClient } from "../raw-client.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import { edit } from "./editor.js";
import { hasDocument, OWNER_STEPS, restoreDocument } from "./owner.js";
import { QUEUE } from "./queue.js";
import type { StepKind } from "./step.js";
import { send } from "./user.js";

const MEMBERS = ["m", "m", "v"];
const LANES = ["chat", "other"];

const ROLES = ["viewer", "former"];

type Signer = Awaited<ReturnType<typeof signerOf>>;
type Misuse = (stage: Stage, visit: Visit, lane: string) => Promise<unknown>;

/** `other` is the document's lane on a fast stream, and the queue's on a standard one. */
const misuse =
  (action: Misuse): StepKind["run"] =>
  async (stage, member, name = "other") => {
    const visit = await stage.use(member);
    if (visit) visit.isDishonest = true;
    stage.model.note("litter", "acme");
    await visit?.attempt("misuse", async () => {
      const { client, tab, page } = visit;
      const isDocument = name === "other" && page;
      const lane = isDocument
        ? (await tab.imports.yjs.lanesOf(client, "page")).document
        : await client.lane(name === "chat" ? name : QUEUE.lane);
      await Promise.race([action(stage, visit, lane), stage.lasting("always")]);
    });
  };

/** `send` fails without a session. */
async function connected(client: Remuda): Promise<Remuda> {
  while (client.status.connection !== "open")
    await new Promise((resolve) => client.addEventListener("status", resolve, { once: true }));
  return client;
}

/** Signs with the key and the certificate of a device's latest answer, whatever its rights are now. */
async function signerOf({ site }: Stage, { tab, device }: Visit) {
  const [answer, { privateKey }] = [site.answers.get(`${device}/acme`), await tab.imports.remuda.holderKey()];
  return (lane: string, messageId: string, kind: number, content: Uint8Array): Uint8Array =>
    forge(answer, privateKey, { lane, messageId, kind, content });
}

function editOf({ tab }: Visit, { text }: Item): Uint8Array {
  const { Y } = tab.imports;
  const doc = new Y.Doc();
  doc.getMap().set(text, true);
  return encode(UPDATE, [], Y.encodeStateAsUpdate(doc));
}

/**
 * Mallory publishes what Victor or Fred has signed without the right, as a dishonest provider would.
 * Fred is an editor until this step makes him a viewer. His device never asks the endpoint again.
 */
const smuggling =
  (
    publish: (client: Remuda, visit: Visit, lane: string, item: Item, sign: Signer) => Promise<unknown>,
  ): StepKind["run"] =>
  async (stage, role, name) => {
    const { site, model, features } = stage;
    if (!features.has("authors")) return;
    const device = role === "former" ? "f" : "v";
    const signer = await stage.use(device);
    if (!signer || !site.answers.has(`${device}/acme`)) return;
    const sign = await Promise.race([signerOf(stage, signer), stage.lasting("always")]);
    if (!sign) return;
    if (role === "former") {
      await signer.tab.close();
      if (!(await OWNER_STEPS.changeRole.run(stage, "acme", "server1", signer.user, "viewer"))) return;
    }
    await misuse(async (_, visit, lane) => {
      const item = Object.assign(model.add(name === "chat" ? "message" : "edit", signer), { isUnauthorized: true });
      await publish(await connected(await rawClient(stage, visit)), visit, lane, item, sign);
    })(stage, "m", name);
  };

export const MEMBER_STEPS: Record<string, StepKind> = {
  repeat: {
    args: [MEMBERS, LANES],
    run: misuse(async (stage, visit, lane) => {
      const client = await rawClient(stage, visit);
      for await (const item of client.subscribe({ lanes: [lane], from: "start", onGap: "accept" })) {
        if (item.record !== "application" || !item.payload) continue;
        const original = [...stage.model.items.values()].find(({ text }) => Buffer.from(item.payload).includes(text));
        if (original) original.isRepeated = true;
        await client.send({ lane, payload: item.payload, messageId: item.messageId }).catch((error) => {
          // The provider refuses an id that this member has chosen before.
          if (error.code !== "provider/idempotency-conflict") throw error;
        });
        break;
      }
      await client.close();
    }),
  },
  litter: {
    args: [MEMBERS, LANES, ["signed", "unsigned"]],
    run: (stage, member, name, signing) =>
      misuse(async (_, visit, lane) => {
        const client = signing === "signed" ? visit.client : await rawClient(stage, visit);
        await (await connected(client)).send({ lane, payload: Uint8Array.of(0, 1, 200, 7, 7, 7) });
      })(stage, member, name),
  },
  closeLane: { args: [MEMBERS, LANES], run: misuse((_, { client }, lane) => client.closeLane(lane)) },
  snapshot: {
    args: [MEMBERS, LANES],
    streamClass: "fast",
    run: misuse(async (_, { client, tab }, document) => {
      const room = { document, awareness: await client.lane("log") };
      const page = new tab.imports.yjs.RemudaProvider(client, room, new tab.imports.Y.Doc(), { presence: false });
      await page.whenSynced.then(() => page.whenArchived()).finally(() => page.destroy());
    }),
  },
  /** Mallory replaces the document's snapshot by an empty one, and the owner restores the document. */
  overwrite: {
    args: [],
    streamClass: "fast",
    run(stage) {
      const { model, site, world } = stage;
      if (!hasDocument(stage, model.tenants.acme) || site.isPending("overwrite")) return false;
      const entry = { name: "overwrite" };
      const spoilAndRepair = async (): Promise<void> => {
        site.pending.add(entry);
        await Promise.race([
          misuse((_, { client }, lane) => publishSnapshot(client, lane))(stage, "m"),
          stage.lasting("always"),
        ]);
        await stage.lasting(3_000);
        while (site.isPending("restore the document in acme")) await world.timer(500);
        await restoreDocument(stage, "acme", "command");
        // The manual says that a move takes the false snapshot for the edits that it covers.
        for (const item of model.tenants.acme.documentMove ? model.of(model.tenants.acme, "edit") : [])
          item.loss ??= "false-snapshot";
        site.pending.delete(entry);
      };
      return model.during("overwrite", "acme", spoilAndRepair());
    },
  },
  takeId: {
    args: [MEMBERS],
    streamClass: "fast",
    run: misuse(async (stage, visit) => {
      const { page } = visit;
      const victim = stage.visits.find(({ device, tenant }) => "ab".includes(device) && tenant.name === "acme");
      // Without authors, any member can write as another.
      if (!victim || !stage.features.has("authors")) return;
      await page.whenSynced;
      visit.isSpoiled = true;
      const client = victim.page.doc.clientID;
      stage.model.takenIds.push({ client, clock: visit.tab.imports.Y.getState(page.doc.store, client) });
      page.doc.clientID = client;
      page.doc.getText("unused").insert(0, "x".repeat(20));
      await page.whenDurable();
    }),
  },
  orphan: {
    args: [MEMBERS],
    streamClass: "fast",
    run: misuse(async (_, { client }, lane) =>
      (await connected(client)).send({
        lane,
        payload: encode(UPDATE, [], Uint8Array.of(1, 1, 7, 5, 0x84, 7, 4, 1, 97, 0)),
      }),
    ),
  },
  smuggle: {
    args: [ROLES, LANES],
    run: smuggling((client, visit, lane, item, sign) => {
      const messageId = item.text.replace(/\D/g, "").padStart(64, "0");
      const content = item.kind === "edit" ? editOf(visit, item) : Buffer.from(JSON.stringify(item.text));
      return client.send({ lane, messageId, payload: sign(lane, messageId, 0, content) });
    }),
  },
  smuggleSnapshot: {
    args: [ROLES],
    streamClass: "fast",
    run: smuggling(async ({ worker }, visit, lane, item, sign) => {
      const { checkpoint, generation } = await worker.call("heads", [{ lanes: [] }]);
      if (!checkpoint) return;
      const signed = sign(lane, "0".repeat(64), 2, pack([[editOf(visit, item), 0]]));
      await worker.call("putSnapshot", [
        lane,
        await worker.call("sealSnapshot", [lane, checkpoint.receipt, signed, generation]),
      ]);
    }),
  },
  lease: {
    args: [["v"]],
    streamClass: "standard",
    run: misuse(async (_, { client }) => {
      for await (const _delivery of client.group({ ...QUEUE, prefetch: 16 }));
    }),
  },
  /** Mallory's device keeps its keys and its grant. The provider serves it from the second history. */
  collude: {
    args: [],
    needs: ["fork", "remove", "split"],
    run(stage) {
      if (!stage.liar.fork || !stage.site.answers.has("m/acme")) return false;
      stage.liar.lies.add({ victim: "m", about: "all", manner: "fork", random: stage.world.random });
      stage.device("m").link.cut(APP);
      stage.model.note("fork", "m");
      stage.model.begin("outage", "m");
      // This device never reaches the endpoint again, so nothing is owed to its writes.
      stage.model.begin("lie", "m");
      return stage.load("m").then(() =>
        misuse(async (_, visit) => {
          await (visit.page ? edit(stage, visit) : send(stage, visit));
          await visit.page?.whenArchived();
        })(stage, "m"),
      );
    },
  },
};

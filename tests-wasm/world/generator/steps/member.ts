/** What a dishonest member does with the rights of its grant. Mallory is an editor, and Victor a viewer. */
import type { Remuda } from "remuda";
import { APP } from "../../support/world.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";
import type { StepKind } from "./step.js";
import { edit, QUEUE, send } from "./user.js";

const MEMBERS = ["m", "m", "v"];
const LANES = ["chat", "other"];

type Misuse = (stage: Stage, visit: Visit, lane: string) => Promise<unknown>;

/** `other` is the document's lane on a fast stream, and the queue's on a standard one. */
const misuse =
  (action: Misuse): StepKind["run"] =>
  async (stage, member, name = "other") => {
    const visit = await stage.use(member);
    await visit?.attempt(async () => {
      const { client, tab, page } = visit;
      const isDocument = name === "other" && page;
      const lane = isDocument
        ? (await tab.imports.yjs.lanesOf(client, "page")).document
        : await client.lane(name === "chat" ? name : QUEUE.lane);
      await Promise.race([action(stage, visit, lane), stage.lasting("always")]);
    });
  };

/** A client with explicit options. It neither signs nor checks authors. */
async function rawClient({ site }: Stage, { tab, device }: Visit): Promise<Remuda> {
  const { remuda } = tab.imports;
  const { node, context, streamId, grant, endpoint, dataKeys, ...answer } = site.answers.get(`${device}/acme`);
  const bytes = (hex: string): Uint8Array => new Uint8Array(Buffer.from(hex, "hex"));
  return remuda.connect({
    ...{ node, context, streamId, class: answer.class, grant: bytes(grant), storage: "memory", allowLoopback: true },
    signer: (await remuda.holderKey()).privateKey,
    endpoint: endpoint.replace("http", "ws"),
    dataKeys: dataKeys?.map(({ generation, key }) => ({ generation: BigInt(generation), key: bytes(key) })),
  });
}

export const MEMBER_STEPS: Record<string, StepKind> = {
  repeat: {
    args: [MEMBERS, LANES],
    run: misuse(async (stage, visit, lane) => {
      const client = await rawClient(stage, visit);
      for await (const item of client.subscribe({ lanes: [lane], from: "start", onGap: "accept" })) {
        if (item.record !== "application" || !item.payload) continue;
        await client.send({ lane, payload: item.payload, messageId: item.messageId });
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
        await client.send({ lane, payload: Uint8Array.of(0, 1, 200, 7, 7, 7) });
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
  takeId: {
    args: [MEMBERS],
    streamClass: "fast",
    run: misuse(async (stage, { page }) => {
      const victim = stage.visits.find(({ device, tenant }) => "ab".includes(device) && tenant.name === "acme");
      // Without authors, any member can write as another.
      if (!victim || !stage.features.has("authors")) return;
      await page.whenSynced;
      page.doc.clientID = victim.page.doc.clientID;
      page.doc.getText("unused").insert(0, "x".repeat(20));
      await page.whenDurable();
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
    needs: ["fork", "split", "remove"],
    run(stage) {
      if (!stage.liar.fork || !stage.site.answers.has("m/acme")) return false;
      stage.liar.lies.add({ victim: "m", about: "all", manner: "fork", random: stage.world.random });
      stage.device("m").link.cut(APP);
      return stage.load("m").then(() =>
        misuse(async (_, visit) => {
          await (visit.page ? edit(stage, visit) : send(stage, visit));
          await visit.page?.whenArchived();
        })(stage, "m"),
      );
    },
  },
};

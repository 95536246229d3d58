/** Each kind of unsent work against each event. `pkg/src/unsent/index.ts` describes the life cycle. */
import type { AccessOptions, UnsentCounts } from "remuda";
import { BrowserUser, type Visit } from "../support/browser-user.js";
import { collect } from "../support/demo-user.js";
import { resultOf } from "../support/stored-text.js";
import { refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const NOTHING: UnsentCounts = { appends: 0, documents: 0, files: 0 };
/** What a teammate finds in the stream before any of the work arrives. */
const BEFORE = { text: "Online.", messages: [], files: 0 };

interface Kind {
  make(visit: Visit): Promise<unknown>;
  counted: keyof UnsentCounts;
  arrived: Partial<Record<keyof typeof BEFORE, unknown>>;
  /** The failure that reports its loss when its document is deleted. A message is not part of the document. */
  loss?: string;
}

const EDIT = { counted: "documents", arrived: { text: "Online. Unsent." }, loss: "provider/lane-closed" } as const;

const KINDS: Record<string, Kind> = {
  "an append": {
    make: ({ remuda }) => remuda.append({ lane: "chat", payload: "unsent" }),
    counted: "appends",
    arrived: { messages: ["unsent"] },
  },
  "an edit": { ...EDIT, make: ({ page }) => page.type(" Unsent.").whenStored() },
  "an edit in localStorage": {
    ...EDIT,
    async make({ tab, page }) {
      // Only the microtasks of the keystroke run before the page unloads.
      await Promise.resolve(void page.type(" Unsent."));
      await tab.close();
      expect(Object.keys(tab.device.localStorage).join()).toContain("edits/");
    },
  },
  "a file": {
    async make({ tab, remuda }) {
      const { document: lane } = await tab.imports.yjs.lanesOf(remuda, "page");
      await (await tab.imports.files.fileQueue(remuda)).add("photo", { lane });
    },
    counted: "files",
    arrived: { files: 1 },
    loss: "client/file-not-found",
  },
};

/** Alice's device, on which a closed page has left one item of work. */
class Scene {
  readonly questions: object[] = [];
  readonly failures: string[] = [];

  constructor(
    readonly world: World,
    readonly user: BrowserUser,
    readonly kind: Kind,
  ) {}

  /** A page that starts offline does not know who is signed in, so its work is held. */
  static async start(world: World, kind: Kind, isHeld: boolean): Promise<Scene> {
    const user = await BrowserUser.start(world, { encrypted: true, authors: true });
    user.device.setOnline(!isHeld);
    const visit = await user.open();
    await world.sleep(1_000);
    user.device.setOnline(false);
    await world.sleep(1_000);
    await kind.make(visit);
    // A document copies its edits to the outbox meanwhile.
    await world.sleep(1_000);
    await visit.tab.close();
    user.device.setOnline(true);
    return new Scene(world, user, kind);
  }

  signIn(name: string): void {
    this.user.device.cookie = this.user.team.signIn(name);
  }

  /** A page opens the document and the queue of files, and stays for a while. Its user gives `answer` to any question. */
  async visit(answer?: boolean, options: AccessOptions = {}): Promise<void> {
    const onDisputed = ({ appends, documents }): boolean | undefined => {
      this.questions.push({ appends, documents });
      return answer;
    };
    const { tab, remuda } = await this.user.open({ onDisputed, ...options });
    await tab.imports.files.fileQueue(remuda);
    await this.world.sleep(10_000);
    await tab.close();
  }

  /** A page that opens no document and no queue, and leaves any question open. */
  async connect(): Promise<void> {
    const tab = this.user.device.open();
    const remuda = await tab.imports.remuda.connect("/access", { onDisputed: () => undefined });
    remuda.addEventListener("failure", ({ detail }) => this.failures.push(detail.failure.code));
    await this.world.sleep(10_000);
    await tab.close();
  }

  expectOneQuestion(): void {
    const documents = Number(this.kind.counted === "documents");
    expect(this.questions.splice(0)).toEqual([{ appends: 1 - documents, documents }]);
  }

  async expectCount(count: number): Promise<void> {
    const counts = await this.user.device.open().imports.remuda.countUnsent("alice");
    expect(counts).toEqual({ ...NOTHING, [this.kind.counted]: count });
  }

  async expectInStream(expected: object): Promise<void> {
    const { team } = this.user;
    const [text, ...messages] = await this.user.read();
    await using auditor = await team.join("auditor");
    const files = (await collect(team.node.imports.files.listFiles(auditor))).length;
    expect({ text, messages, files }).toEqual(expected);
  }

  async expectKept(): Promise<void> {
    await this.expectCount(1);
    await this.expectInStream(BEFORE);
  }

  async expectSent(): Promise<void> {
    await this.expectInStream({ ...BEFORE, ...this.kind.arrived });
    await this.expectGone();
  }

  /** It also looks for the leftovers that no count includes. No scene may leave a question unchecked. */
  async expectGone(): Promise<void> {
    await this.expectCount(0);
    const { device } = this.user;
    const database = await resultOf<IDBDatabase>(device.open().realm.scope.indexedDB.open("remuda-documents"));
    const keys = (await resultOf(database.transaction("rows").objectStore("rows").getAllKeys())) as string[][];
    database.close();
    expect(keys.filter(([, kind]) => kind === "disputed" || kind === "queued")).toEqual([]);
    expect(Object.keys(device.localStorage).join()).not.toContain("edits/");
    expect(this.questions).toEqual([]);
  }
}

type Event = (scene: Scene) => Promise<void>;

async function deleteDocument(scene: Scene): Promise<void> {
  const { loss } = scene.kind;
  await scene.user.team.admin.deleteDocument("page");
  await scene.connect();
  if (!loss) return expect(scene.failures).not.toContain(EDIT.loss);
  expect(scene.failures).toContain(loss);
  await scene.expectGone();
}

async function deleteTenant(scene: Scene): Promise<void> {
  const { team, device } = scene.user;
  const connect = (): Promise<string> => refusal(device.open().imports.remuda.connect("/access"));
  const work = `unsent work (1 ${scene.kind.counted.slice(0, -1)})`;
  await team.server.imports.admin.deleteStream(team.owner);
  expect(await connect()).toContain(`${work} is still stored`);
  await scene.expectCount(1);
  expect(await connect()).toContain(`${work} was deleted`);
  await scene.expectGone();
}

/** The work stays held while the device moves to the stream's successor. */
async function disputeAndRecover(scene: Scene): Promise<void> {
  scene.signIn("alice");
  await scene.user.recover();
  await scene.connect();
}

/** These happen to held work and to ready work. */
const EVENTS: Record<string, Event> = {
  async "is counted, and the next page sends it"(scene) {
    await scene.expectKept();
    await scene.visit();
    await scene.expectSent();
  },
  async "moves to the successor of a recovery"(scene) {
    await scene.user.recover();
    await scene.visit();
    await scene.expectSent();
  },
  "meets the deletion of the document": deleteDocument,
  "is named before it goes with its tenant": deleteTenant,
  async "goes with a sign-out"(scene) {
    await scene.user.device.open().imports.remuda.signOut();
    await scene.expectGone();
    await scene.visit();
    await scene.expectInStream(BEFORE);
  },
};

const EVENTS_OF_READY: Record<string, Event> = {
  async "outlasts another user, and needs no question after an offline start"(scene) {
    scene.signIn("bob");
    await scene.visit(true);
    await scene.expectKept();
    scene.signIn("alice");
    scene.user.device.link.cut(scene.user.team.provider.url);
    await scene.connect();
    scene.user.device.setOnline(false);
    await scene.visit();
    scene.signIn("alice");
    scene.user.device.link.restore();
    scene.user.device.setOnline(true);
    await scene.visit(false);
    await scene.expectSent();
  },
};

const EVENTS_OF_HELD: Record<string, Event> = {
  async "stays held without the endpoint, and outlasts another user until its own claims it"(scene) {
    scene.user.team.portal = 503;
    await scene.visit();
    scene.user.team.portal = 0;
    scene.signIn("bob");
    await scene.visit(true);
    await scene.expectKept();
    scene.signIn("alice");
    await scene.visit(true);
    scene.expectOneQuestion();
    await scene.expectSent();
  },
  async "goes when the user disowns it"(scene) {
    scene.signIn("alice");
    const tab = scene.user.device.open();
    await tab.imports.remuda.connect("/access", { onDisputed: () => false });
    await scene.world.sleep(10_000);
    await scene.expectGone();
    await scene.visit();
    await scene.expectInStream(BEFORE);
  },
  async "is claimed after a recovery"(scene) {
    await disputeAndRecover(scene);
    await scene.expectKept();
    await scene.visit(true);
    scene.expectOneQuestion();
    await scene.expectSent();
  },
  async "meets the deletion of the document during a dispute"(scene) {
    scene.signIn("alice");
    await deleteDocument(scene);
  },
  async "meets the deletion of the document during a dispute, after a recovery"(scene) {
    await disputeAndRecover(scene);
    await deleteDocument(scene);
  },
  async "goes with its tenant during a dispute, after a recovery"(scene) {
    await disputeAndRecover(scene);
    await deleteTenant(scene);
  },
};

for (const [name, kind] of Object.entries(KINDS))
  for (const isHeld of [false, true])
    for (const [title, play] of Object.entries({ ...EVENTS, ...(isHeld ? EVENTS_OF_HELD : EVENTS_OF_READY) }))
      test(`${name} that is ${isHeld ? "held" : "ready"} ${title}`, async (world) => {
        await play(await Scene.start(world, kind, isHeld));
      });

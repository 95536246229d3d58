/** Opens spaces as their owner, for moves, erasures and guest links. The tasks of one space share its client and its tree. */
import type { StreamAdmin } from "remuda/admin";
import { whenCurrent } from "../wiki/heads.js";
import { type Move, movePages } from "../wiki/sharing/move-pages.js";
import { openTree, SpaceClient } from "../wiki/sharing/space-client.js";
import { Copies, type Forwardings, type Spaces } from "./copies.js";
import {
  deleteItems,
  formerLanesOfFiles,
  type Item,
  originalsIn,
  type Plan,
  planFile,
  planPage,
  planSpace,
} from "./delete-content.js";
import { erase } from "./erase.js";
import { findSharedPages, includesShared, type Privacy } from "./find-shared.js";
import { Mirror } from "./mirror.js";
import { type Obstacle, verifyCopies } from "./originals.js";
import { rescuePages } from "./rescue.js";
import { eraseRetiredTrees, findTree, type TreeStore } from "./trees.js";

type Task<T> = (client: SpaceClient) => Promise<T>;

type Original = Item & { space: string; doneIn: string };

/** Gives the present facts about the member who deletes. Null if that member may destroy shared pages. */
type PrivacySource = () => Privacy | null;

interface Shared {
  client: Promise<SpaceClient>;
  tasks: number;
  /** The generation of its tree, once that is known. */
  generation?: number;
}

interface Lease {
  client: Promise<SpaceClient>;
  release(hasFailed: boolean): Promise<void>;
}

/** The spaces that may have the copy of a moved page. */
export interface SpaceStreams extends Omit<Spaces, "open"> {
  streamOf(id: string): Promise<StreamAdmin>;
}

export class Documents {
  readonly #open = new Map<StreamAdmin, Shared>();
  readonly #copies: Copies;
  #lastChange: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly trees: TreeStore,
    root: string,
  ) {
    this.#copies = new Copies(root);
  }

  /** Resolves to whether this move has moved its page. */
  move(from: StreamAdmin, to: StreamAdmin, move: Move): Promise<boolean> {
    return this.#inTurn(() => this.#use(from, (source) => this.#use(to, (target) => movePages(source, target, move))));
  }

  /** Erases what a space still has of the pages that have left it. Resolves to the originals that must stay for now. */
  eraseOriginals(stream: StreamAdmin, spaces: SpaceStreams, afterBackups: () => Promise<void>): Promise<Obstacle[]> {
    return this.#inTurn(async () => {
      const { pages, deleted, departures, obstacles } = await this.#use(stream, async (client) => {
        await eraseRetiredTrees(stream, client.remuda, this.trees);
        await client.whenRead();
        const verified = await this.#useSpaces(
          spaces,
          (others) => verifyCopies(client, this.#copies, others),
          ({ obstacles }) => obstacles.length > 0,
        );
        if (verified.pages.length + verified.files.length === 0) return verified;
        // A backup that starts from now on has the copies.
        await afterBackups();
        await erase({ stream, client }, this.trees, {
          ...verified,
          isMove: true,
          remove: (stored) => stream.eraseMoved(stored),
        });
        return verified;
      });
      if (pages.length + deleted.length + departures.length === 0) return obstacles;
      await this.#use(stream, async (client) => {
        await client.whenRead();
        for (const { lane } of pages) client.catalog.finishErasure(lane);
        for (const { lane } of deleted) client.catalog.delete(lane, spaces.deletedBy.get(lane));
        for (const departure of departures) client.files.finishDeparture(departure);
        await client.saveTree();
      });
      return obstacles;
    });
  }

  /** No move starts before `decide` has had the plan. */
  async planDeletion(
    stream: StreamAdmin,
    wanted: { page: string } | { file: string },
    spaces: SpaceStreams,
    privacy: PrivacySource,
    decide: (plan: Plan, originals: Original[], isShared: boolean) => void,
  ): Promise<void> {
    await this.#inTurn(async () => {
      const { plan, isShared } = await this.#use(stream, async (client) => {
        await client.whenRead();
        await whenCurrent(client.tree);
        const plan = await ("page" in wanted ? planPage(client, wanted.page) : planFile(client, wanted.file));
        if ("refusal" in plan) return { plan, isShared: false };
        const shared = await this.#findShared(client, spaces, privacy());
        return { plan, isShared: await includesShared(client, shared, plan.items) };
      });
      decide(plan, await this.#findOriginals(stream, plan, spaces), isShared);
    });
  }

  /** No move starts before `decide` has run. */
  async planSpaceDeletion(
    stream: StreamAdmin,
    spaces: SpaceStreams,
    privacy: PrivacySource,
    decide: (originals: Original[], forwardings: Forwardings, hasShared: boolean) => void,
  ): Promise<void> {
    await this.#inTurn(async () => {
      const { plan, forwardings, shared } = await this.#use(stream, async (client) => {
        await client.whenRead();
        await whenCurrent(client.tree);
        const forwardings = await this.#useSpaces(spaces, (others) => this.#copies.forwardingsFrom(others, client));
        return { plan: planSpace(client), forwardings, shared: await this.#findShared(client, spaces, privacy()) };
      });
      decide(await this.#findOriginals(stream, plan, spaces), forwardings, shared.size > 0);
    });
  }

  /** Checks a space that its last member wants to leave. No move starts before `decide` has run. */
  async planAbandonment(
    stream: StreamAdmin,
    spaces: SpaceStreams,
    privacy: PrivacySource,
    decide: (hasShared: boolean) => void,
  ): Promise<void> {
    const task = async (client: SpaceClient): Promise<Set<string>> => {
      await client.whenRead();
      await whenCurrent(client.tree);
      return this.#findShared(client, spaces, privacy());
    };
    await this.#inTurn(async () => decide((await this.#use(stream, task)).size > 0));
  }

  async #findShared(client: SpaceClient, spaces: SpaceStreams, privacy: Privacy | null): Promise<Set<string>> {
    return privacy ? this.#useSpaces(spaces, (others) => findSharedPages(client, others, privacy)) : new Set();
  }

  /** Copies the pages that have left a deleted space, if a restore has put them back. It lists the spaces in its turn. */
  rescue(stream: StreamAdmin, forwardings: Forwardings, listSpaces: () => SpaceStreams): Promise<void> {
    const task = async (client: SpaceClient): Promise<void> => {
      await client.whenRead();
      await this.#useSpaces(listSpaces(), (others) => rescuePages(client, forwardings, this.#copies, others));
    };
    return this.#inTurn(() => this.#use(stream, task));
  }

  async #findOriginals(deletingIn: StreamAdmin, plan: Plan, { ids, streamOf }: SpaceStreams): Promise<Original[]> {
    if ("refusal" in plan) return [];
    const { formerLanes = [], items } = plan;
    if (formerLanes.length + formerLanesOfFiles(items).length === 0) return [];
    const originals: Original[] = [];
    const filesElsewhere = new Set<string>();
    for (const space of ids) {
      const stream = await streamOf(space);
      await this.#use(stream, async (client) => {
        await client.whenRead();
        // The move has erased them from the present stream.
        const doneIn = stream.streamId;
        originals.push(...originalsIn(client, formerLanes, items).map((item) => ({ ...item, space, doneIn })));
        if (stream !== deletingIn) for (const id of client.files.references.keys()) filesElsewhere.add(id);
      });
    }
    // Another page may have taken the same file along. After a restore, that page needs the original.
    return originals.filter((item) => !("file" in item && filesElsewhere.has(item.file)));
  }

  delete(stream: StreamAdmin, items: Item[]): Promise<void> {
    const task = async (client: SpaceClient): Promise<void> => {
      await eraseRetiredTrees(stream, client.remuda, this.trees);
      await client.whenRead();
      await deleteItems({ stream, client }, this.trees, items);
    };
    return this.#inTurn(() => this.#use(stream, task));
  }

  /** A deletion or a move must not erase the file's other uploads meanwhile. */
  returnFile(stream: StreamAdmin, id: string, content: Blob): Promise<void> {
    const task = async (client: SpaceClient): Promise<void> => {
      await client.whenRead();
      await whenCurrent(client.tree);
      await client.returnFile(id, content);
    };
    return this.#inTurn(() => this.#use(stream, task));
  }

  mirror(from: StreamAdmin, page: string, to: StreamAdmin, mayPublish: () => boolean): Mirror {
    let generation: number;
    const useSource = (task: Task<void>): Promise<void> =>
      this.#use(from, (client) => {
        generation = this.#generationOf(from);
        return task(client);
      });
    // The guest's next request starts a mirror of the new tree.
    return new Mirror(useSource, page, to, () => mayPublish() && generation === this.#generationOf(from));
  }

  /** Opens each other space when it is first needed. */
  async #useSpaces<T>(
    { streamOf, ...listed }: SpaceStreams,
    task: (spaces: Spaces) => Promise<T>,
    isFailure: (result: T) => boolean = () => false,
  ): Promise<T> {
    const leases = new Map<string, Promise<Lease>>();
    const open = async (id: string): Promise<SpaceClient> => {
      const lease = leases.get(id) ?? streamOf(id).then((stream) => this.#lease(stream));
      leases.set(id, lease);
      const client = await (await lease).client;
      await client.whenRead();
      return client;
    };
    let hasFailed = true;
    try {
      const result = await task({ ...listed, open });
      hasFailed = isFailure(result);
      return result;
    } finally {
      // `open` has reported a space that did not open.
      await Promise.allSettled([...leases.values()].map(async (lease) => (await lease).release(hasFailed)));
    }
  }

  /** An erasure replaces the tree, so no move or other erasure may write to it meanwhile. */
  #inTurn<T>(change: () => Promise<T>): Promise<T> {
    const result = this.#lastChange.then(change);
    this.#lastChange = Promise.allSettled([result]);
    return result;
  }

  async #use<T>(stream: StreamAdmin, task: Task<T>): Promise<T> {
    const { client, release } = this.#lease(stream);
    let hasFailed = true;
    try {
      const result = await task(await client);
      hasFailed = false;
      return result;
    } finally {
      await release(hasFailed);
    }
  }

  #lease(stream: StreamAdmin): Lease {
    const known = this.#open.get(stream);
    const isReplaced = known?.generation !== undefined && known.generation !== this.#generationOf(stream);
    const shared = known && !isReplaced ? known : this.#connect(stream);
    this.#open.set(stream, shared);
    shared.tasks++;
    const release = async (hasFailed: boolean): Promise<void> => {
      shared.tasks--;
      // After a failure the client may have halted, so the next task gets a new one.
      if ((hasFailed || shared.tasks === 0) && this.#open.get(stream) === shared) this.#open.delete(stream);
      if (shared.tasks === 0) await (await shared.client).close();
    };
    return { client: shared.client, release };
  }

  #connect(stream: StreamAdmin): Shared {
    const open = async (): Promise<SpaceClient> => {
      const remuda = await stream.connect();
      try {
        const found = this.trees.get(stream.streamId) ?? (await findTree(remuda));
        if (!this.trees.get(stream.streamId)) this.trees.set(stream.streamId, found);
      } catch (error) {
        await remuda.close();
        throw error;
      }
      shared.generation = this.#generationOf(stream);
      return new SpaceClient(remuda, openTree(remuda, shared.generation));
    };
    const shared: Shared = { client: open(), tasks: 0 };
    return shared;
  }

  #generationOf({ streamId }: StreamAdmin): number {
    return this.trees.get(streamId)?.generation ?? 0;
  }
}

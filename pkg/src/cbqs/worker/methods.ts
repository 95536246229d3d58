/** The method table of a stream. A new method needs its Rust export, one entry here, and its public method in the facade. */
import type { PlaceKey } from "../../common/place.js";
import { WorkerError } from "../../common/worker-error.js";
import type { Wrapped } from "../../keys/wrapping.js";
import { bind } from "../../runtime/rpc.js";
import type { MethodsOf, MethodTable } from "../../runtime/service.js";
import type { AccessReply, Admission, ReplyVerdict } from "../access-rules.js";
import type { ListedOrder } from "../erasure-types.js";
import type { ClientEvent, Enqueued, TabMessage } from "../events.js";
import type { GroupMutation, GroupName, Redriven } from "../group-types.js";
import type { PackedPage, Preceding } from "../item-page.js";
import type { Input, NextOrders, OrderPage, OrderReading, Situation, Step } from "../membership-types.js";
import type { AnySpec } from "../options.js";
import type { SharedAnswer } from "../page/shared-answer.js";
import type { ReadRequest, Step as ReadStep } from "../reader-types.js";
import type { ExpectedGeneration, Hydrated, Place } from "../snapshots.js";
import type { HistoryPage, Judgement, LaneCoverage, OpenedSnapshot } from "../store/types.js";
import type { AppendRecord, DataKey, KeyBatch, LaneMutation, SubscriptionSpec } from "../types.js";
import { groupMethods } from "./group-methods.js";
import { askOwner } from "./owner-answer.js";
import type { StreamService } from "./service.js";
import { snapshotMethods } from "./store-methods.js";

const wait = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

function missingKeys(found: PackedPage | Preceding): bigint[] {
  const page = "page" in found ? found.page : found;
  return page.flatMap((it) => ("sealed" in it && it.sealed === "encryption/no-key" ? it.encryptionGeneration : []));
}

export function streamMethods(service: StreamService) {
  const { client, context, authors, subscriptions, appends, held, dataKeys, keyWait, names, sources, lists } = service;
  /** Has the page store the evidence of a failed call. */
  const keep = (thrown: unknown): void => {
    const failure = WorkerError.from(thrown).toFailure();
    if (failure.evidence) context.emit({ type: "evidence", failure } satisfies ClientEvent);
  };
  const refuse = (thrown: unknown): never => {
    keep(thrown);
    throw thrown;
  };
  /** The leader keeps the latest rows in memory. The rows are deleted even if it cannot be asked, as in a halted tab. */
  const forgetInLeader = async (): Promise<void> => {
    if (!context.isLeader) await Promise.allSettled([context.callLeader("pruned")]);
  };
  /** Reads again if a missing key arrives shortly after the start. */
  const withKeys = async <T extends PackedPage | Preceding>(read: () => Promise<T>): Promise<T> => {
    const found = await read();
    const missing = missingKeys(found);
    if (missing.length === 0) return found;
    await keyWait.forRead(() => missing.every((generation) => client.hasDataKey(generation)), false);
    return missing.some((generation) => client.hasDataKey(generation)) ? read() : found;
  };
  /** The first records may have expired since the owner's last answer. */
  const withFreshFloor = <T>(load: () => Promise<T>): Promise<T> =>
    load()
      .catch(refuse)
      .catch(async (thrown: unknown) => {
        if (WorkerError.from(thrown).code !== "client/unexplained-gap") throw thrown;
        service.useGrant(await askOwner(client, context));
        return load().catch(refuse);
      });
  const snapshots = snapshotMethods(client, service.storeAccess, { keep, refuse });
  return {
    idempotent: {
      ...bind(
        client,
        "boundary",
        "outbox",
        "laneId",
        "laneEvent",
        "denies",
        "usage",
        "verifySignature",
        "redirectionSigner",
        "judgeImport",
      ),
      ...bind(authors, "checkAuthors"),
      holders: (claims: { certificateId: string; key: string }[]): Promise<(string | null)[]> => client.holders(claims),
      formerWriters: (ids: string[], lane: string): Promise<[id: string, atMs: number][]> =>
        client.formerWriters(ids, lane),
      judgeLanes: (lanes: LaneCoverage[], steps: Uint8Array[]): Judgement => client.judgeLanes(lanes, steps),
      classifyReply: (reply: AccessReply): ReplyVerdict => client.classifyReply(reply),
      admitAnswer: (stored: object, fresh: object): Admission => client.admitAnswer(stored, fresh) as Admission,
      stepMembership: (state: Uint8Array | undefined, input: Input, now: Situation): Step =>
        client.stepMembership(state, input, now),
      isAuthor: (earlier: object, fresh: object): boolean => client.isAuthor(earlier, fresh),
      nextOrders: (reading: OrderReading, pages: OrderPage[]): NextOrders => client.nextOrders(reading, pages),
      ...bind(names, "lane"),
      ...bind(context, "halt"),
      setRenewalFailing: (isFailing: boolean): void => context.setObstacle("access", isFailing ? {} : null),
      ...bind(service, "announce", "shareAccess", "suspendGrant", "wantBatches"),
      ...bind(client, "takeHasWritten"),
      key: (spec: AnySpec): string => client.key(names.resolve(spec)),
      ...bind(subscriptions, "want"),
      unsubscribe: (key: string): void => subscriptions.unsubscribe(key),
      ...bind(lists, "closeList", "limitList", "noteCompanion"),
      ...bind(appends, "watch", "wakeLeader"),
      subscribe(spec: AnySpec): string {
        const key = subscriptions.subscribe(names.resolve(spec));
        // A late subscriber learns what has already failed.
        service.repeatStatus();
        return key;
      },
      async read(key: string, after: bigint, maxBytes: number): Promise<PackedPage> {
        const items = await withKeys(() => client.read(key, after, maxBytes));
        if (items.length > 0 || after === 0n) return items;
        const { lastItem = 0n } = (await client.boundary(key)) ?? {};
        if (lastItem < after)
          throw WorkerError.client("client/items-gone", `the last item is ${lastItem}, not ${after}`);
        return items;
      },
      async readOn(key: string, spec: SubscriptionSpec, request: ReadRequest): Promise<ReadStep> {
        await sources.prepare(request);
        return sources.look(key, spec, (source) => client.readOn(source, request));
      },
      /** Null while the subscription is not ready for a request. */
      readEarlier: (key: string, spec: SubscriptionSpec, before: bigint, count: number): Promise<PackedPage | null> =>
        sources.look(key, spec, (source) => client.readEarlier(source, before, count)),
      readBefore: (key: string, before: bigint, count: number): Promise<Preceding> =>
        withKeys(() => client.readBefore(key, before, count)),
      async readStretch(spec: AnySpec, after: PlaceKey, through: PlaceKey, count = 0): Promise<PackedPage | null> {
        const records = await context.callLeader<Uint8Array | undefined>("verifyStretch", spec, after, through, count);
        return records ? withKeys(() => client.openStretch(records)) : null;
      },
      prune: (...args: Parameters<typeof client.prune>): Promise<bigint> =>
        client.prune(...args).finally(forgetInLeader),
      applyOrders: (page: Uint8Array, authority: string): Promise<ListedOrder[]> =>
        client.applyOrders(page, authority).finally(() => context.broadcast({ type: "pruned" } satisfies TabMessage)),
      ...bind(client, "removeStream", "eraseOriginals"),
      ...bind(held, "dismiss", "decideHeld"),
      ...bind(client, "heldEntries", "outboxAddress", "reopenOutbox", "setAsideAfter"),
      ...bind(client, "takeOverOutbox", "countLeft", "copyNonce"),
      async addDataKey(dataKey: DataKey): Promise<void> {
        client.addDataKey(dataKey.generation, dataKey.key);
        service.gainedKey();
        // The key works in this tab even where it cannot be wrapped for the others.
        await dataKeys.share(dataKey).catch((thrown: unknown) => context.report(thrown));
      },
      wait,
    },
    once: {
      ...bind(lists, "followList", "loadMessages"),
      // The leader verifies the provider's part. Each tab judges the authors, with its own access.
      async history(...args: Parameters<typeof snapshots.verifyHistory>): Promise<HistoryPage> {
        const { expired, batches } = await context.callLeader<HistoryPage>("verifyHistory", ...args);
        return { expired, batches: await authors.batches(batches) };
      },
      openSnapshot: async (lane: string, file: Uint8Array): Promise<OpenedSnapshot> =>
        authors.snapshot(lane, await context.callLeader("verifySnapshot", lane, file)),
      append: (record: AppendRecord, isRetry: boolean): Promise<Enqueued> =>
        names.afterStoring(record.lane, () => appends.append(service.dated(names.resolve(record)), isRetry)),
      async publishKeyBatch(batch: KeyBatch): Promise<Uint8Array> {
        const dataKey = context.isLeader ? batch.dataKey : await dataKeys.wrap(batch.dataKey);
        return context.callLeader("uploadKeyBatch", { ...batch, dataKey });
      },
    },
    leader: {
      ...snapshots,
      ...bind(service, "useGrant"),
      askForTab: (authorIds?: string[]): Promise<SharedAnswer | undefined> => context.callPage("askForTab", authorIds),
      ...bind(client, "createLane", "listLanes", "resend"),
      ...bind(client, "startRecording", "stopRecording", "draftSnapshots", "acceptGap"),
      ...bind(client, "decide", "pruned"),
      ...bind(held, "findCopies"),
      closeLane: (lane: string): Promise<LaneMutation> => client.closeLane(names.lane(lane)),
      ...groupMethods(client, names, service.storeAccess),
      deleteGroup: (group: GroupName): Promise<GroupMutation> => subscriptions.deleteGroup(names.resolve(group)),
      redrive: (group: GroupName): Promise<Redriven> => client.redrive(names.resolve(group)),
      ...bind(subscriptions, "remove"),
      loadEarlier: (spec: AnySpec, count: number): Promise<boolean> =>
        withFreshFloor(() => client.loadEarlier(names.resolve(spec), count)),
      fillHole: (spec: AnySpec, hole: bigint, count: number): Promise<void> =>
        withFreshFloor(() => client.fillHole(names.resolve(spec), hole, count)),
      verifyStretch: (
        spec: AnySpec,
        after: PlaceKey,
        through: PlaceKey,
        count: number,
      ): Promise<Uint8Array | undefined> =>
        client.verifyStretch(names.resolve(spec), after, through, count).catch(refuse),
      hydrate: (spec: AnySpec, generation: ExpectedGeneration): Promise<Hydrated> =>
        subscriptions.hydrate(names.resolve(spec), generation),
      send: (record: AppendRecord): Promise<Place> => client.send(service.dated(names.resolve(record))),
      dismissEntry(entry: bigint): void {
        // The message that announces the entry may still be on its way.
        client.enqueued();
        client.dismiss(entry);
      },
      uploadKeyBatch: (batch: Omit<KeyBatch, "dataKey"> & { dataKey: Uint8Array | Wrapped }): Promise<Uint8Array> =>
        dataKeys.publish(batch),
    },
  } satisfies MethodTable;
}

export type StreamMethods = MethodsOf<ReturnType<typeof streamMethods>>;

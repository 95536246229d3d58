/** The worker's side of the snapshot store. It runs in the leader, which has the current grant and the chain's keys. */
import type { Client } from "../../../generated/client/remuda_client.js";
import type { ErrorData } from "../../common/common-error.js";
import { concatenate } from "../../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import { WorkerError } from "../../common/worker-error.js";
import { bind } from "../../runtime/rpc.js";
import { pageItem, u32 } from "../store/audit-items.js";
import { compress, decompress } from "../store/compression.js";
import { MAX_SNAPSHOT_BYTES, request, type StoreAccess } from "../store/http.js";
import { headOf, headQuery } from "../store/range-head.js";
import type {
  AuditItem,
  Heads,
  HeadsQuery,
  HistoryPage,
  OpenedSnapshot,
  OutlinePart,
  OutlineQuery,
  Permissions,
  PlaceKey,
  Span,
  SummaryQuery,
} from "../store/types.js";

type Index = Pick<Heads, "generation" | "lanes">;
type EncodedHeads = Omit<Heads, "checkpoint" | "transitions" | "claim"> & {
  checkpoint: string | null;
  transitions: string[];
  claim?: string | null;
};

/** Both store the evidence that an error carries. `refuse` then throws the error. */
interface Keeper {
  keep(thrown: unknown): void;
  refuse(thrown: unknown): never;
}

export function snapshotMethods(client: Client, given: Omit<StoreAccess, "grant">, { keep, refuse }: Keeper) {
  const permissions = (): Promise<Permissions> => client.permissions();
  const access: StoreAccess = { ...given, grant: async () => (await permissions()).grant };
  const ask = async (route: string, body: string): Promise<Uint8Array> =>
    decompress(await request(access, route, body));
  const query = async <T extends Index>(route: string, body: HeadsQuery, answer?: Uint8Array): Promise<T> => {
    const text = new TextDecoder().decode(answer ?? (await ask(route, JSON.stringify(body))));
    // A compact answer names each lane by its rank.
    const ranked = [...new Set(body.lanes)].sort();
    try {
      return JSON.parse(text.replace(/#(\d+);/g, (_, rank: string) => ranked[Number(rank)] ?? ""));
    } catch (thrown) {
      throw WorkerError.client("client/snapshot-store", "its answer is not JSON", thrown);
    }
  };
  return {
    ...bind(client, "readChain", "draftSnapshotsAt"),
    permissions,
    /** Nothing of it is verified. `heads`, `openSnapshot` and `history` take its parts. */
    getBundle: (asked: string): Promise<Uint8Array> => ask("open", asked),
    async heads(asked: HeadsQuery, answer?: Uint8Array): Promise<Heads> {
      const { checkpoint, transitions, claim, ...rest } = await query<EncodedHeads>("heads", asked, answer);
      if (claim) client.recordClaim(`${claim}`);
      return {
        ...rest,
        checkpoint: checkpoint ? await client.verifyCheckpoint(hexToBytes(checkpoint)).catch(refuse) : null,
        transitions: await Promise.all(transitions.map((text) => client.verifyTransition(hexToBytes(text)))).catch(
          refuse,
        ),
        claim: typeof claim === "string" && claim.length % 2 === 0 && /^[\da-f]+$/.test(claim) ? claim : undefined,
      };
    },
    /** Resolves to the audit file of `items`, and stores it as the evidence of `error`. */
    async keepEvidence(
      error: ErrorData,
      given: AuditItem[],
      rival?: [string, PlaceKey],
    ): Promise<Uint8Array<ArrayBuffer>> {
      // A provider that refuses adds nothing.
      const items = given.concat(rival ? await rivalItem(access, ...rival).catch(() => []) : []);
      const body = hexToBytes(u32(items.length) + items.join(""));
      const evidence = concatenate([await client.auditHead(), body]);
      keep(new WorkerError({ ...error, evidence }));
      return evidence;
    },
    /** The place after the last record of a standard stream's lane, by the provider's word. */
    async laneEnd(lane: string): Promise<PlaceKey> {
      const head = headOf(await request(access, "range", headQuery(lane)));
      if (!head) throw WorkerError.client("client/snapshot-store", "its answer names no head");
      return head;
    },
    async outline(asked: OutlineQuery): Promise<OutlinePart> {
      const body = JSON.stringify({ after: asked.after.slice(0, 32), through: asked.through, compact: true });
      return client.verifyOutline(await ask("outline", body), asked);
    },
    async summary(asked: SummaryQuery[]): Promise<Span[][]> {
      const lanes = asked.map(({ lane, after }) => [lane, after.slice(0, 32)]);
      const places = new Set(asked.flatMap(({ points }) => points.map((point) => point.slice(0, 32))));
      // The provider opens at most this many.
      const points = [...places].sort().slice(0, 4_096);
      return client.verifySummary(await ask("summary", JSON.stringify({ lanes, points, compact: true })), asked);
    },
    dueLanes: (): Promise<Index> => query("due", { lanes: [] }),
    verifyHistory: async (lane: string, after: PlaceKey, page?: Uint8Array): Promise<HistoryPage> =>
      client.verifyHistory(lane, page ?? (await request(access, `${lane}/history`, after)), after).catch(refuse),
    async getSnapshot(lane: string): Promise<Uint8Array | null> {
      const file = await request(access, `${lane}/get`, "");
      return file.length > 0 ? file : null;
    },
    async putSnapshot(lane: string, file: Uint8Array): Promise<void> {
      await request(access, `${lane}/put`, file);
    },
    async verifySnapshot(lane: string, file: Uint8Array): Promise<OpenedSnapshot> {
      checkSize(file.length - (512 << 10));
      const opened: OpenedSnapshot = await client.openSnapshot(lane, file).catch(refuse);
      return { ...opened, content: await decompress(opened.content) };
    },
    /** Never encrypts under a generation before `generation`, because a removed member has that key. */
    async sealSnapshot(
      lane: string,
      receipt: Uint8Array,
      content: Uint8Array,
      generation: number,
    ): Promise<Uint8Array> {
      checkSize(content.length);
      const compressed = await compress(content);
      if ((await permissions()).generation < generation) {
        client.readChain();
        throw WorkerError.client("client/snapshot-store", `the chain does not show generation ${generation} yet`);
      }
      const { file, digest } = await client.sealSnapshot(lane, receipt, compressed);
      file.set(await access.sign(digest), file.length - 64);
      return file;
    },
  };
}

/** The range of one lane from a place through the next one. It has the batch at that place, or the end of its epoch. */
async function rivalItem(access: StoreAccess, lane: string, place: PlaceKey): Promise<AuditItem> {
  const next = (BigInt(`0x${place}`) + 1n).toString(16).padStart(32, "0");
  const query = hexToBytes(`0102${lane}03${place}01${next}${u32(2 << 20)}`);
  return pageItem(bytesToHex(await request(access, "range", query)));
}

function checkSize(bytes: number): void {
  if (bytes > MAX_SNAPSHOT_BYTES)
    throw WorkerError.client("client/snapshot-refused", `${bytes} bytes exceed 64 MiB; split the document`);
}

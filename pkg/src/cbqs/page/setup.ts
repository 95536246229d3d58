import { invalid, isName, toBytes, toHex, toId, toPayload, toUrl } from "../../common/arguments.js";
import { holderOrigin } from "../../keys/holder-key.js";
import { transferKey } from "../../keys/member-vault.js";
import type { Methods } from "../../runtime/rpc.js";
import type { WorkerOptions } from "../options.js";
import type { AppendRecord, ConnectOptions, SubscriptionSpec, TextRecord } from "../types.js";
import type { ChainQuery } from "./chain-reader.js";
import { readBrokerState } from "./chain-reader.js";
import { rememberProvider } from "./provider-url.js";
import { Session } from "./session.js";
import { askers } from "./shared-answer.js";

/** What each worker of a client opens with, and what only the page can do for it. Renewed grants and added keys pass to the next worker. */
export class Setup {
  readonly options: WorkerOptions;
  readonly methods: Methods;
  readonly session: Session;
  readonly #class: ConnectOptions["class"];
  readonly #renewGrant: ConnectOptions["renewGrant"];

  constructor(given: ConnectOptions, wasm: () => Promise<WebAssembly.Module>, onKey: (generation: bigint) => void) {
    const { signer, renewGrant, keyStream, readChain } = given;
    this.#class = given.class;
    this.#renewGrant = renewGrant;
    const key = typeof signer === "function" ? null : signer;
    if (typeof signer !== "function" && key?.type !== "private") {
      // The value may be a secret, so only its type is shown.
      throw invalid("signer", "the `privateKey` of `holderKey()` or a signing function", typeof signer);
    }
    if (keyStream && !keyStream.memberKey?.publicKey)
      throw invalid("keyStream.memberKey", "the result of `await memberKey()`", typeof keyStream.memberKey);
    const origin = key && holderOrigin(key);
    const options: WorkerOptions = {
      database: given.database ?? "remuda",
      // Node has replaced a path, and the worker refuses one.
      storage: (given.storage ?? "durable") as WorkerOptions["storage"],
      user: given.user ?? origin?.name ?? "default",
      mayAdopt: given.user !== undefined || !origin || origin.isLegacy || origin.name === "default",
      context: toHex(given.context),
      streamId: toId(given.streamId, "streamId"),
      nodes: [given.node ?? (readChain ? [] : given.node)].flat().map((node) => toUrl(node, "node")),
      quorum: given.quorum ?? null,
      endpoints: [given.endpoint ?? []].flat().map((endpoint) => toUrl(endpoint, "endpoint")),
      allowLoopback: given.allowLoopback ?? false,
      providerKey: given.providerKey === undefined ? null : toId(given.providerKey, "providerKey"),
      authority: given.authority === undefined ? null : toId(given.authority, "authority"),
      readsChain: Boolean(readChain),
      transport: given.transport,
      readsEarly: given.readsEarly,
      facts: given.facts,
      certificate: given.certificate,
      keyName: given.keyName,
      route: given.route,
      isUnconfirmed: Boolean(given.hold),
      laneNames: given.laneNames ?? false,
      dataKeys: given.dataKeys ?? null,
      grant: given.grant,
      key,
      renewsGrant: Boolean(renewGrant),
      returnsVoid: Boolean(given.onVoid),
      reseals: given.staleAppends === "reseal",
      keyStream: keyStream
        ? {
            memberKey: keyStream.memberKey,
            grant: keyStream.grant,
            renewsGrant: Boolean(keyStream.renewGrant),
            onlyPublishes: keyStream.onlyPublishes === true,
          }
        : null,
    };
    const renewal =
      (target: { grant: Uint8Array }, renew: () => Promise<Uint8Array>) => async (): Promise<Uint8Array> =>
        (target.grant = await renew());
    this.options = options;
    const { user } = options;
    options.user += given.partition ?? "";
    this.session = new Session(options, user, given, onKey);
    const lanes = this.session.table("lane");
    const { use } = this.session.store;
    this.methods = {
      wasm,
      facts: () => options.facts,
      canRenew: () => this.session.canRenew?.(),
      askForTab: (authorIds?: string[]) => askers.get(this.session)?.(authorIds),
      transferKey: () => transferKey(use),
      vault: (method: "get" | "put", name: string, value: unknown) =>
        use<unknown>((store) => store[method](name, value)),
      laneNames: lanes.names,
      storeLaneName: (name: string) => lanes.put(name, { version: 1 }),
      ...(readChain && {
        readChain: async (query: ChainQuery) => {
          const state = await readBrokerState(readChain, query);
          if (options.nodes.length === 0 && !query.block)
            await rememberProvider(this.session, options.endpoints, state);
          return state;
        },
      }),
      ...(typeof signer === "function" && { sign: signer }),
      ...(renewGrant && { renewGrant: renewal(options, renewGrant) }),
      ...(keyStream?.renewGrant &&
        options.keyStream && { renewKeyGrant: renewal(options.keyStream, keyStream.renewGrant) }),
    };
  }

  /** Asks the application for a grant. The next worker gets it only after the leader has accepted it. */
  async fetchGrant(): Promise<Uint8Array> {
    if (!this.#renewGrant) throw invalid("renewGrant", "a function for `renew()`", undefined);
    return toBytes(await this.#renewGrant(), "the result of `renewGrant`");
  }

  /** Returns a lane's id or name unchanged, or throws. */
  lane(lane: string): string {
    if (!(this.options.laneNames && isName(lane))) toId(lane, "lane", this.options.laneNames);
    return lane;
  }

  record(record: AppendRecord | TextRecord): AppendRecord {
    this.lane(record?.lane);
    return { ...record, payload: toPayload(record.payload, "payload") };
  }

  /** Chooses the verification from the stream's class when the caller did not. */
  spec(spec: Partial<SubscriptionSpec>): SubscriptionSpec {
    if (spec.verification || !this.#class) return spec as SubscriptionSpec;
    const proofs = spec.lanes === "all" ? "full-stream" : "scoped-proofs";
    return { ...spec, verification: this.#class === "standard" ? "receipts" : proofs } as SubscriptionSpec;
  }
}

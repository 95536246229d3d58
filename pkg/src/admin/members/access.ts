/** Answers requests for access. A renewal takes no lock and writes nothing, unless its device needs a key envelope. */
import type { AccessAnswer, SignIn } from "../../access/types.js";
import { MAX_LOOKUP } from "../../authors/format.js";
import type { Abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { bytesToHex } from "../../common/hex.js";
import { adminError, nullFor } from "../base/error.js";
import { HourlyLimit } from "../base/hourly-limit.js";
import { publicKeyHex } from "../base/keys.js";
import { sharedRead } from "../base/shared-read.js";
import type { BrokerState, StreamRecord } from "../base/types.js";
import { BackgroundTask } from "../owner/background-task.js";
import { settleErasures } from "../owner/erasures.js";
import type { Owner } from "../owner/owner.js";
import { lacksRemovalPlace, placeRemovals } from "../owner/removal-place.js";
import { memberHolder } from "../provider/grant-nonce.js";
import { DEFAULT_VERBS, type GrantRequest, type Permissions } from "../provider/grants.js";
import { packPlaces } from "../records/pack-places.js";
import { account, findRollback, isClosed, isStale, requireCurrent } from "../state/generation.js";
import { awaitedBy, migrationOf } from "../state/life-cycle.js";
import { checkUser, memberOf } from "../state/members.js";
import { requireNotDeleted, unknownStream } from "../state/standing.js";
import { isBlank, type StateFile, type StreamState } from "../state/state.js";
import { requireAdmission } from "./admission.js";
import { isCopyKey, leaveCopyKey } from "./copy-key.js";
import { admitDevice, admittedDevice } from "./devices.js";
import { Envelopes } from "./envelopes.js";
import { issueToken } from "./renewal-token.js";
import { settle } from "./revocation.js";

/** A user whom the application admits. */
export interface Admission extends Permissions {
  /** A stable id. It separates stored data in the browser, and `removeMember` takes it. */
  user: string;
  /** Defaults to `editor`. Sets `verbs` and `closeLanes`, unless they are given. A viewer reads, an editor also writes, and an admin also closes lanes and manages groups. */
  role?: "viewer" | "editor" | "admin";
  /** Whether a new device gets the data keys from before the last rotation. Defaults to true. */
  history?: boolean;
  /**
   * Identifies this sign-in, and differs after the next. If it has changed, a page that started offline asks before it sends its changes.
   * Without it, the page cannot notice that somebody else was signed in meanwhile, unless that user has connected.
   */
  sessionId?: string | undefined;
}

/** The fields of a client's request besides its keys. */
export interface AuthorLookup {
  /** Pass on the `authorIds` of the client's request. They name certificates, on a stream with `authors`. */
  authorIds?: readonly string[] | undefined;
  /**
   * Pass on the `envelopes` of the client's request. False means that it takes its keys from the answer.
   * Otherwise its first request after a rotation also waits until the key stream has the new key for it.
   */
  envelopes?: boolean | undefined;
  /** Pass on the `erase` of the client's request. It asks for an erasure, which `access` checks and carries out. */
  erase?: unknown;
}

export interface AccessRequest extends Admission, Omit<GrantRequest, keyof Admission>, AuthorLookup, Abortable {
  /** Runs before anything is signed, and throws if the admission may be older than the last revocation. */
  checkAge?(revokedAtMs: number): void;
}

export function checkAuthorIds(ids: unknown = []): string[] {
  const isId = (id: unknown): boolean => typeof id === "string" && /^[0-9a-f]{32}$/.test(id);
  if (Array.isArray(ids) && ids.length <= MAX_LOOKUP && ids.every(isId)) return ids;
  throw invalid("authorIds", `a list of at most ${MAX_LOOKUP} ids of 32 hex digits`, ids);
}

const ROLES = new Map<unknown, Required<Pick<Permissions, "verbs" | "closeLanes">>>([
  ["viewer", { verbs: ["CONSUME", "REPLAY"], closeLanes: false }],
  ["editor", { verbs: DEFAULT_VERBS, closeLanes: false }],
  ["admin", { verbs: [...DEFAULT_VERBS, "GROUP_ADMIN", "REDRIVE"], closeLanes: true }],
]);

export function withRole<T extends Admission>(request: T): T {
  const { role = "editor" } = request;
  const rights = ROLES.get(role);
  if (!rights) throw invalid("role", "viewer, editor or admin", role);
  return {
    ...request,
    verbs: request.verbs ?? rights.verbs,
    closeLanes: request.closeLanes ?? rights.closeLanes,
    readOldEdits: request.readOldEdits ?? role === "admin",
  };
}

/**
 * The state is read after the chain. A removal that it does not show will therefore void this generation's grants and
 * replace its data key. Requests share a view, so nothing may change it.
 */
interface View {
  current: BrokerState;
  keyStream: StreamRecord | null;
  state: StreamState;
}

/** The new devices of one member that each server stores. Each one rewrites the entry that a removal must write too. */
const STORED_DEVICES_PER_HOUR = 256;

export class Access {
  readonly envelopes: Envelopes;
  readonly #newDevices = new HourlyLimit(STORED_DEVICES_PER_HOUR);
  readonly #view = sharedRead(() => this.#readSettled());
  readonly #placing = new BackgroundTask("Proving the place of a revocation", async () => {
    const cause = await placeRemovals(this.owner, (edit) => this.file.change(edit));
    if (cause) throw cause;
  });

  constructor(
    private readonly owner: Owner,
    private readonly file: StateFile,
    private readonly isEncrypted: boolean,
  ) {
    this.envelopes = new Envelopes(owner);
  }

  async answer(request: AccessRequest): Promise<AccessAnswer> {
    const { owner } = this;
    const { holderKey, user, history = true } = request;
    checkUser(user);
    const signIn = await signInOf(owner, request);
    const authorIds = checkAuthorIds(request.authorIds);
    const summarizing = owner.summaries.hasRecord ? owner.summaries.update() : undefined;
    const { current, keyStream, state } = await this.#viewFor(request);
    const { stream } = current;
    const summarized = summarizing ?? owner.summaries.update(stream);
    const facts = await owner.clientFacts(state);
    // Without authors, nothing shows whose message a record is, or who has asked.
    const granted = { ...withRole(request), ...(!state.authors && { mayErase: false }) };
    const answer: AccessAnswer = {
      version: 1,
      context: await owner.chain.context(),
      streamId: owner.streamId,
      class: stream.deliveryClass,
      providerKey: stream.providerSigningKey,
      ...(await owner.authorityOption()),
      ...owner.chain.publicAddress(current),
      grant: bytesToHex(await owner.grant(stream, granted, memberHolder(state.authors))),
      user,
      renewalToken: await issueToken(owner, stream, request),
      ...(signIn && { signIn }),
      ...(facts && { facts }),
      ...(state.redirection && { redirection: await packPlaces(state.redirection) }),
    };
    const memberKey = keyStream && request.memberKey ? publicKeyHex(request.memberKey, "memberKey") : null;
    const registered = await this.#register(state, stream, request, memberKey);
    await owner.directory.indexMembers(this.file, registered);
    if (state.authors) {
      const certificates = await owner.certificates();
      const caller = { user, key: publicKeyHex(holderKey, "holderKey"), grant: answer.grant, stream };
      answer.authors = await certificates.answer(state.authors, caller, authorIds);
    }
    // A serverless owner has no background.
    await summarized;
    if (!keyStream || !memberKey) return answer;
    if (request.envelopes !== false) await this.envelopes.send(registered, stream, memberKey);
    const device = history ? { firstKey: 0 } : admittedDevice(memberOf(registered, user), memberKey, history);
    const dataKeys = await owner.dataKeys(stream, BigInt(device?.firstKey ?? stream.encryptionGeneration));
    return {
      ...answer,
      keyGrant: bytesToHex(await owner.grant(keyStream, { holderKey, user, verbs: ["REPLAY"] })),
      dataKeys: dataKeys.map(({ generation, key }) => ({ generation: String(generation), key: bytesToHex(key) })),
      hasAllKeys: !device?.hasEarlierKeys,
    };
  }

  /** A view that admits the user, and whose active key the device may have. */
  async #viewFor(request: AccessRequest): Promise<View> {
    const view = await this.#admittingView(request);
    if (!needsNewKey(view.state, view.current.stream, request)) return view;
    await leaveCopyKey(this.owner);
    const rotated = await this.#admittingView(request);
    refuseCopyKey(rotated.state, rotated.current.stream, request);
    return rotated;
  }

  async #admittingView({ user, signal, checkAge }: AccessRequest): Promise<View> {
    const view = await this.#view(signal);
    signal?.throwIfAborted();
    check(view.state, view.current.stream, user);
    checkAge?.(view.state.revokedAtMs ?? 0);
    return view;
  }

  /** Stores a new user or device. The answer carries the data keys, so a new device needs no key batch. */
  async #register(
    seen: StreamState,
    stream: StreamRecord,
    request: AccessRequest,
    memberKey: string | null,
  ): Promise<StreamState> {
    const { user, history = true, envelopes, signal } = request;
    const known = seen.members.find((member) => member.user === user);
    if (known && (!memberKey || admittedDevice(known, memberKey, history))) return seen;
    if (memberKey) await this.owner.chain.platform.use((wasm) => wasm.checkMemberKey(memberKey));
    if (!this.#newDevices.take(user) && known) return seen;
    return this.file.change((state) => {
      signal?.throwIfAborted();
      check(state, stream, user);
      refuseCopyKey(state, stream, request);
      account(state, stream);
      const member = memberOf(state, user);
      const needs = { history, envelopes: envelopes !== false };
      if (memberKey) admitDevice(member, memberKey, Number(stream.encryptionGeneration), needs);
      return state;
    });
  }

  async #readSettled(): Promise<View> {
    const { owner, file } = this;
    for (;;) {
      const reads = Promise.all([owner.read(), this.isEncrypted ? owner.readKeyStream() : null]);
      const [current, keyStream] = await reads.catch(async (thrown: unknown) => {
        requireNotDeleted(await file.load());
        throw thrown;
      });
      const state = await this.#load(current.stream);
      if (migrationOf(state.life) || awaitedBy(state.life) || isStale(state, current.stream))
        return { current, keyStream, state };
      const isPlaceOpen = lacksRemovalPlace(state) && state.authors?.isPlaceOpen;
      if (state.revoked || (lacksRemovalPlace(state) && !isPlaceOpen))
        await file.exclusive((change) => settle(owner, change));
      else if (!findRollback(state, current.stream)) {
        if (isClosed(current.stream)) return { current, keyStream, state };
        // A server that has no operator token leaves this to the commands.
        const goneAtMs = await settleErasures(owner, state).catch(nullFor("admin/operator-token"));
        const [isDated] = await Promise.all([owner.heads.update(state), isPlaceOpen && this.#placing.run()]);
        return { current, keyStream, state: isDated || isPlaceOpen || goneAtMs !== null ? await file.load() : state };
      } else {
        // A revocation may also have finished between the two reads.
        const rollback = findRollback(state, (await owner.read()).stream);
        if (rollback) throw adminError("admin/rolled-back", rollback);
      }
    }
  }

  /** A state without a record of the stream takes it over only while the stream has nothing that it could lack. */
  async #load(stream: StreamRecord): Promise<StreamState> {
    const state = await this.file.load();
    requireNotDeleted(state);
    if (isBlank(state)) {
      if (isClosed(stream)) throw adminError("admin/stream-closed", stream.streamId);
      requireCurrent(state, stream);
      if (this.owner.opening?.needsOwnState) throw unknownStream(stream.streamId);
    }
    return (await this.owner.register(stream, isBlank(state))) ? this.file.load() : state;
  }
}

/** Devices have stored these digests, so their label must not change. */
async function signInOf(owner: Owner, { user, sessionId }: Admission): Promise<SignIn | undefined> {
  if (sessionId === undefined) return undefined;
  // The value may be a secret, so only its type is shown.
  if (typeof sessionId !== "string" || !sessionId) throw invalid("sessionId", "a non-empty string", typeof sessionId);
  const keyed = (...parts: string[]): Promise<string> =>
    owner.keyedDigest(`remuda/cookie-digest/v1\n${JSON.stringify([user, ...parts])}`);
  return { name: await keyed(), digest: await keyed("session", sessionId) };
}

function check(state: StreamState, stream: StreamRecord, user: string): void {
  requireAdmission(state, stream, user);
  // A record that is appended during a copy could miss it.
  if (migrationOf(state.life)) throw adminError("admin/migrating");
}

/** Whether the request is for a new device without history, while the active key opens copied records. */
function needsNewKey(state: StreamState, stream: StreamRecord, request: AccessRequest): boolean {
  const { user, memberKey, history = true } = request;
  if (history || !memberKey || !isCopyKey(state, stream)) return false;
  const member = state.members.find((it) => it.user === user);
  return !admittedDevice(member, publicKeyHex(memberKey, "memberKey"), history);
}

/** A copy into the stream may have begun since the request's first view. */
function refuseCopyKey(state: StreamState, stream: StreamRecord, request: AccessRequest): void {
  if (needsNewKey(state, stream, request)) throw adminError("admin/migrating");
}

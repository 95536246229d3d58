/** The owner's side of verified authors: it issues certificates, stores them with their rights, and stamps snapshots. */
import { signTerms, TERMS_REQUEST } from "../../access/succession/terms.js";
import {
  COPY_TENURE,
  certificateId,
  certificateMessage,
  MAX_LOOKUP,
  OWNER_ID,
  STAMP_REQUEST,
  type Statement,
  sign,
} from "../../authors/format.js";
import { SigningLayer } from "../../authors/signing.js";
import type { AuthorCertificate, AuthorsAnswer } from "../../cbqs/author-types.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { concatenate } from "../../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { PlaceKey } from "../../common/place.js";
import { HourlyLimit } from "../base/hourly-limit.js";
import type { StreamRecord } from "../base/types.js";
import type { AuthorsState, StateFile } from "../state/state.js";
import { STATE_VERSION } from "../state/stored-format.js";
import type { Owner } from "./owner.js";
import { headPlace } from "./removal-place.js";
import { SealedCopies } from "./sealed-copies.js";
import {
  covers,
  encodeRights,
  type Granted,
  hasRecorded,
  isUnlimited,
  joinRights,
  lostRightAtMs,
  spansAfterRemoval,
  UNRECORDED,
  type WriteRights,
  withGrant,
} from "./write-rights.js";

interface StoredCertificate extends Statement {
  rights: WriteRights;
}

/** The owner's own certificates have no `rights`, and neither have those of release 0.4.0 or earlier. */
type CertificateEntry = Statement & Partial<StoredCertificate>;

/** The key that signs a stream's certificates, and the owner's own records. */
export interface Authority {
  publicKey: string;
  privateKey: CryptoKey;
}

/** A device that the endpoint admits, and the grant that it gets. */
export interface Caller {
  user: string;
  key: string;
  grant: string;
  stream: StreamRecord;
}

/** Stores the option. It cannot be switched off, because readers would then take signatures for content. */
export async function enableAuthors(file: StateFile): Promise<void> {
  if ((await file.load()).authors) return;
  await file.change((state) => {
    state.authors ??= { isStrict: false, removals: [], format2After: 0 };
    delete state.hasStoredNote;
  });
}

/** The owner stamps every snapshot of a copy, so a copy never has format 1. */
export async function inheritAuthors(source: AuthorsState | undefined, target: StateFile): Promise<void> {
  if (!source) return;
  await target.change((state) => {
    state.authors ??= { isStrict: true, removals: [], format2After: 0 };
    // The copy has the unsigned records that the source's documents skip.
    state.authors.isStrict ||= source.isStrict;
    state.authors.format2After ??= 0;
    delete state.hasStoredNote;
  });
}

/** The new devices of one member that get a stored certificate although they cannot write. */
const NEW_VIEWERS_PER_HOUR = 256;

export class Certificates {
  readonly #copies: SealedCopies<CertificateEntry>;
  readonly #newViewers = new HourlyLimit(NEW_VIEWERS_PER_HOUR);

  constructor(
    private readonly owner: Owner,
    private readonly authority: Authority,
  ) {
    this.#copies = new SealedCopies(owner);
  }

  /** Certifies a member's key and records its grant. It adds the certificates of `ids`, or the stamp that they ask for. */
  async answer(state: AuthorsState, caller: Caller, ids: readonly string[]): Promise<AuthorsAnswer> {
    const { user, key, stream } = caller;
    const { verbs, laneScope } = await this.owner.chain.platform.use((wasm) =>
      wasm.decodeGrant(hexToBytes(caller.grant)),
    );
    const granted = {
      lanes: verbs.includes("APPEND") ? laneScope : [],
      generation: Number(stream.authorizationGeneration),
    };
    const statement = { user, key, tenure: state.removals.filter((removal) => removal.user === user).length };
    const id = await certificateId(this.owner.streamId, statement);
    const own = await this.#record(id, statement, granted, state, stream);
    if (ids[0] !== STAMP_REQUEST) return this.#lookUp(state, [own], ids);
    const [lane, digest] = [ids.slice(1, 3).join(""), ids.slice(3).join("")];
    const stamp = digest.length === 64 && covers(granted.lanes, lane) && (await this.#stamp(lane, id, digest));
    return { ...(await this.#signed(state, [own])), ...(stamp && { stamp }) };
  }

  /** The user whom a certificate names. Null for an unknown one, and for the owner's own key. */
  async userOf(id: string): Promise<string | null> {
    const { authors } = await this.owner.state.load();
    return (authors && (await this.#find([id], authors))[0]?.user) ?? null;
  }

  /**
   * The id of the certificate by which an erasure order names a user. Its key signs nothing, and has no right.
   * That key derives from the root, so the provider cannot test a guess of the name.
   */
  async askerId(user: string): Promise<string> {
    const seed = await this.owner.derive(`remuda/asker-key/v1\n${this.owner.streamId}\n${user}`);
    const key = await this.owner.chain.platform.use((wasm) => wasm.publicKey(seed));
    return this.#register({ user, key, tenure: 0, rights: { spans: [], generation: 0, needsStamps: true } });
  }

  /** Makes the owner's client sign and check payloads. */
  attach(remuda: Remuda, first: AuthorsState): void {
    const { publicKey, privateKey } = this.authority;
    const load = async (): Promise<AuthorsState> => (await this.owner.state.load()).authors ?? first;
    // A copy signs many records of one user at once.
    const copies = new Map<string, Promise<string>>();
    const register = (user: string): Promise<string> =>
      this.#register({ user, key: publicKey, tenure: COPY_TENURE }).catch((thrown: unknown) => {
        copies.delete(user);
        throw thrown;
      });
    const source = {
      current: async () => this.#signed(await load(), []),
      fetch: async (ids: string[]) => this.#lookUp(await load(), [], ids),
    };
    new SigningLayer(remuda, source, {
      key: privateKey,
      isOwner: true,
      certificateId: async (user) => {
        if (user === undefined) return OWNER_ID;
        const id = copies.get(user) ?? register(user);
        copies.set(user, id);
        return id;
      },
      stamp: (lane, digest) => this.#stamp(lane, OWNER_ID, digest),
    });
  }

  /** Answers with `own` and the certificates of `ids`. An exporter also asks for signatures of their rights. */
  async #lookUp(state: AuthorsState, own: StoredCertificate[], ids: readonly string[]): Promise<AuthorsAnswer> {
    const challenge = ids[0] === TERMS_REQUEST && ids[1];
    const answer = await this.#signed(state, [...own, ...(await this.#find(challenge ? ids.slice(2) : ids, state))]);
    if (!challenge) return answer;
    const { redirection } = await this.owner.state.load();
    return signTerms(answer, challenge, { key: this.authority.privateKey, streamId: this.owner.streamId, redirection });
  }

  /** Stores a certificate whose key the owner holds, and whose rights never change. */
  async #register(statement: CertificateEntry): Promise<string> {
    const id = await certificateId(this.owner.streamId, statement);
    if (await this.#entry(id)) return id;
    await this.#copies.store(id, statement);
    await this.owner.state.changeEntry(this.#entryKey(id), async () => ({ version: STATE_VERSION, ...statement }));
    return id;
  }

  /** Each certificate has an entry of its own, so a new device costs the same in a team of any size. */
  async #record(
    id: string,
    statement: Statement,
    granted: Granted,
    state: AuthorsState,
    stream: StreamRecord,
  ): Promise<StoredCertificate> {
    const known = await this.#entry(id);
    if (known && hasRecorded(known.rights, granted)) return known;
    // Only its presence needs a viewer's certificate, so a flood of devices is served without growing the state.
    if (!known && granted.lanes.length === 0 && !this.#newViewers.take(statement.user))
      return { ...statement, rights: { spans: [], generation: granted.generation } };
    // The copy has the rights that a lost or restored state lacks. It can add nothing to those of a new editor.
    const [copy] = known || granted.lanes !== "all" ? await this.#findCopies([id]) : [];
    const isReadmitted = !known && (await this.#ofDevice(statement, 0, statement.tenure, state)).length > 0;
    const readmittedAt = isReadmitted && (await headPlace(this.owner, stream, state));
    let head: Promise<PlaceKey> | undefined;
    return this.owner.state.changeEntry<StoredCertificate>(this.#entryKey(id), async (entry) => {
      const earlier = joined(withRights(entry), copy)?.rights;
      const rights = earlier
        ? await withGrant(earlier, granted, state, () => (head ??= headPlace(this.owner, stream, state)))
        : {
            spans: granted.lanes.length > 0 ? [{ ...granted, after: "" }] : [],
            generation: granted.generation,
            ...(state.format2After !== undefined && { needsStamps: true as const }),
            ...(readmittedAt && { readmittedAt }),
          };
      await this.#copies.store(id, { ...statement, rights });
      return { version: STATE_VERSION, ...statement, rights };
    });
  }

  async #find(ids: readonly string[], state: AuthorsState): Promise<StoredCertificate[]> {
    const entries = await Promise.all(ids.map((id) => this.#entry(id)));
    const mayLack = (entry?: StoredCertificate | null): boolean =>
      !entry || (entry.tenure !== COPY_TENURE && !isUnlimited(entry.rights, state));
    const wanted = ids.filter((_, index) => mayLack(entries[index]));
    const copies = await this.#findCopies(wanted);
    return ids.flatMap((id, index) => joined(entries[index], copies[wanted.indexOf(id)]) ?? []);
  }

  /** The certificates of a device whose tenure is at least `from`, and below `to`. */
  async #ofDevice(
    { user, key }: Statement,
    from: number,
    to: number,
    state: AuthorsState,
  ): Promise<StoredCertificate[]> {
    const idOf = (tenure: number): Promise<string> => certificateId(this.owner.streamId, { user, key, tenure });
    const length = Math.min(to - from, MAX_LOOKUP);
    return this.#find(await Promise.all(Array.from({ length }, (_, index) => idOf(to - 1 - index))), state);
  }

  async #entry(id: string): Promise<StoredCertificate | null> {
    return withRights(await this.owner.state.entry(this.#entryKey(id)));
  }

  async #findCopies(ids: readonly string[]): Promise<(StoredCertificate | null)[]> {
    // A member chooses the ids, and may name the copy of the stream's links.
    return (await this.#copies.find(ids)).map((copy) => (copy?.key ? withRights(copy) : null));
  }

  /** 64 hexadecimal digits, like every other key of the store. */
  #entryKey(id: string): string {
    return this.owner.streamId.slice(0, 32) + id;
  }

  async #stamp(lane: string, id: string, digest: string): Promise<string> {
    const domain = new TextEncoder().encode("remuda/snapshot-stamp/v1\n");
    const message = concatenate([domain, hexToBytes(this.owner.streamId + lane + id + digest)]);
    return bytesToHex(await sign(this.authority.privateKey, message));
  }

  async #signed(state: AuthorsState, stored: StoredCertificate[]): Promise<AuthorsAnswer> {
    const { isStrict, removals, revocations = [] } = state;
    const certify = async ({ user, key, tenure, rights }: StoredCertificate): Promise<AuthorCertificate> => {
      const message = certificateMessage(this.owner.streamId, { user, key, tenure });
      const signature = bytesToHex(await sign(this.authority.privateKey, message));
      const own = removals.filter((removal) => removal.user === user);
      const until = own[tenure]?.until ?? null;
      const successors = until ? await this.#ofDevice({ user, key, tenure }, tenure + 1, own.length + 1, state) : [];
      const regained = successors.flatMap((it) => spansAfterRemoval(it.rights, until ?? ""));
      const spans = [...rights.spans, ...regained];
      const limits = tenure !== COPY_TENURE && { rights: encodeRights({ ...rights, spans }, state) };
      const revokedAtMs = limits && lostRightAtMs(spans, state);
      const ends = { ...(until !== null && { until }), ...(revokedAtMs && { revokedAtMs }) };
      return { user, key, tenure, signature, ...ends, ...limits };
    };
    return {
      authority: this.authority.publicKey,
      isStrict,
      ...(state.format2After !== undefined && { format: 3 }),
      revision: removals.filter(({ until }) => until !== null).length + revocations.length,
      certificates: await Promise.all(stored.map(certify)),
    };
  }
}

/** The provider's copies are outside the state, so no migration reaches them. */
function withRights(entry: CertificateEntry | null): StoredCertificate | null {
  return entry && { rights: UNRECORDED, ...entry };
}

function joined(entry?: StoredCertificate | null, copy?: StoredCertificate | null): StoredCertificate | undefined {
  if (!entry || !copy) return entry ?? copy ?? undefined;
  return { ...entry, rights: joinRights(entry.rights, copy.rights) };
}

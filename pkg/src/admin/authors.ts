/** The owner's side of verified authors: it issues certificates, stores them and looks them up. */
import { COPY_TENURE, certificateId, certificateMessage, OWNER_ID, type Statement, sign } from "../authors/format.js";
import { AuthorLayer } from "../authors/layer.js";
import type { AuthorCertificate, AuthorsAnswer } from "../cbqs/author-types.js";
import type { Remuda } from "../cbqs/remuda.js";
import { bytesToHex } from "../common/hex.js";
import type { CertificateCopies } from "./certificate-copies.js";
import type { AuthorsState, StateFile } from "./state.js";

/** The key that signs a stream's certificates, and the owner's own records. */
export interface Authority {
  publicKey: string;
  privateKey: CryptoKey;
}

/** Stores the option. It cannot be switched off, because readers would then take signatures for content. */
export async function enableAuthors(file: StateFile, isStrict: boolean): Promise<void> {
  if ((await file.load()).authors) return;
  await file.change((state) => {
    state.authors ??= { isStrict, removals: [] };
  });
}

export class Certificates {
  constructor(
    private readonly streamId: string,
    private readonly file: StateFile,
    private readonly authority: Authority,
    private readonly copies: CertificateCopies,
  ) {}

  /** Certifies a member's key, and adds the certificates of `ids` that exist. */
  async answer(state: AuthorsState, user: string, key: string, ids: readonly string[]): Promise<AuthorsAnswer> {
    const own = { user, key, tenure: state.removals.filter((removal) => removal.user === user).length };
    await this.#register(own);
    return this.#signed(state, [own, ...(await this.#find(ids))]);
  }

  /** Makes the owner's client sign and check payloads. */
  attach(remuda: Remuda, first: AuthorsState): void {
    const { publicKey, privateKey } = this.authority;
    const load = async (): Promise<AuthorsState> => (await this.file.load()).authors ?? first;
    const copies = new Map<string, string>();
    const source = {
      current: async () => this.#signed(await load(), []),
      fetch: async (ids: string[]) => this.#signed(await load(), await this.#find(ids)),
    };
    new AuthorLayer(remuda, source, {
      key: privateKey,
      isOwner: true,
      certificateId: async (user) => {
        if (user === undefined) return OWNER_ID;
        const id = copies.get(user) ?? (await this.#register({ user, key: publicKey, tenure: COPY_TENURE }));
        copies.set(user, id);
        return id;
      },
    });
  }

  /** Each certificate has an entry of its own, so a new device costs the same in a team of any size. */
  async #register(statement: Statement): Promise<string> {
    const id = await certificateId(this.streamId, statement);
    if (await this.file.entry(this.#entryKey(id))) return id;
    await this.copies.store(id, statement);
    await this.file.addEntry(this.#entryKey(id), { version: 1, ...statement });
    return id;
  }

  async #find(ids: readonly string[]): Promise<Statement[]> {
    const entries = await Promise.all(ids.map((id) => this.file.entry<Statement>(this.#entryKey(id))));
    const copies = await this.copies.find(ids.filter((_, index) => !entries[index]));
    return [...entries.filter((entry) => entry !== null), ...copies];
  }

  /** 64 hexadecimal digits, like every other key of the store. */
  #entryKey(id: string): string {
    return this.streamId.slice(0, 32) + id;
  }

  async #signed({ isStrict, removals }: AuthorsState, statements: Statement[]): Promise<AuthorsAnswer> {
    const certify = async ({ user, key, tenure }: Statement): Promise<AuthorCertificate> => {
      const message = certificateMessage(this.streamId, { user, key, tenure });
      const signature = bytesToHex(await sign(this.authority.privateKey, message));
      const until = removals.filter((removal) => removal.user === user)[tenure]?.until ?? null;
      return { user, key, tenure, signature, ...(until !== null && { until }) };
    };
    return {
      authority: this.authority.publicKey,
      isStrict,
      revision: removals.filter(({ until }) => until !== null).length,
      certificates: await Promise.all(statements.map(certify)),
    };
  }
}

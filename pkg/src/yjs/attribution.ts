/** Who wrote which part of a document. */
import * as Y from "yjs";
import { type Claim, readTable, type Table } from "../documents/author-table.js";
import type { DocumentAuthor } from "./types.js";

export class Attribution {
  readonly #claims = new Map<number, Claim[]>();
  readonly #vouchers = new Set<string>();

  get isEmpty(): boolean {
    return this.#claims.size === 0;
  }

  /**
   * Call it just before `update` is applied. Yjs ignores what `doc` has already, so only the rest is the signer's.
   * With `isExclusive`, content under another user's id gets no author. Returns the new claims.
   */
  claim(doc: Y.Doc, update: Uint8Array, user: string | null, isExclusive: boolean): Table {
    const table: Table = { vouchers: [], claims: [] };
    for (const struct of Y.decodeUpdate(update).structs) {
      const { client, clock } = struct.id;
      const [from, to] = [Math.max(clock, Y.getState(doc.store, client)), clock + struct.length];
      if (from >= to || struct instanceof Y.Skip) continue;
      table.claims.push([client, from, to, isExclusive && this.isTaken(doc, client, user) ? null : user, false]);
    }
    this.merge(table);
    return table;
  }

  /** Whether `doc` has content of another user under a Yjs id, and none of `user`. */
  isTaken({ store }: Y.Doc, client: number, user: string | null): boolean {
    const state = Y.getState(store, client);
    const named = this.#claims.get(client)?.filter((claim) => claim[1] < state && claim[3] !== null) ?? [];
    return named.length > 0 && named.every((claim) => claim[3] !== user);
  }

  merge({ vouchers, claims }: Table): void {
    for (const voucher of vouchers) this.#vouchers.add(voucher);
    for (const claim of claims) this.#add(claim);
  }

  /** Takes the payload of a table. A malformed one names nobody. */
  read(payload: Uint8Array): void {
    const table = readTable(payload);
    if (table) this.merge(table);
  }

  authorOf(client: number, clock: number): DocumentAuthor | null {
    const [user, isVouched] = this.#resolve(client, clock) ?? [null];
    return user === null ? null : { user, vouchedBy: isVouched ? [...this.#vouchers] : null };
  }

  /** Has one claim for each clock. */
  table(): Table {
    const resolved = new Attribution();
    for (const [client, claims] of this.#claims) {
      const edges = [...new Set(claims.flatMap(([, from, to]) => [from, to]))].sort((one, other) => one - other);
      edges.forEach((from, index) => {
        const author = this.#resolve(client, from);
        if (author) resolved.#add([client, from, edges[index + 1] as number, ...author]);
      });
    }
    return { vouchers: [...this.#vouchers], claims: [...resolved.#claims.values()].flat() };
  }

  /** A signed record counts before a snapshot. If two users claim a clock in the same way, neither gets it. */
  #resolve(client: number, clock: number): [user: string | null, isVouched: boolean] | null {
    const claims = this.#claims.get(client)?.filter(([, from, to]) => from <= clock && clock < to) ?? [];
    for (const isVouched of [false, true]) {
      const [user = null, ...others] = new Set(claims.filter((it) => it[4] === isVouched).map((it) => it[3]));
      if (user !== null && others.length === 0) return [user, isVouched];
    }
    return claims.length > 0 ? [null, false] : null;
  }

  /** Joins the claim with those of the same user that it touches. */
  #add([client, from, to, user, isVouched]: Claim): void {
    const joined: Claim = [client, from, to, user, isVouched];
    const others = (this.#claims.get(client) ?? []).filter((claim) => {
      if (claim[3] !== user || claim[4] !== isVouched || claim[1] > to || claim[2] < from) return true;
      joined[1] = Math.min(joined[1], claim[1]);
      joined[2] = Math.max(joined[2], claim[2]);
      return false;
    });
    this.#claims.set(client, [...others, joined]);
  }
}

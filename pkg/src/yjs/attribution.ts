/** Who wrote which part of a document. */
import * as Y from "yjs";
import { type Claim, readTable, type Table } from "../documents/author-table.js";
import type { DocumentAuthor } from "./types.js";

export class Attribution {
  readonly #claims = new Map<number, Claim[]>();
  /** The result of `resolve` for the clients that have no newer claim. */
  readonly #resolved = new Map<number, Claim[]>();
  /** The first clock that each user has claimed of a client. The key null stands for any user. */
  readonly #firstClocks = new Map<number, Map<string | null, number>>();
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
      append(table.claims, [client, from, to, isExclusive && this.isTaken(doc, client, user) ? null : user, false]);
    }
    this.merge(table);
    return table;
  }

  /** Whether `doc` has content of another user under a Yjs id, and none of `user`. */
  isTaken({ store }: Y.Doc, client: number, user: string | null): boolean {
    const hasWritten = (name: string | null): boolean =>
      (this.#firstClocks.get(client)?.get(name) ?? Infinity) < Y.getState(store, client);
    return hasWritten(null) && (user === null || !hasWritten(user));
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
    const [, , , user = null, isVouched] = this.#of(client).find(([, from, to]) => from <= clock && clock < to) ?? [];
    return user === null ? null : { user, vouchedBy: isVouched ? [...this.#vouchers] : null };
  }

  /** Has one claim for each clock. */
  table(): Table {
    return { vouchers: [...this.#vouchers], claims: [...this.#claims.keys()].flatMap((client) => this.#of(client)) };
  }

  #of(client: number): Claim[] {
    return ensure(this.#resolved, client, () => resolve(this.#claims.get(client) ?? []));
  }

  #add(claim: Claim): void {
    const [client, from, to, user] = claim;
    if (from >= to) return;
    const claims = ensure(this.#claims, client, () => []);
    const firstClocks = ensure(this.#firstClocks, client, () => new Map());
    append(claims, claim);
    this.#resolved.delete(client);
    if (user !== null)
      for (const name of [user, null]) firstClocks.set(name, Math.min(from, firstClocks.get(name) ?? from));
  }
}

function ensure<Value>(map: Map<number, Value>, key: number, create: () => Value): Value {
  if (!map.has(key)) map.set(key, create());
  return map.get(key) as Value;
}

/** Joins the claim with the last one if it continues that. */
function append(claims: Claim[], [client, from, to, user, isVouched]: Claim): void {
  const last = claims.at(-1);
  if (last?.[0] === client && last[1] <= from && from <= last[2] && last[3] === user && last[4] === isVouched)
    last[2] = Math.max(last[2], to);
  else claims.push([client, from, to, user, isVouched]);
}

/** A signed record counts before a snapshot. If two users claim a clock in the same way, neither gets it. */
function resolve(claims: Claim[]): Claim[] {
  const edges = claims.flatMap((claim) => [[claim[1], 1, claim] as const, [claim[2], -1, claim] as const]);
  const [signed, vouched] = [new Map<string | null, number>(), new Map<string | null, number>()];
  const resolved: Claim[] = [];
  for (const [index, [from, step, [client, , , user, isVouched]]] of edges.sort(([a], [b]) => a - b).entries()) {
    const users = isVouched ? vouched : signed;
    users.set(user, (users.get(user) ?? 0) + step);
    if (users.get(user) === 0) users.delete(user);
    const to = edges[index + 1]?.[0] ?? from;
    const sole = [signed, vouched].find((it) => it.size === 1 && !it.has(null));
    const [author = null] = sole?.keys() ?? [];
    if (from < to && signed.size + vouched.size > 0) append(resolved, [client, from, to, author, sole === vouched]);
  }
  return resolved;
}

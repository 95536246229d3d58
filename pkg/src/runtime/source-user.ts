/**
 * Keeps stored topics, feeds and broadcasts apart when the application passes nothing that tells them apart.
 * The first claimant keeps the plain name, under which earlier releases stored everything. Each later one gets a partition of it.
 */
import { type Abortable, abortable } from "../common/abort.js";
import { toUrl } from "../common/arguments.js";
import { type AuthorizationOptions, tokenCache, tokenFunction } from "../common/authorization.js";
import { digest } from "../common/digest.js";
import { RemudaError } from "../common/error.js";
import type { Profile } from "../common/profile.js";
import { claimsOf } from "../common/token-claims.js";
import { partitionsOf, type Table, UserStore, withTabStorage } from "../keys/user-store.js";
import type { ServiceOptions } from "./service.js";
import type { UserSession } from "./sign-out/sessions.js";

/** The digest of a user or of an address. */
interface Row {
  version: 1;
  id: string;
}

/** By database, the people whose data this tab has opened. Its later pages find them in sessionStorage. */
const PEOPLE = "remuda/people/";

export interface Address {
  userSession?: UserSession | undefined;
  endpoint: string;
  movedFrom?: string | URL | undefined;
}

export interface SourceUser {
  /** The name of the stored data. */
  user: string | null;
  authorization?: AuthorizationOptions["authorization"];
}

/**
 * In a browser, people share the storage. Without `user`, the subject of the token says whose data to open.
 * If the token cannot be had, as offline, it is the last user's. The returned function gives only that user's tokens.
 */
export function userOfToken(
  options: ServiceOptions & Address,
  given: Partial<SourceUser> & Abortable,
): Promise<SourceUser> {
  return abortable(given, () => findUser(options, given).catch(rethrow));
}

async function findUser(options: ServiceOptions & Address, given: Partial<SourceUser>): Promise<SourceUser> {
  const { authorization } = given;
  const ask = tokenFunction(given);
  const store = new UserStore({ ...options, session: options.userSession });
  if (!ask || given.user != null || !store.isDurable) return { user: options.user, authorization };
  await options.userSession?.sessions.ready();

  // One person may have another name at each backend.
  const [rows, earlierRows] = (await addressIds(options)).map((id) => store.table(`users:${id}:`)) as [Table, Table?];
  for (const name of ["first", "last"]) await inherit(rows, earlierRows, name);
  const last = await rows.get<Row>("last");
  // While the data is nobody's, the opening need not wait for a function. Its first token claims the data.
  // A sign-out leaves no last user, but other people may still have their partitions.
  const isDue = last !== undefined || typeof authorization === "string" || (await hasPeople(store));
  // The worker asks again after a failure, and reports it.
  let early = isDue ? await tokenCache(ask)().catch(() => undefined) : undefined;
  let own = early === undefined ? last?.id : await subjectId(early);
  const partition = own === undefined ? "" : await partitionOfPerson(store, rows, own);
  if (own !== undefined) notePerson(options.database, own);
  const user = options.user + partition;
  if (typeof authorization === "string") return { user, authorization };

  async function ownToken(): Promise<string> {
    const token = (early ?? (await ask?.())) as string;
    early = undefined;
    const subject = await subjectId(token);
    if (own === undefined && subject !== undefined && (await mayClaim(store, rows, subject))) {
      await partitionOfPerson(store, rows, subject);
      notePerson(options.database, subject);
      own = subject;
    }
    if (subject !== undefined && subject !== own) throw RemudaError.client("client/user-changed");
    return token;
  }
  return { user, authorization: ownToken };
}

/** Without a pinned key, only its endpoint tells a feed from another publisher's feed of the same id. */
export function userOfFeed(options: ServiceOptions & Address, stream: string, profile?: Profile): Promise<string> {
  return findFeed(options, stream, profile).catch(rethrow);
}

async function findFeed(options: ServiceOptions & Address, stream: string, profile?: Profile): Promise<string> {
  const store = new UserStore({ ...options, session: options.userSession }, profile);
  if (!store.isDurable) return `${options.user}`;
  await options.userSession?.sessions.ready();
  const rows = store.table(`feed:${await digest(stream)}:`);
  const [address, earlier] = await addressIds(options);
  const moved = earlier && (await rows.get<Row>(earlier))?.id;
  const known = (await rows.get<Row>(address))?.id;
  const id = moved || known || address;
  if (id !== known) await rows.put(address, rowOf(id));
  return options.user + ((await claim(rows, id)) ? "" : await addPartition(store, id));
}

const rethrow = (thrown: unknown): Promise<never> => Promise.reject(RemudaError.from(thrown));
const rowOf = (id: string): Row => ({ version: 1, id });

/** The endpoint's id, and then that of `movedFrom`. A query may hold a secret that changes. */
function addressIds({ endpoint, movedFrom }: Address): Promise<[string, string?]> {
  const urls = movedFrom === undefined ? [endpoint] : [endpoint, toUrl(movedFrom, "movedFrom")];
  return Promise.all(urls.map((url) => digest(url.replace(/\/*(\?.*)?$/, "")))) as Promise<[string, string?]>;
}

/** Undefined for a token that is no JSON Web Token, because its renewal would look like another user. */
async function subjectId(token: unknown): Promise<string | undefined> {
  const { sub } = claimsOf(`${token}`);
  return sub ? digest(`${sub}`) : undefined;
}

async function inherit(rows: Table, earlier: Table | undefined, name: string): Promise<void> {
  const row = await earlier?.get<Row>(name);
  if (row && !(await rows.get(name))) await rows.add(name, row);
}

/** Whether `id` is the first claimant. Like the other steps, it writes only a change, so that a full database stays readable. */
async function claim(rows: Table, id: string): Promise<boolean> {
  if (!(await rows.get("first"))) await rows.add("first", rowOf(id));
  return (await rows.get<Row>("first"))?.id === id;
}

async function hasPeople(store: UserStore): Promise<boolean> {
  const partitions = partitionsOf(store);
  const rows = (await partitions.names()).map((name) => partitions.get<{ isOfPerson?: boolean }>(name));
  return (await Promise.all(rows)).some((row) => row?.isOfPerson);
}

/** A person with a partition stays there, also after the first claimant has signed out. */
async function mayClaim(store: UserStore, rows: Table, id: string): Promise<boolean> {
  if ((await rows.get<Row>("first"))?.id === id) return true;
  return !(await partitionsOf(store).get(`\n${id}`)) && claim(rows, id);
}

/** Notes the present user. Their partition is empty if the plain name is theirs. */
async function partitionOfPerson(store: UserStore, rows: Table, id: string): Promise<string> {
  const isFirst = await mayClaim(store, rows, id);
  if ((await rows.get<Row>("last"))?.id !== id) await rows.put("last", rowOf(id));
  return isFirst ? "" : addPartition(store, id, true);
}

/** The digest of the subject whose topics or feeds this tab has opened last, if any. `signOut()` means that person. */
export function peopleOfTab(database: string): string[] {
  const id = withTabStorage((storage) => storage.getItem(PEOPLE + database));
  return id ? [id] : [];
}

export function forgetPeople(database: string): void {
  withTabStorage((storage) => storage.removeItem(PEOPLE + database));
}

function notePerson(database: string, id: string): void {
  withTabStorage((storage) => storage.setItem(PEOPLE + database, id));
}

/** A sign-out deletes the listed partitions too, except those of other people. */
async function addPartition(store: UserStore, id: string, isOfPerson = false): Promise<string> {
  const [partitions, partition] = [partitionsOf(store), `\n${id}`];
  if (!(await partitions.get(partition))) await partitions.put(partition, { version: 1, isOfPerson });
  return partition;
}

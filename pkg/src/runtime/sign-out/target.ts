/** Whom a call of `signOut` means, and what that user shares with the others on this device. */
import { digest } from "../../common/digest.js";
import { bytesToHex } from "../../common/hex.js";
import { jsonObject } from "../../common/http.js";
import type { Profile } from "../../common/profile.js";
import type { Typists } from "../../keys/document-rows.js";
import { storedPublicKey } from "../../keys/holder-key.js";
import { transferKey, withVaultStore } from "../../keys/member-vault.js";
import { lastUser, partitionsOf, UserStore } from "../../keys/user-store.js";
import { unwrap, type Wrapped } from "../../keys/wrapping.js";
import type { Plan, SessionId } from "./registry.js";

/**
 * The name of a client's keys, and the name of its data. That is null if the endpoint has refused a visitor without naming them.
 * After such a refusal, the user of the tab's earlier page is doubted.
 */
export type Names = [keyName: string, user: string | null, isDoubted?: boolean];

/** A call of `signOut`, with all that only its page knows. */
export interface Request {
  id: string;
  database: string;
  /** The argument of the call. */
  name: string | undefined;
  page: Names | undefined;
  /** The subject of the page's latest token. */
  subject: string | undefined;
  /** The digests of the subjects whose topics and feeds this tab has opened. */
  people: string[];
  /** Only this session may end. Undefined stands for the open one. */
  session?: SessionId | undefined;
}

export interface Target {
  user: string;
  keyName: string;
  store: UserStore;
  typists: Typists;
  /** Whether no other user has connected with those keys since. Their name's session then ends too. */
  isLast: boolean;
  /** The endpoint has refused this page's visitor without naming them. */
  isDoubted: boolean;
}

interface CachedAnswer {
  /** In hexadecimal. It contains its holder's public key. */
  grant?: string;
  credential?: string[];
}

export function keyNameOf({ name, page }: Request): string {
  return name ?? page?.[0] ?? "default";
}

/** Null if no fact names the user. `connect(url)` stores data under the name that the access endpoint gave. */
export async function findTarget(request: Request, profile: Profile): Promise<Target | null> {
  const { database, name, subject } = request;
  const storeOf = (user: string): UserStore => new UserStore({ database, user }, profile);
  const keyName = keyNameOf(request);
  const last = await lastUser(storeOf(keyName));
  const [ownKeys, own, hasOtherSignIn = false] = request.page ?? [];
  const isOfPage = name === undefined ? ownKeys !== undefined : name === ownKeys;
  const named = isOfPage ? own : undefined;
  if (!named && (last?.isDoubted || (isOfPage && hasOtherSignIn))) return null;
  const user = named ?? last?.user ?? keyName;
  const store = storeOf(user);
  const subjects = (await cachedAnswers(store)).flatMap(({ credential }) => credential?.[1] || []);
  const typists: Typists = [`user ${user}`, ...subjects];
  if (subject && (own ?? user) === user) typists.push(subject);
  if (keyName === "default" || ((await lastUser(storeOf("default")))?.user ?? user) === user) typists.push(undefined);
  const isDoubted = isOfPage && (own === null || hasOtherSignIn);
  return { user, keyName, store, typists, isLast: (last?.user ?? user) === user, isDoubted };
}

/** The user's plan, and then that of the keys' name if its session ends too. */
export async function planSignOut(request: Request, target: Target): Promise<Plan[]> {
  const { database } = request;
  const { user, keyName, typists, isLast, store } = target;
  const shared = new UserStore({ database, user: "default" }, store.profile);
  const entries = (await lastUser(shared))?.user === user ? [shared.table().entry("user")] : [];
  const plan = async (name: string): Promise<Plan> => {
    const isShared = name === "default";
    const sparesKeys = await hasOtherKeyUser(name, user, store.profile);
    const spared = isShared && request.name === undefined ? await otherPeoplesPartitions(shared, request, user) : [];
    return { request: request.id, database, user: name, isOfKeys: name !== user, sparesKeys, spared, typists, entries };
  };
  return Promise.all((user !== keyName && isLast ? [user, keyName] : [user]).map(plan));
}

/** The last answer of each access endpoint, as `access/cache.ts` stores it. */
async function cachedAnswers(store: UserStore): Promise<CachedAnswer[]> {
  const rows = store.table("access:");
  const read = async (name: string): Promise<CachedAnswer | null> => {
    const row = (await rows.get(name)) as Wrapped;
    return jsonObject(await unwrap(await transferKey(store.use), row, rows.entry(name))) as CachedAnswer | null;
  };
  const names = (await rows.names()).filter((name) => name.endsWith(":current"));
  // An answer that cannot be read must not prevent a sign-out, which is the way out of that error.
  const answers = await Promise.allSettled(names.map(read));
  return answers.flatMap((it) => (it.status === "fulfilled" && it.value) || []);
}

/** Whether another user of any database has a stored grant for the holder key of this name. */
async function hasOtherKeyUser(keyName: string, user: string, profile: Profile): Promise<boolean> {
  const publicKey = await storedPublicKey(keyName, profile);
  if (!publicKey) return false;
  const names = await withVaultStore((store) => store.names("stream:"), profile);
  const ids = new Set(names.flatMap((name) => /^(\[".*?"\])access:/s.exec(name)?.[1] ?? []));
  for (const id of ids) {
    const [database, other] = JSON.parse(id);
    const answers = other === user ? [] : await cachedAnswers(new UserStore({ database, user: other }, profile));
    if (answers.some(({ grant }) => grant?.includes(bytesToHex(publicKey)))) return true;
  }
  return false;
}

/**
 * `source-user.ts` stores the topics and feeds of each token's subject apart. The leaving person is the one whose token this
 * tab has used, or whose subject is the user's name. Without either, it is the last one.
 */
async function otherPeoplesPartitions(shared: UserStore, request: Request, user: string): Promise<string[]> {
  const rows = shared.table("users:");
  const names = await rows.names();
  const idsOf = async (slot: string): Promise<string[]> => {
    const found = names.filter((name) => name.endsWith(slot)).map((name) => rows.get<{ id: string }>(name));
    return (await Promise.all(found)).flatMap((row) => row?.id ?? []);
  };
  const [firsts, partitions] = [await idsOf(":first"), partitionsOf(shared)];
  const later: string[] = [];
  for (const name of await partitions.names())
    if ((await partitions.get<{ isOfPerson?: boolean }>(name))?.isOfPerson) later.push(name.slice(1));
  const known = [...request.people, await digest(user)].filter((id) => firsts.includes(id) || later.includes(id));
  const leaving = known.length + request.people.length > 0 ? known : await idsOf(":last");
  const spared = later.filter((id) => !leaving.includes(id)).map((id) => `\n${id}`);
  // The plain name also has the streams of an endpoint that names no user.
  const hasOwnStreams = user === "default" && (request.page || (await shared.table("access:").names()).length > 0);
  const isPlainOfOthers = firsts.length > 0 && !firsts.some((id) => leaving.includes(id)) && !hasOwnStreams;
  return isPlainOfOthers ? ["", ...spared] : spared;
}

/** The names under which a plan's data is stored: the user's own, and those of their partitions. */
export async function namesOf({ database, user, spared }: Plan, profile: Profile): Promise<string[]> {
  const partitions = async (name: string): Promise<string[]> =>
    partitionsOf(new UserStore({ database, user: name }, profile)).names();
  const withPartitions = async (name: string): Promise<string[]> => {
    const inner = await Promise.all((await partitions(name)).map((partition) => withPartitions(name + partition)));
    return [name, ...inner.flat()];
  };
  const own = partitionsOf(new UserStore({ database, user }, profile));
  const names = spared.includes("") ? [] : [user];
  for (const partition of await partitions(user)) {
    const isOfPerson = (await own.get<{ isOfPerson?: boolean }>(partition))?.isOfPerson;
    if (!spared.includes(isOfPerson ? partition : "")) names.push(...(await withPartitions(user + partition)));
  }
  return names;
}

/** `signOut` and `countUnsent`: finds out whom the page means. `runtime/sign-out/` ends that user's session. */

import type { RemovalMethods } from "../../cbqs/worker/removal.js";
import { invalid } from "../../common/arguments.js";
import type { Profile } from "../../common/profile.js";
import { endsWithin } from "../../common/scheduling.js";
import { lastUser, UserStore } from "../../keys/user-store.js";
import { Records } from "../../runtime/sign-out/records.js";
import { perform, settle, storeRequest } from "../../runtime/sign-out/requests.js";
import { Sessions } from "../../runtime/sign-out/sessions.js";
import {
  findTarget,
  keyNameOf,
  namesOf,
  planSignOut,
  type Request,
  type Target,
} from "../../runtime/sign-out/target.js";
import { forgetPeople, peopleOfTab } from "../../runtime/source-user.js";
import { type Spawn, Supervisor } from "../../runtime/supervisor.js";
import { countOfUser, type UnsentCounts } from "../../unsent/index.js";
import { type StartGuard, starts, subjects } from "../start/start-guard.js";
import { forgetPageUser, pageSession, pageUser } from "./page-user.js";

/** How long a user without unsent work waits for the endpoint to name them. */
const ANSWER_MS = 3_000;

/** Calls a method of the WebAssembly on the rows of one name. */
export type CallOnRows = <Method extends keyof RemovalMethods>(
  method: Method,
  user: string,
) => ReturnType<RemovalMethods[Method]>;

/** Signs out the user called `name`, or the user of the keys called so. Without a name, it is the user of this page. */
export async function signOut(
  name: string | undefined,
  database: string,
  call: CallOnRows,
  profile: Profile = globalThis,
): Promise<void> {
  const asked = newRequest(name, database);
  const unnamed = startsOf(asked).filter((start) => !start.isIdentified);
  // Nothing is awaited before a certain request is stored.
  const request = isCertain(asked) ? asked : await resolveDoubts(asked, call, profile);
  if (!request) return;
  for (const start of startsOf(request)) start.isLeaving = true;
  storeRequest(request, profile);
  const names = [request.page?.[1], (await findTarget(request, profile))?.user, keyNameOf(request)];
  await perform(request, profile);
  const { rows, failures } = await settle(profile);
  const failed = rows.find(({ ending }) => ending?.database === database);
  if (failed) throw failures.get(failed.key);
  // The endpoint has named the user after the request was made, so the request has not ended that session.
  if (unnamed.some(({ user }) => user !== undefined && user !== request.page?.[1]))
    return signOut(name, database, call, profile);
  await forgetUser(request, profile);
  const records = new Records(database, profile);
  const known = [...new Set(names)].filter((it) => typeof it === "string");
  for (const user of await records.markedLeftovers(known).finally(() => records.close()))
    await call("removeLeftovers", user);
}

/** Counts the unsent work that {@link signOut} would delete with the same `name`. */
export async function countUnsent(
  name: string | undefined,
  database: string,
  call: CallOnRows,
  profile: Profile = globalThis,
): Promise<UnsentCounts> {
  const asked = newRequest(name, database);
  await settle(profile);
  const isOver = name === undefined && pageSession(database)?.hasEnded;
  const request = isCertain(asked) ? asked : await resolveDoubts(asked, call, profile);
  const target = request && !isOver && (await findTarget(request, profile));
  return target ? count(request, target, call) : { appends: 0, documents: 0, files: 0 };
}

function newRequest(name: string | undefined, database: string): Request {
  if (name !== undefined && typeof name !== "string") throw invalid("user", "a string", name);
  if (typeof database !== "string") throw invalid("database", "a string", database);
  const session = name === undefined ? pageSession(database)?.known : undefined;
  const [page, subject, people] = [pageUser(database), subjects.get(database), peopleOfTab(database)];
  return { id: crypto.randomUUID(), database, name, page, subject, people, session };
}

function startsOf({ database, name }: Request): StartGuard[] {
  return [...starts].filter((it) => it.database === database && (name ?? it.keyName) === it.keyName);
}

/** False while the endpoint may be about to name another user, and after it has refused a visitor without a name. */
function isCertain(request: Request): boolean {
  const { name, page } = request;
  const isOfPage = page && (name ?? page[0]) === page[0];
  const isDoubted = isOfPage && (page[1] === null || page[2]);
  return !isDoubted && startsOf(request).every((start) => start.isIdentified);
}

/** Null if the visitor may be a colleague, and the stored user has work that exists nowhere else. */
async function resolveDoubts(asked: Request, call: CallOnRows, profile: Profile): Promise<Request | null> {
  const { name, database } = asked;
  // This tab may freeze while it waits. It must not end a session that starts meanwhile.
  const sessions = new Sessions({ database }, profile);
  await sessions.ready();
  const read = async (mayBeColleague: boolean): Promise<Request | null> => {
    const request = newRequest(name, database);
    const target = await findTarget(request, profile);
    if (!target) return null;
    const counts = mayBeColleague || target.isDoubted ? await count(request, target, call) : {};
    if (Object.values(counts).some((it) => it !== 0)) return null;
    return { ...request, session: request.session ?? sessions.of(target.user).known };
  };
  const starting = startsOf(asked);
  if (starting.length > 0 && (await lastUser(new UserStore({ database, user: keyNameOf(asked) }, profile)))) {
    const identified = Promise.all(starting.map((start) => start.identified()));
    const stored = (await endsWithin(identified, ANSWER_MS)) ? null : await read(true);
    if (stored) return stored;
    await identified;
  }
  return read(false);
}

async function count(request: Request, { store, ...target }: Target, call: CallOnRows): Promise<UnsentCounts> {
  const plans = await planSignOut(request, { store, ...target });
  const names = await Promise.all(plans.map((plan) => namesOf(plan, store.profile)));
  const outboxLanes = async (): Promise<string[]> => {
    const lanes: string[][] = [];
    for (const name of names.flat()) lanes.push(await call("unsentLanes", name));
    return lanes.flat();
  };
  return countOfUser({ store, typists: target.typists, outboxLanes });
}

/** The page remembers its user while another one is the device's last, so that a second call does not take that one. */
async function forgetUser({ database, name, page }: Request, profile: Profile): Promise<void> {
  if (name === undefined) forgetPeople(database);
  const isOfPage = page && (name === undefined || page.includes(name));
  if (!isOfPage || `${page}` !== `${pageUser(database)}` || pageSession(database)?.hasEnded === false) return;
  if (!(await lastUser(new UserStore({ database, user: "default" }, profile)))) forgetPageUser(database);
}

/** Calls a method on a user's rows in a worker. That works after a deploy, because the page retains the worker's files. */
export async function callInWorker<Method extends keyof RemovalMethods>(
  spawn: Spawn,
  wasm: () => Promise<WebAssembly.Module>,
  method: Method,
  database: string,
  user: string,
): Promise<Awaited<ReturnType<RemovalMethods[Method]>>> {
  const options = { database, storage: "memory", user: null, isRemoval: true } as const;
  // A failure of the worker rejects the one call.
  const ignore = async (): Promise<void> => undefined;
  const worker = new Supervisor<RemovalMethods>(spawn, {
    options,
    methods: { wasm },
    event: ignore,
    role: ignore,
    failure: ignore,
    halted: ignore,
    restarted: ignore,
  });
  try {
    await worker.open();
    return await worker.call(method, [database, user] as never);
  } finally {
    await worker.close();
  }
}

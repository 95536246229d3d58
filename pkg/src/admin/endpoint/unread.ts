/** The server side of `fetchUnread`. It creates no stream, and opens one only for the marks of an inbox. */

import {
  checkMarks,
  INBOX_MARK,
  MAX_BODY_BYTES,
  MAX_MARKS,
  type ReadMark,
  type UnreadState,
} from "../../access/read-marks.js";
import { currentForm, prefixesOf } from "../../access/succession/origin.js";
import type { LaneState } from "../../cbqs/messages/conversation/lane-poll.js";
import { isAfter } from "../../cbqs/messages/position.js";
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { jsonObject, readBounded } from "../../common/http.js";
import { each } from "../base/each.js";
import { type Admission, withRole } from "../members/access.js";
import { requireAdmission } from "../members/admission.js";
import type { Owner } from "../owner/owner.js";
import { storeRequest } from "../owner/store-request.js";
import type { Chain } from "../provider/chain.js";
import { DEFAULT_VERBS } from "../provider/grants.js";
import { announce, type Head, positionsIn, readHeads, resolveLane } from "../provider/heads.js";
import { expiredBeforeMs } from "../state/facts.js";
import { checkUser } from "../state/members.js";
import type { SetState } from "../state/set-state.js";
import { findCurrentOf, type StoredStream } from "../state/standing.js";
import { isBlank } from "../state/state.js";
import { type Decision, type EndpointOptions, jsonEndpoint, type Reply, refusal } from "./access-handler.js";

const PARALLEL_TENANTS = 8;
/** The id of a tenant that has no stream yet. Lane names can be compared under any id. */
const NO_STREAM = "0".repeat(64);

/** Options of `StreamSet.unreadHandler`. */
export interface UnreadHandlerOptions extends EndpointOptions {
  /**
   * Decides as the `authorize` of `accessHandler` does for that tenant. It runs once for each tenant that the page names.
   * The page learns only about the lanes that the admission lets it read.
   */
  authorize(request: Request, tenant: string): Decision | Promise<Decision>;
}

/** A mark that the user may ask about. `stream` is undefined for a tenant that nobody has opened. */
interface Question {
  mark: ReadMark;
  user: string;
  stream: StoredStream | undefined;
  lane: string;
}

export function unreadHandler(
  chain: Chain,
  state: SetState,
  ownerOf: (streamId: string) => Owner,
  options: UnreadHandlerOptions,
): (request: Request) => Promise<Response> {
  if (typeof options?.authorize !== "function") throw invalid("authorize", "a function", options?.authorize);
  const unread = new Unread(chain, state, ownerOf, options.onError ?? console.error);
  return jsonEndpoint(options, "fetchUnread", async (request): Promise<Reply> => {
    const bytes = await readBounded(request, MAX_BODY_BYTES);
    if (!bytes) return refusal(413, "too-large", `The body exceeds ${MAX_BODY_BYTES} bytes.`);
    let marks: ReadMark[];
    try {
      marks = checkMarks(jsonObject(bytes)?.marks);
    } catch (thrown) {
      const { details, meaning } = RemudaError.from(thrown);
      return refusal(400, "invalid-marks", details ?? meaning);
    }
    if (marks.length > MAX_MARKS) return refusal(413, "too-large", `Send at most ${MAX_MARKS} marks at once.`);
    const decisions = new Map<string, Decision>();
    await each([...new Set(marks.map(({ tenant }) => tenant))], PARALLEL_TENANTS, async (tenant) => {
      request.signal.throwIfAborted();
      decisions.set(tenant, await options.authorize(request, tenant));
    });
    if (marks.length > 0 && ![...decisions.values()].some(Boolean))
      return refusal(401, "unauthorized", "The token or cookie is missing or was not accepted.");
    return [200, { states: await unread.answer(marks, decisions) }];
  });
}

class Unread {
  constructor(
    private readonly chain: Chain,
    private readonly state: SetState,
    private readonly ownerOf: (streamId: string) => Owner,
    private readonly onError: (error: unknown) => void,
  ) {}

  async answer(marks: ReadMark[], decisions: Map<string, Decision>): Promise<UnreadState[]> {
    const [questions, removals] = [[] as Question[], new Map<string, Promise<{ isRemoved: boolean }>>()];
    await each([...decisions], PARALLEL_TENANTS, async ([tenant, admission]) => {
      if (!admission || admission === "forbidden") return;
      const removal = removals.get(checkUser(admission.user)) ?? this.state.removalOf(admission.user);
      removals.set(admission.user, removal);
      const own = marks.filter((mark) => mark.tenant === tenant);
      if (!(await removal).isRemoved) questions.push(...(await this.#allowed(tenant, admission, own)));
    });
    const heads = await this.#heads(questions);
    const admitted = await this.#current(questions, heads);
    const states = new Map(admitted.map((question) => [question.mark, stateOf(question, heads.get(question))]));
    const counted = admitted.filter(({ mark }) => mark.position === INBOX_MARK && states.get(mark)?.isUnread);
    for (const { mark } of await this.#read(counted)) Object.assign(states.get(mark) ?? {}, { isUnread: false });
    return marks.flatMap((mark) => states.get(mark) ?? []);
  }

  /** The questions whose lanes have no message after the user's mark at the provider. */
  async #read(questions: Question[]): Promise<Question[]> {
    const read: Question[] = [];
    await each([...new Set(questions.map(streamIdOf))], PARALLEL_TENANTS, async (streamId) => {
      const asked = questions.filter((question) => streamIdOf(question) === streamId);
      const owner = this.ownerOf(streamId);
      const member = await owner.memberTag((asked[0] as Question).user);
      const body = JSON.stringify({ member, lanes: asked.map(({ lane }) => lane) });
      const rows = jsonObject(await storeRequest(owner, null, "inbox", body))?.rows as LaneState[];
      const lanes = new Set(rows.filter(({ unread }) => unread === 0).map(({ lane }) => lane));
      read.push(...asked.filter(({ lane }) => lanes.has(lane)));
    });
    return read;
  }

  /** Leaves out the tenants whose state is behind the generation that came with their heads. */
  async #current(questions: Question[], heads: Map<Question, Head | null | undefined>): Promise<Question[]> {
    const refused = new Set<StoredStream | undefined>();
    await each([...new Map(questions.map((it) => [it.stream, it])).values()], PARALLEL_TENANTS, async (question) => {
      const [{ stream, user }, generation] = [question, heads.get(question)?.generation];
      if (!stream || admits(stream, user, generation)) return;
      // Another member may have been removed since the state was read.
      const state = await this.state.directory.stream(stream.streamId).load();
      if (!admits({ ...stream, state }, user, generation)) refused.add(stream);
    });
    return questions.filter(({ stream }) => !refused.has(stream));
  }

  /** Applies the rules by which the access endpoint would issue a grant. */
  async #allowed(tenant: string, admission: Admission, marks: ReadMark[]): Promise<Question[]> {
    const { directory } = this.state;
    const { spelling = tenant, streams = [] } = await (await directory.record(tenant)).file.load();
    const stream = await findCurrentOf(directory, streams);
    const { verbs = DEFAULT_VERBS, documents, lanes = documents ? [] : "all" } = withRole(admission);
    if (lanes !== "all" && !Array.isArray(lanes)) throw invalid("lanes", 'a list or "all"', lanes);
    if (spelling !== tenant || !verbs.includes("CONSUME") || !verbs.includes("REPLAY")) return [];
    const [{ user }, name] = [admission, tenant.normalize()];
    if (stream && ((stream.state.name ?? name) !== name || !admits(stream, user))) return [];
    const idOf = (lane: string): Promise<string> =>
      resolveLane(this.chain.platform, stream?.streamId ?? NO_STREAM, lane);
    const granted = lanes === "all" ? null : new Set(await Promise.all(lanes.map(idOf)));
    const questions = await Promise.all(
      marks.map(async (mark) => ({ mark, user, stream, lane: await idOf(mark.lane) })),
    );
    return questions.filter(({ lane }) => granted?.has(lane) ?? true);
  }

  /** A stream that was last open under an earlier release has no heads, so it is opened once. */
  async #heads(questions: Question[]): Promise<Map<Question, Head | null | undefined>> {
    const [{ chain }, heads] = [this, new Map<Question, Head | null | undefined>()];
    const read = async (asked: Question[]): Promise<void> => {
      const lanes = asked.map((question): [string, string] => [streamIdOf(question), question.lane]);
      const answers = await readHeads(chain, this.state.directory.address, lanes);
      for (const [index, question] of asked.entries()) heads.set(question, answers[index]);
    };
    await read(questions.filter(({ stream }) => stream));
    const missing = questions.filter((question) => heads.get(question) === null);
    await each([...new Set(missing.map(streamIdOf))], PARALLEL_TENANTS, (streamId) =>
      announce({ chain, streamId }).catch((thrown: unknown) => {
        if (RemudaError.from(thrown).code === "admin/unreachable") throw thrown;
        this.onError(thrown);
      }),
    );
    await read(missing);
    return heads;
  }
}

function streamIdOf({ stream }: Question): string {
  return stream?.streamId ?? NO_STREAM;
}

function admits({ state, streamId }: StoredStream, user: string, generation = 1): boolean {
  // Only a read of the whole stream record can end either condition, and this route makes none.
  if (isBlank(state) || state.isDoubted) return false;
  try {
    requireAdmission(state, { streamId, authorizationGeneration: BigInt(generation), encryptionGeneration: 0n }, user);
    return true;
  } catch (thrown) {
    if (RemudaError.is(thrown)) return false;
    throw thrown;
  }
}

/** Undefined if the provider has no heads of the stream. */
function stateOf({ mark, stream }: Question, head: Head | null | undefined): UnreadState | undefined {
  const { tenant, lane } = mark;
  if (!stream) return { tenant, lane, isUnread: false, position: null };
  if (!head) return undefined;
  const { state, streamId } = stream;
  const position = positionsIn(stream)(head);
  // Nobody could read such a message, and so nobody could mark it.
  const hasExpired = (head.last?.committedAtMs ?? 0) < (expiredBeforeMs(state) ?? 0);
  const given = mark.position === INBOX_MARK ? null : mark.position;
  const read = given && currentForm(streamId, state.redirection, given);
  const known = prefixesOf(streamId, state.redirection);
  const isUnread = position !== null && !hasExpired && (!read || isAfter(position, read, known));
  return { tenant, lane, isUnread, position };
}

/** What is true in a history: who wrote what, what the provider has logged, what was promised, and what has happened. */
import type { Clock } from "../support/clock.js";
import type { LogRecord } from "./ledger.js";
import type { IdRange } from "./yjs-ids.js";

/** Every text starts with this. The provider of an encrypted stream must never see it. */
export const SECRET = "secret#";
export const TEXTS = /secret#\d+\./g;
export const GRANT_MS = 3_600_000;
export const DAY_MS = 86_400_000;

/** One message, edit, job, file or packed payload. */
export interface Item {
  text: string;
  kind: "message" | "edit" | "job" | "file" | "packed";
  tenant: Tenant;
  /** The person who made it. */
  user: string;
  device: string;
  madeAtMs: number;
  /** The records of the honest provider's log that have its text. */
  readonly records: LogRecord[];
  /** When the page was told that it survives a reload. */
  storedAtMs?: number;
  /**
   * When the provider logged it. Of a file or a reversal, which no record names: when its call succeeded.
   * An edit with taken Yjs ids has this time only once a page has called it durable.
   */
  durableAtMs?: number;
  /** A page has called it durable. */
  isConfirmed?: boolean;
  /** The code with which its page was told that it will not be sent. */
  refusal?: string;
  /** The `messageId` that its writer has chosen. */
  messageId?: string;
  /** It was appended with `ordered: false`, so it has no place among the appends of its outbox. */
  isUnordered?: boolean;
  /** Of an edit: a checkpoint that covers it. */
  place?: Place;
  /** Of an edit in a page: the Yjs ids of what it has inserted. */
  ids?: IdRange;
  /** Of an edit that deletes a word or brings it back: that word, and which of the two it does. */
  reversal?: { word: string; isDeletion: boolean };
  /** Of an edit: a later edit has reversed it. */
  isReversed?: boolean;
  /** The page that made it. */
  page?: { onStored: (() => unknown) | undefined };
  /** Its page may not have known its user yet. That matters only on a device that users share. */
  isHeld?: boolean;
  /** It was held when a page asked its user. Until that answer it was set aside, and blocked nothing. */
  isDisputed?: boolean;
  /** Its record has been older than the retention. */
  mayExpire?: boolean;
  /** Its record has been older than the retention only by the provider's wrong clock. */
  mayExpireEarly?: boolean;
  /** A member has appended its signed record again. */
  isRepeated?: boolean;
  /** Its writer never learned the outcome, and has sent it again after its record had expired early, or to a successor without its copy. */
  isRetriedLate?: boolean;
  /** It is too large for a record. */
  isOversized?: boolean;
  /** Its signer had no right to write it, or it lacks a signature that its stream needs. */
  isUnauthorized?: boolean;
  /** Its uploader has deleted the file, or the owner has erased the message. */
  deletion?: Decision & { device: string };
  /** Its user has dismissed it from the outbox. Unless its ticket then says so, it was on its way already. */
  isDismissed?: boolean;
  /** Why the manual promises nothing more about it. It is the name of an excuse. */
  loss?: string;
}

export interface Place {
  stream: string;
  brokerEpoch: bigint;
  sequence: bigint;
}

/** An owner's decision. It may take effect from its start, and must have once `doneAtMs` is set. */
export interface Decision {
  startedAtMs: number;
  doneAtMs?: number;
}

export class Tenant {
  /** The provider that still has the tenant's data, after the servers have switched to a migration's empty target. */
  sourceNode: string | undefined;
  exists = false;
  /** A server has been asked for it. */
  isRequested = false;
  createdAtMs = Infinity;
  /** The URL of the provider that the application uses for it. */
  node: string;
  /** Whether `configure` has ever set its retention. */
  isConfigured = false;
  /** The settings that the owner has given it. A null value is unknown, because two changes have overlapped. */
  readonly settings: Record<string, number | null> = {};
  /** Of the first tenant: all settings of its first stream. */
  firstSettings: Record<string, unknown> = {};
  /** When the latest change of a setting began. */
  configuredAtMs = 0;
  /** The shortest retention that the provider may be applying. */
  retentionMs: number;
  /** What `authorize` answers. A user without an entry gets the default rights. */
  readonly roles: Record<string, string> = { mallory: "editor", victor: "viewer", worker: "admin" };
  readonly removals = new Map<string, Decision>();
  /** The users who were made viewers. */
  readonly demotions = new Map<string, Decision>();
  /** Each revocation or removal, with the data keys that a lost device could have had by then. */
  readonly revocations = new Map<Decision, string[]>();
  deletion: Decision | undefined;
  documentDeletion: Decision | undefined;
  /** The tenant that the document has moved to. */
  documentMove: (Decision & { to: Tenant }) | undefined;
  /** From each start of a backup's provider to the end of its recovery. Both sides have lost all after `knownUntilMs`. */
  readonly restores: { fromMs: number; toMs: number; knownUntilMs: number }[] = [];
  /** The stream has been older than its retention, so a gap is true. */
  mayHaveGap = false;

  constructor(readonly name: string) {}

  /** The subject of causes that concern one member. */
  member(user: string): string {
    return `${user} in ${this.name}`;
  }
}

/** A kind of event that can explain an error or excuse a check. Each has one kind of subject. */
export type Cause =
  /** Of a machine, `owner` or `provider`: requests were refused, delayed or lost. */
  | "outage"
  /** Of a machine or `owner`: it got a false answer. */
  | "lie"
  /** Of a machine: a range read got a false answer, which can end before any record. */
  | "false-range"
  /** Of a machine or `owner`: its session was with the second history. */
  | "fork"
  /** Of a device: a tab ended or was suspended, so another may take over the connection. */
  | "tab-change"
  /** Of a device: a tab ended during a burst, whose requests go on. */
  | "suspended-burst"
  /** Of a device: its database or worker failed. */
  | "breakdown"
  /** Of a device or `provider`: its clock was wrong. */
  | "clock"
  /** Of a device: another user signed in. */
  | "sign-in"
  /** Of a device: the application did not accept its token or cookie. */
  | "expired-sign-in"
  /** Of `USER on DEVICE`. */
  | "sign-out"
  /** Of a member: from the start of a removal to the end of the readmission. */
  | "removal"
  /** Of a member: from the start of a demotion to the end of the promotion. */
  | "demotion"
  /** Of a tenant: the owner revoked its grants. */
  | "revocation"
  /** Of a tenant: a recovery or migration ran. */
  | "copy"
  /** Of a tenant: from the start of a backup's provider to the end of the recovery. */
  | "restore"
  | "backdating"
  /** Of a tenant: a member misused its rights, and may have left records that readers skip. */
  | "litter"
  /** Of a tenant with authors: a bot without a certificate has appended to the chat. */
  | "unsigned-message"
  /** Of a tenant: from an editor's false snapshot to the owner's repair. */
  | "overwrite"
  /** Of `owner`: a server or command had a missing or older state, or a replaced key. */
  | "stale-owner";

export interface Violation {
  /** `CHECK/SYMPTOM`. */
  symptom: string;
  detail: string;
  /** The kinds of step and the circumstances before it. */
  after: string[];
}

/** Any date from a record's arrival to its writing is true. A provider that sleeps between the two makes that span long. */
const trueDateOf = ({ receivedAtMs, dateMs, atMs }: LogRecord): number =>
  Math.max(receivedAtMs, Math.min(dateMs, atMs));

export class Model {
  /** The first Yjs id of each write that a dishonest member has made under another's client id. */
  readonly takenIds: { client: number; clock: number }[] = [];
  /** The target of each migration that has not redirected its clients, by the id of its source. */
  readonly unfinishedCopies = new Map<string, string>();
  readonly tenants = { acme: new Tenant("acme"), globex: new Tenant("globex") };
  readonly items = new Map<string, Item>();
  /** By device: how many of its appends that are no items are not known to be durable. */
  readonly unfinishedAsides = new Map<string, number>();
  readonly violations = new Map<string, Violation>();
  /** The kinds of the steps so far, and circumstances such as two procedures at once. Only reports use it. */
  readonly happened = new Set<string>();
  /** The digests of checkpoints that came with a lie. */
  readonly falseCheckpoints = new Set<string>();
  /** By name of excuse: the items and pages for which it has stopped a report. */
  readonly excuses = new Map<string, Set<object>>();
  /** When the faults had ended and every page had had the time to recover. */
  calmAtMs = Infinity;
  /** By cause and subject: how many intervals are open, and when the last one ended. */
  readonly #causes = new Map<string, { open: number; endMs: number }>();

  constructor(private readonly clock: Clock) {}

  add(kind: Item["kind"], { tenant, user, device }: Pick<Item, "tenant" | "user" | "device">): Item {
    const text = `${SECRET}${this.items.size + 1}.`;
    const item: Item = { text, kind, tenant, user, device, madeAtMs: this.clock.now, records: [] };
    this.items.set(text, item);
    return item;
  }

  of(tenant: Tenant, kind?: Item["kind"]): Item[] {
    return [...this.items.values()].filter((item) => item.tenant === tenant && (!kind || item.kind === kind));
  }

  /** Whether the owner has begun to erase the message with this text. */
  isErased(text: string): boolean {
    return this.items.get(text)?.deletion !== undefined;
  }

  /** Whether a dishonest member has written under the Yjs id of an edit, before the edit's end. */
  hasTakenIds({ ids }: Item): boolean {
    return this.takenIds.some(({ client, clock }) => client === ids?.id.client && clock < ids.id.clock + ids.length);
  }

  /** Opens an interval of a cause. Each call needs one of `end`, unless the cause lasts for good. */
  begin(cause: Cause, subject: string): void {
    this.#intervals(cause, subject).open += 1;
  }

  end(cause: Cause, subject: string): void {
    this.#intervals(cause, subject).open -= 1;
    this.note(cause, subject);
  }

  /** Notes a cause that takes no time. */
  note(cause: Cause, subject: string): void {
    this.#intervals(cause, subject).endMs = this.clock.now;
  }

  during<T>(cause: Cause, subject: string, work: Promise<T>): Promise<T> {
    this.begin(cause, subject);
    return work.finally(() => this.end(cause, subject));
  }

  /** Whether the subject has had the cause at any time from `sinceMs` until now. With `Infinity`, whether it has it now. */
  had(cause: Cause, subject: string, sinceMs = 0): boolean {
    const intervals = this.#causes.get(`${cause} ${subject}`);
    return intervals !== undefined && (intervals.open > 0 || intervals.endMs >= sinceMs);
  }

  /** Notes which records may have expired by now. */
  age(): void {
    const { now } = this.clock;
    for (const tenant of Object.values(this.tenants)) {
      tenant.mayHaveGap ||= now - tenant.createdAtMs > tenant.retentionMs;
      for (const item of this.of(tenant)) {
        item.mayExpire ||= item.records.some((it) => now - trueDateOf(it) > tenant.retentionMs);
        // A clock that is ahead must expire nothing.
        item.mayExpireEarly ||= item.records.some(({ dateMs }) => now - dateMs > tenant.retentionMs);
        if (item.kind === "job" && item.mayExpireEarly) item.loss ??= "job-expired";
      }
    }
  }

  /** Counts that an excuse has stopped a report about an item or a page. */
  excuse(name: string, subject: object): true {
    this.excuses.set(name, (this.excuses.get(name) ?? new Set()).add(subject));
    return true;
  }

  /** Keeps the first violation of each symptom. */
  report(symptom: string, detail: string): void {
    if (this.violations.has(symptom)) return;
    if (process.env.REMUDA_TRACE) process.stderr.write(`${this.clock.now} == VIOLATION ${symptom}: ${detail}\n`);
    this.violations.set(symptom, { symptom, detail, after: [...this.happened] });
  }

  #intervals(cause: Cause, subject: string): { open: number; endMs: number } {
    const key = `${cause} ${subject}`;
    return this.#causes.get(key) ?? this.#causes.set(key, { open: 0, endMs: -1 }).get(key);
  }
}

export const describe = ({ kind, text, user, device, reversal }: Item): string =>
  `${reversal ? `the ${reversal.isDeletion ? "deletion" : "return"} of ${reversal.word}` : `${kind} ${text}`} by ${user} on ${device}`;

/** What is true in a history: who wrote what, what was promised about it, and what the owner has decided. */
import type { Clock } from "../support/clock.js";

/** Every text starts with this. The provider of an encrypted stream must never see it. */
export const SECRET = "secret#";
export const GRANT_MS = 3_600_000;

/** One message, edit, job or file. */
export interface Item {
  text: string;
  kind: "message" | "edit" | "job" | "file";
  tenant: Tenant;
  /** The person who made it. */
  user: string;
  device: string;
  madeAtMs: number;
  /** When the page was told that it survives a reload. */
  storedAtMs?: number;
  /** When any page first showed it as durable. */
  durableAtMs?: number;
  /** Of an edit: a checkpoint that covers it. */
  place?: Place;
  /** The page that made it. */
  page?: object;
  /** Its page may not have known its user yet, and so may hold it apart from the outbox that tabs share. */
  isHeld?: boolean;
  /** Its device may never send it: the user has signed out, or has lost a right. */
  mayStayUnsent?: boolean;
  /** The retention has passed since it was made. */
  mayExpire?: boolean;
  /** A member has appended its signed record again. */
  isRepeated?: boolean;
  /** Its signer had no right to write it. */
  isUnauthorized?: boolean;
  /** The manual promises nothing more about it, as after a restore of an older backup. */
  isForfeit?: boolean;
}

export interface Place {
  stream: string;
  brokerEpoch: bigint;
  sequence: bigint;
}

/** An owner's decision. It may take effect from its start, and must have once `doneAtMs` is set. */
export interface Decision {
  doneAtMs?: number;
}

export class Tenant {
  exists = false;
  /** The URL of the provider that the application uses for it. */
  node: string;
  /** The settings that the owner's successful calls have given it. */
  readonly settings: { retentionMs?: number; retainedBytesLimit?: number } = {};
  readonly removals = new Map<string, Decision>();
  /** Users who were ever removed or made a viewer. */
  readonly restricted = new Set<string>();
  deletion: Decision | undefined;
  documentDeletion: Decision | undefined;
  /** The tenant that the document has moved to. */
  documentMove: (Decision & { to: Tenant }) | undefined;
  /** Recoveries and migrations that have started. */
  copies = 0;
  /** Records may have expired or been lost, so a gap is true. */
  mayHaveGap = false;
  /** The provider was restored from a backup. It is `open` until the recovery ends. */
  rollback: "open" | "recovered" | undefined;

  constructor(readonly name: string) {}
}

export interface Violation {
  /** `CHECK/SYMPTOM`. */
  symptom: string;
  detail: string;
}

export class Model {
  readonly tenants = { acme: new Tenant("acme"), globex: new Tenant("globex") };
  readonly items = new Map<string, Item>();
  readonly violations = new Map<string, Violation>();
  /** The kinds of the steps so far. */
  readonly happened = new Set<string>();
  /** The machines that a lie has reached. `owner` stands for the servers and the command line. */
  readonly deceived = new Set<string>();
  /** The machines that were shown a second history as their own. */
  readonly split = new Set<string>();
  /** The digests of checkpoints that came with a lie. */
  readonly falseCheckpoints = new Set<string>();

  constructor(private readonly clock: Clock) {}

  add(kind: Item["kind"], { tenant, user, device }: Pick<Item, "tenant" | "user" | "device">): Item {
    const text = `${SECRET}${this.items.size + 1}.`;
    const item: Item = { text, kind, tenant, user, device, madeAtMs: this.clock.now };
    this.items.set(text, item);
    return item;
  }

  of(tenant: Tenant, kind?: Item["kind"]): Item[] {
    return [...this.items.values()].filter((item) => item.tenant === tenant && (!kind || item.kind === kind));
  }

  markDurable(item: Item): void {
    if (item.tenant.rollback !== "open") item.durableAtMs ??= this.clock.now;
  }

  /** Whether every entitled reader must get the item in the end. */
  isOwed(item: Item): boolean {
    const { tenant } = item;
    if (item.isForfeit || tenant.deletion || this.split.has(item.device)) return false;
    if (item.kind === "edit" && tenant.documentDeletion) return false;
    if (item.durableAtMs !== undefined) return true;
    const isBlocked = tenant.restricted.has(item.user) || (item.kind === "edit" && tenant.documentMove);
    // A provider can refuse a write, and so can make one fail for good.
    return item.storedAtMs !== undefined && !item.mayStayUnsent && !isBlocked && !this.deceived.has(item.device);
  }

  /** Keeps the first violation of each symptom. */
  report(symptom: string, detail: string): void {
    if (!this.violations.has(symptom)) this.violations.set(symptom, { symptom, detail });
  }
}

export const describe = ({ kind, text, user, device }: Item): string => `${kind} ${text} by ${user} on ${device}`;

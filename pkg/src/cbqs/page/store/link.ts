/** Carries the requests of presence and of the inbox on the client's WebSocket, whichever tab holds it. `spec/PRESENCE.md` has the format. */
import { jsonObject } from "../../../common/http.js";
import { hold, lockName, untilAborted } from "../../../runtime/locks.js";
import { type Answer, type RequestLimits, unanswered } from "../../store/http.js";
import type { Port } from "../port.js";
import type { Remuda } from "../remuda.js";
import { post, renew } from "./page-request.js";

const PREFIX_BYTES = 2;
const TIMEOUT_MS = 10_000;
/** How often one connection asks a provider that gives no clear answer. */
const MAX_PROBES = 4;
/** After this many connections in a row have ended without a reply, the next one is left alone. */
const MAX_SILENT = 2;
/**
 * A browser opens six HTTP/1.1 connections to a host, for all its tabs. Only this many polls are held over HTTP.
 * The others ask at an interval.
 */
const HELD_POLLS = 3;
export const INTERVAL_MS = 2_000;

/** What is known about one open WebSocket. */
interface Socket {
  probe: Promise<boolean> | null;
  probes: number;
  hasAsked: boolean;
  hasReplied: boolean;
}

const links = new WeakMap<Remuda, Link>();

export class Link {
  /** Whether the provider has answered the inbox over HTTP. It then needs no probe. */
  isKnown = false;
  readonly #port: Port<"announce">;
  #socket: Socket | null = null;
  #silent = 0;
  /** All tabs get all replies, so each starts at a random id. */
  #id = Math.floor(Math.random() * 2 ** 52);
  readonly #pending = new Map<number, (answer: Answer) => void>();

  static of(remuda: Remuda): Link {
    const link = links.get(remuda) ?? new Link(remuda);
    links.set(remuda, link);
    return link;
  }

  private constructor(private readonly remuda: Remuda) {
    this.#port = remuda.port;
    remuda.addEventListener("status", () => this.#follow());
    remuda.addEventListener("presence", (event) => this.#receive((event as CustomEvent).detail.bytes));
    this.#follow();
  }

  /** Whether a WebSocket is open and carries presence. A foreign provider would close it at the first message. */
  async isUsable(): Promise<boolean> {
    const socket = this.#socket;
    if (!socket) return false;
    socket.probe ??= this.#probe(socket);
    return (await socket.probe) && socket === this.#socket;
  }

  /** Whether this tab may have the provider hold a poll, until `signal` is aborted. */
  async mayHold(signal: AbortSignal): Promise<boolean> {
    const locks = globalThis.document && navigator.locks;
    if ((await this.isUsable()) || !locks) return true;
    for (let slot = 0; slot < HELD_POLLS; slot++) {
      const name = lockName("presence-poll", this.remuda.session.nodes[0] ?? null, String(slot));
      if (await hold(locks, name, { ifAvailable: true }, untilAborted(signal))) return true;
    }
    return false;
  }

  /** Call it after `isUsable`. Throws only the reason of `signal`. */
  async request(kind: "set" | "poll" | "inbox", body: object, { signal, timeoutMs }: RequestLimits): Promise<Answer> {
    const [socket, id] = [this.#socket, ++this.#id];
    signal?.throwIfAborted();
    if (!socket) return unanswered("the connection is closed");
    socket.hasAsked = true;
    const answer = await new Promise<Answer>((resolve) => {
      const settle = (answer: Answer): void => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", cancel);
        this.#pending.delete(id);
        resolve(answer);
      };
      const send = (message: object): void =>
        void this.#port
          .call("announce", [JSON.stringify({ id, ...message })])
          .catch((thrown: unknown) => settle(unanswered(String(thrown))));
      const cancel = (): void => {
        if (kind !== "set") send({});
        settle(unanswered("no answer in time"));
      };
      const expire = (): void => {
        // The probe passed over HTTP, so the connection itself may still carry no presence.
        if (!socket.hasReplied) socket.probe = Promise.resolve(false);
        cancel();
      };
      const timer = setTimeout(expire, socket.hasReplied ? timeoutMs : TIMEOUT_MS);
      signal?.addEventListener("abort", cancel);
      this.#pending.set(id, settle);
      // A held poll in a quiet room would look like a connection that carries no presence.
      send({ [kind]: kind !== "set" && !socket.hasReplied ? { ...body, waitMs: 0 } : body });
    });
    signal?.throwIfAborted();
    if (answer.status === 401) renew(this.remuda);
    return answer;
  }

  async #probe(socket: Socket): Promise<boolean> {
    if (this.isKnown) return true;
    const limits = { signal: undefined, maxBytes: 0, timeoutMs: TIMEOUT_MS };
    const { status } = await post(this.remuda, "presence-link", new Uint8Array(), limits);
    const mayPass = status === 0 || status === 401 || status === 429 || status >= 500;
    if (mayPass && ++socket.probes < MAX_PROBES) socket.probe = null;
    return status === 200;
  }

  #follow(): void {
    const { connection, transport } = this.remuda.status;
    const isOpen = connection === "open" && transport === "web-socket";
    if (isOpen && !this.#socket) {
      const probe = this.#silent >= MAX_SILENT ? Promise.resolve(false) : null;
      this.#socket = { probe, probes: 0, hasAsked: false, hasReplied: false };
    } else if (!isOpen && this.#socket) {
      this.#silent = this.#socket.hasAsked && !this.#socket.hasReplied ? this.#silent + 1 : 0;
      this.#socket = null;
      for (const settle of this.#pending.values()) settle(unanswered("the connection has closed"));
    }
  }

  #receive(message: Uint8Array): void {
    if (this.#socket) this.#socket.hasReplied = true;
    if (this.#pending.size === 0) return;
    const { id, status, body, cause } = jsonObject(message.subarray(PREFIX_BYTES)) ?? {};
    this.#pending.get(id as number)?.({
      status: Number(status),
      bytes: new TextEncoder().encode(JSON.stringify(body)),
      cause: `status ${status}, ${String(cause).slice(0, 300)}`,
    });
  }
}

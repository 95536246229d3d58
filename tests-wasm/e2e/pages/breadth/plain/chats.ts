/**
 * The floor of messages: an encrypted chat over one WebSocket, with a stored outbox and stored history.
 * It signs and verifies nothing. It stores each frame of messages as one row.
 */
import type { ChatList, Connection } from "../connection.js";
import { Progress } from "../progress.js";
import type { Environment } from "../settings.js";
import { seal, unseal } from "./cipher.js";
import { decodeFrame, encodeFrame } from "./frame.js";
import { type Bytes, groupCommits, keyOf, type Store } from "./store.js";

interface Lane {
  /** By their numbers in the lane. */
  texts: Map<number, string>;
  shown: Progress;
  first: number;
  end: number;
}

export class PlainChat implements Connection {
  readonly #lanes = new Map<string, Lane>();
  readonly #unsent = new Map<number, { frame: Bytes; onSaved(): void }>();
  readonly #commit: Store["commit"];
  #socket: WebSocket | undefined;
  #ids = 0;

  private constructor(
    private readonly environment: Environment,
    private readonly store: Store,
  ) {
    this.#commit = groupCommits(store);
  }

  static async open(environment: Environment): Promise<Connection> {
    const chat = new PlainChat(environment, await environment.openStore());
    await chat.resume();
    return chat;
  }

  async resume(): Promise<void> {
    const socket = new this.environment.WebSocket(`${this.environment.plainServer.replace("http", "ws")}/chat`);
    socket.binaryType = "arraybuffer";
    socket.onmessage = ({ data }) => this.#receive(new Uint8Array(data));
    await new Promise((onopen, onerror) => Object.assign(socket, { onopen, onerror }));
    this.#socket = socket;
    for (const [lane, { end }] of this.#lanes) this.#send(encodeFrame({ type: "follow", lane, first: end }));
    for (const { frame } of this.#unsent.values()) this.#send(frame);
  }

  async list(name: string, last?: number): Promise<ChatList> {
    const lane: Lane = { texts: new Map(), shown: new Progress(), first: Infinity, end: 0 };
    this.#lanes.set(name, lane);
    for (const frame of await this.store.read(`lane ${name}/`)) await this.#show(frame);
    this.#send(encodeFrame({ type: "follow", lane: name, first: lane.end, last }));
    return {
      confirmed: lane.shown,
      append: (text) => this.queue(name, text),
      loadEarlier: async (count) => this.#send(encodeFrame({ type: "earlier", lane: name, first: lane.first, count })),
    };
  }

  async read(lane: string, count: number): Promise<void> {
    await (await this.list(lane)).confirmed.reach(count);
  }

  queue(lane: string, text: string): Promise<void> {
    return this.#append(lane, text, () => undefined);
  }

  put(lane: string, text: string): Promise<void> {
    return new Promise((resolve, reject) => this.#append(lane, text, resolve).catch(reject));
  }

  async close(): Promise<void> {
    this.#socket?.close();
  }

  async #append(lane: string, text: string, onSaved: () => void): Promise<void> {
    const id = ++this.#ids;
    const body = await seal(new TextEncoder().encode(JSON.stringify(text)));
    const frame = encodeFrame({ type: "append", lane, id }, [body]);
    await this.#commit([[keyOf("outbox", id), frame]]);
    this.#unsent.set(id, { frame, onSaved });
    this.#send(frame);
  }

  /** Offline, `resume` sends the frame later. */
  #send(frame: Bytes): void {
    if (this.#socket?.readyState === this.environment.WebSocket.OPEN) this.#socket.send(frame);
  }

  async #receive(frame: Bytes): Promise<void> {
    const [header] = decodeFrame(frame);
    if (header.type === "saved") {
      await this.#commit([[keyOf("outbox", header.id), null]]);
      this.#unsent.get(header.id)?.onSaved();
      this.#unsent.delete(header.id);
    } else if (header.type === "messages") {
      await this.#commit([[keyOf(`lane ${header.lane}`, header.first), frame]]);
      await this.#show(frame);
    }
  }

  async #show(frame: Bytes): Promise<void> {
    const [header, bodies] = decodeFrame(frame);
    if (header.type !== "messages") throw new Error(`A lane has a frame of type ${header.type}.`);
    const lane = this.#lanes.get(header.lane) as Lane;
    const decoder = new TextDecoder();
    for (const [index, plaintext] of (await Promise.all(bodies.map(unseal))).entries())
      lane.texts.set(header.first + index, JSON.parse(decoder.decode(plaintext)));
    lane.first = Math.min(lane.first, header.first);
    lane.end = Math.max(lane.end, header.first + bodies.length);
    lane.shown.set(lane.texts.size);
  }
}

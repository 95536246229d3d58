/** The team's applications. They use the public API with default options, as the manual shows it. */
import { connect } from "remuda";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { CLASSES } from "./servers.mjs";

export const DOCUMENTS = ["plan", "notes"];
export const GROUP = { lane: "jobs", group: "workers" };

export const textOf = ({ payload }) => new TextDecoder().decode(payload);
const describe = (client) => {
  const { connection, halted, subscriptions, outbox, clockOffsetMs } = client.status;
  return {
    connection,
    clockOffsetMs,
    halted: halted?.code,
    subscriptions: subscriptions.map(({ state }) => state),
    outbox,
  };
};

/** A member's device, with the documents and one chat on each stream. */
export class Device {
  docs = DOCUMENTS.map(() => new Y.Doc());
  /** By class: the texts that were received, each with its client. */
  chats = { fast: new Map(), standard: new Map() };
  /** By class: the failure that ended the chat. */
  ended = {};
  failures = [];

  constructor(endpoint, user, number) {
    this.endpoint = endpoint;
    this.user = user;
    this.token = `${user}/${number}`;
  }

  async connect() {
    [this.clients, this.ended, this.providers] = [{}, {}, []];
    for (const name of CLASSES) {
      this.clients[name] = await connect(`${this.endpoint.url}/${name}`, { token: this.token });
      this.clients[name].addEventListener("failure", ({ detail: { failure } }) => {
        this.failures.push(failure.code);
      });
    }
    for (const [name, client] of Object.entries(this.clients)) {
      this.#read(name, client).catch((error) => {
        if (this.clients[name] === client) this.ended[name] = error;
      });
      await client.subscribe({ lanes: ["chat"] }).caughtUp();
    }
    this.providers = DOCUMENTS.map((name, index) => new RemudaProvider(this.clients.fast, name, this.docs[index]));
    return this;
  }

  async #read(name, client) {
    for await (const item of client.subscribe({ lanes: ["chat"], onGap: "accept" })) {
      if (item.record !== "application") continue;
      const text = item.payload ? textOf(item) : `sealed ${item.messageId}`;
      if (this.chats[name].get(text) === client) throw new Error(`"${text}" came twice`);
      this.chats[name].set(text, client);
    }
  }

  type(index, text) {
    this.docs[index].getText().insert(0, text);
    return this.providers[index].whenDurable();
  }

  text(index) {
    return this.docs[index].getText().toJSON();
  }

  async post(name, lane, payload) {
    await (await this.clients[name].append({ lane, payload })).durable;
  }

  /** As the browser's `online` event would, so that the test does not wait for a back-off. */
  wake() {
    for (const client of Object.values(this.clients)) client.online(true);
  }

  async close() {
    const { clients } = this;
    this.clients = {};
    for (const provider of this.providers) provider.destroy();
    // The device keeps its documents, and its next client sends their unsent edits.
    await Promise.all(Object.values(clients).map((client) => client.close({ discard: true })));
  }

  describe() {
    return {
      token: this.token,
      clients: Object.values(this.clients).map(describe),
      documents: this.providers?.map(({ synced, error }) => ({ synced, error: error?.message })),
      ended: Object.values(this.ended).map(({ message }) => message),
      failures: this.failures.slice(-6),
    };
  }
}

/** The worker of the queue. */
export class Bot {
  done = new Set();
  failures = [];
  ended = null;

  constructor(endpoint) {
    this.endpoint = endpoint;
  }

  /** Starts on a stream that has no group yet. */
  async connect() {
    const client = await connect(`${this.endpoint.url}/standard`, { token: "bot/1" });
    client.addEventListener("failure", ({ detail }) => this.failures.push(detail.failure.code));
    this.client = client;
    this.ended = null;
    await client.createGroup(GROUP);
    this.#work(client).catch((error) => {
      if (this.client === client) this.ended = error;
    });
  }

  async #work(client) {
    for await (const delivery of client.group(GROUP)) {
      this.done.add(textOf(delivery.record));
      await delivery.ack().catch(({ code }) => this.failures.push(code));
    }
  }

  describe() {
    return { token: "bot", ...describe(this.client), ended: this.ended?.message, failures: this.failures.slice(-6) };
  }
}

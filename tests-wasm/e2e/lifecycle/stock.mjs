/** State of every kind that a stream can hold. It is stored just before a backup, so that none of it has expired. */
import assert from "node:assert/strict";
import { hash, randomBytes } from "node:crypto";
import { connect } from "remuda";
import { deleteFile, putFile } from "remuda/files";
import { lanesOf, RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { textOf } from "./devices.mjs";
import { CLASSES } from "./servers.mjs";

const idOf = (text) => hash("sha256", text);

/** A bot with a storage folder. It stores its position, and answers each question under an id that it derives. */
class Clerk {
  #after = 0n;

  constructor(endpoint, name, stock) {
    this.open = () => connect(`${endpoint.url}/${name}`, { token: "bot/2", storage: { path: `clerk-${name}` } });
    this.stock = stock;
  }

  async answer(client, text) {
    await (await client.append({ lane: this.stock.lane("answers"), payload: text, messageId: idOf(text) })).durable;
  }

  /** Returns the questions through `last`. A gap shows as the ids that it names. */
  async work(client, last) {
    const seen = [];
    for await (const item of client.subscribe({
      lanes: [this.stock.lane("questions")],
      from: "start",
      after: this.#after,
    })) {
      if (item.kind === "gap" && this.#after > 0n) seen.push(item.lost?.map(({ messageId }) => messageId));
      if (item.record === "application") await this.answer(client, seen[seen.push(textOf(item)) - 1]);
      this.#after = item.item;
      if (seen.at(-1) === last) return seen;
    }
  }
}

export class Stock {
  /** By class: what the inventory must show of this stock. */
  model = {};
  #clerks;

  constructor(team, number) {
    this.team = team;
    this.lane = (name) => `${name} ${number}`;
    this.lanes = ["questions", "answers", "closed", "files", "queue"].map(this.lane);
    team.lanes.push(...this.lanes);
    this.groups = ["parked", "retired"].map((group) => ({ lane: this.lane("queue"), group }));
    this.#clerks = Object.fromEntries(CLASSES.map((name) => [name, new Clerk(team.endpoint, name, this)]));
  }

  #withClerks(task) {
    return Promise.all(
      Object.entries(this.#clerks).map(async ([name, clerk]) => {
        const client = await clerk.open();
        const put = async (lane, payload) =>
          (await client.append({ lane: this.lane(lane), payload, messageId: idOf(this.lane(lane) + payload) })).durable;
        await task({ name, clerk, client, put }).finally(() => client.close());
      }),
    );
  }

  store() {
    return this.#withClerks(async ({ name, clerk, client, put }) => {
      await Promise.all([put("questions", "kept"), put("closed", "last word")]);
      await clerk.work(client, "kept");
      await client.closeLane(this.lane("closed"));
      const lane = this.lane("files");
      const bytes = randomBytes(2_000);
      const [file, deleted] = [await putFile(client, bytes, { lane }), await putFile(client, "deleted", { lane })];
      await deleteFile(client, deleted);
      this.model[name] = {
        lanes: { [this.lane("closed")]: "closed", [this.lane("questions")]: "active" },
        records: {
          [this.lane("closed")]: ["last word"],
          [this.lane("questions")]: ["kept"],
          [this.lane("answers")]: ["kept"],
        },
        files: { [file.hash]: hash("sha256", bytes), [deleted.hash]: undefined },
      };
      this.team.files[name].push(file);
      await (name === "fast" ? this.#storeDocuments(client) : this.#storeQueue(client, put));
    });
  }

  async #storeDocuments(client) {
    const names = ["archived", "deleted"].map(this.lane);
    const write = async (name) => {
      const provider = new RemudaProvider(client, name, new Y.Doc());
      provider.doc.getText().insert(0, name);
      await provider.whenArchived();
      provider.doc.destroy();
    };
    await Promise.all(names.map(write));
    await this.team.endpoint.streams.fast.deleteDocument(names[1]);
    this.team.documents.push(names[0]);
    this.model.fast.documents = { [names[0]]: names[0] };
  }

  async #storeQueue(client, put) {
    const [parked, retired] = this.groups;
    await put("queue", "before the group");
    const { config } = await client.createGroup({ ...parked, start: null });
    await client.updateGroup({ ...config, maxAttempts: 3 });
    await client.createGroup(retired);
    await client.deleteGroup(retired);
    for (const job of ["done", "dead", "held"]) await put("queue", job);
    for await (const delivery of client.group(parked)) {
      const job = textOf(delivery.record);
      if (job === "held") break;
      await (job === "done" ? delivery.ack() : delivery.reject("a reason"));
    }
    await put("queue", "waiting");
    this.team.groups.push(...this.groups);
    const groups = {
      [`${parked.lane}/parked`]: { maxAttempts: 3, unfinished: 2, dead: 1 },
      [`${retired.lane}/retired`]: null,
    };
    this.model.standard.groups = groups;
  }

  /** The bots get ahead of the backup. */
  advance() {
    return this.#withClerks(async ({ clerk, client, put }) => {
      await put("questions", "lost");
      await clerk.work(client, "lost");
    });
  }

  /** Uses the recovered stock in the ways that an inventory cannot, because they change it. */
  use() {
    return this.#withClerks(async ({ name, clerk, client, put }) => {
      for (const text of ["kept", "lost"]) await clerk.answer(client, text);
      await put("questions", "new");
      assert.deepEqual(await clerk.work(client, "new"), [[idOf(`${this.lane("questions")}lost`)], "new"]);
      const answers = [];
      for await (const item of client.subscribe({ lanes: [this.lane("answers")], from: "start" }))
        if (item.record === "application" && answers.push(textOf(item)) && answers.at(-1) === "new") break;
      assert.deepEqual(answers, ["kept", "lost", "new"]);
      await (name === "fast" ? this.#useDeleted(client) : this.#useQueue(client));
    });
  }

  async #useDeleted(client) {
    const { document: lane } = await lanesOf(client, this.lane("deleted"));
    const subscription = client.subscribe({ lanes: [lane], from: "start" });
    await subscription.caughtUp();
    assert.deepEqual(
      (await subscription.read(0, 1_000)).filter(({ record }) => record === "application"),
      [],
    );
    await assert.rejects(client.send({ lane, payload: "revived" }), { code: "provider/lane-closed" });
  }

  async #useQueue(client) {
    const [parked, retired] = this.groups;
    await assert.rejects(client.createGroup(retired), { code: "provider/idempotency-conflict" });
    for await (const letter of client.deadLetters(parked)) {
      assert.deepEqual([textOf(letter.record), letter.reasonText], ["dead", "a reason"]);
      await letter.redrive();
      break;
    }
    const attempts = {};
    for await (const delivery of client.group(parked)) {
      attempts[textOf(delivery.record)] = delivery.record.attempt;
      await delivery.ack();
      if (Object.keys(attempts).length === 3) break;
    }
    assert.deepEqual(attempts, { held: 2, waiting: 1, dead: 1 });
  }
}

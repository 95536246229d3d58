/** A team, everything that it has saved, and the guarantees that must hold after each event. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Bot, Device, DOCUMENTS, GROUP } from "./devices.mjs";
import { CLASSES, Endpoint, Provider } from "./servers.mjs";

export const DAY_MS = 86_400_000;
/** The default retention, less a margin. */
const KEPT_MS = { fast: DAY_MS / 2, standard: 6 * DAY_MS };
const FAULT = /^(verify|decode|protocol|evidence|store|admission)\/|^client\/(trap|unexpected)/;

/** Waits until `findProblems` returns an empty list. */
export async function until(findProblems, timeoutMs = 90_000) {
  const deadline = performance.now() + timeoutMs;
  for (let problems = await findProblems(); problems.length > 0; problems = await findProblems()) {
    assert(performance.now() < deadline, problems.join("\n"));
    await sleep(100);
  }
}

export class Team {
  /** The devices of current members. */
  devices = [];
  /** Every text that was reported as durable: an edit, a message or a job. */
  saved = [];
  /** The names of everything that an inventory looks for, and the references of files by class. */
  lanes = ["chat", "jobs", "bulk"];
  documents = [...DOCUMENTS];
  groups = [GROUP];
  files = { fast: [], standard: [] };
  #written = 0;
  #deviceCount = 0;

  constructor(port, encrypted, pick) {
    this.provider = new Provider(port);
    this.endpoint = new Endpoint(this.provider, encrypted);
    this.bot = new Bot(this.endpoint);
    this.pick = pick;
  }

  get users() {
    return [...new Set(this.devices.map(({ user }) => user))];
  }

  async start() {
    await this.provider.start();
    await this.endpoint.deploy();
    await this.endpoint.listen();
    await this.bot.connect();
  }

  async addDevice(user) {
    const device = new Device(this.endpoint, user, ++this.#deviceCount);
    this.devices.push(device);
    await this.connect(device);
  }

  /** A fast chat starts at the head, so a device is owed only the fast messages from after it connected. */
  async connect(device) {
    await device.connect();
    device.connectedAt = this.#written;
  }

  wake() {
    for (const device of this.devices) device.wake();
    this.bot.client.online(true);
  }

  async #save(facts, write) {
    const number = this.#written++;
    await write(`<${number}>`);
    this.saved.push({ ...facts, number, text: `<${number}>`, atMs: Date.now() });
  }

  edit(device, document = this.pick([...DOCUMENTS.keys()])) {
    return this.#save({ document }, (text) => device.type(document, text));
  }

  /** The ways in which a device writes. Each resolves when its text is durable. */
  writers(device) {
    const post = (chat) => () => this.#save({ chat }, (text) => device.post(chat, "chat", text));
    return {
      edit: () => this.edit(device),
      ...Object.fromEntries(CLASSES.map((chat) => [chat, post(chat)])),
      job: () => this.#save({ isJob: true }, (text) => device.post("standard", "jobs", text)),
    };
  }

  /** One edit, one message on each stream, and one job. */
  write(device = this.pick(this.devices)) {
    return Promise.all(Object.values(this.writers(device)).map((write) => write()));
  }

  /** Writes about 1 MiB to each stream, so that storage which never shrinks shows by the end of the year. */
  async writeBulk() {
    const [device] = this.devices;
    const post = (name) => Array.from({ length: 6 }, () => device.post(name, "bulk", randomBytes(180_000)));
    await Promise.all(CLASSES.flatMap(post));
  }

  #missing(device) {
    return this.saved.filter(({ text, number, document, chat, atMs, isRolledBack }) => {
      if (document !== undefined) return !device.text(document).includes(text);
      if (!chat || isRolledBack || device.chats[chat].has(text)) return false;
      if (chat === "fast" && number < device.connectedAt) return false;
      return number >= device.connectedAt || Date.now() - atMs < KEPT_MS[chat];
    });
  }

  problems() {
    const problems = this.saved.filter(({ isJob, text }) => isJob && !this.bot.done.has(text));
    return [
      ...problems.map(({ text }) => `job ${text} is not done`),
      ...this.devices.flatMap((device) => [
        ...this.#missing(device).map((facts) => `${device.token} lacks ${JSON.stringify(facts)}`),
        ...device.providers.filter(({ synced }) => !synced).map(() => `${device.token} has an unsynced document`),
      ]),
    ];
  }

  async check() {
    await until(() => {
      for (const { token, ended } of this.devices) assert.deepEqual(ended, {}, `a chat of ${token} ended`);
      assert.equal(this.bot.ended, null);
      return this.problems();
    });
    for (const { failures } of [...this.devices, this.bot])
      assert.deepEqual(
        failures.filter((code) => FAULT.test(code)),
        [],
      );
  }

  describe() {
    const clients = [...this.devices, this.bot].map((it) => JSON.stringify(it.describe()));
    return [...clients, ...this.endpoint.errors.slice(-4), this.provider.log.slice(-2_000)].join("\n");
  }
}

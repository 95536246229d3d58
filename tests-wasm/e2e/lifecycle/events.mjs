/** What happens to a team in a year. Each event ends with the servers running. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { backUpProvider, defaultConfig, recoverStream } from "remuda/admin";
import { setClock } from "./clock.cjs";
import { DOCUMENTS } from "./devices.mjs";
import { requireModel, takeInventory } from "./inventory.mjs";
import { CLASSES } from "./servers.mjs";
import { Stock } from "./stock.mjs";
import { replace } from "./storage.mjs";
import { DAY_MS, until } from "./team.mjs";

const HOUR_MS = 3_600_000;
const MAX_DEVICES = 4;

export class Events {
  /** The time that has passed in jumps, and the error of each side's clock. */
  #clock = { passedMs: 0, provider: 0, application: 0 };
  #backup;
  #joins = 0;
  #stocks = 0;
  #wasProviderLost = false;
  /** The offline edit of each absent device. */
  #offlineEdits = new Map();

  constructor(team) {
    this.team = team;
  }

  /** The events that a seed chooses from. */
  random = {
    deploy: () => this.team.endpoint.deploy(),
    restart: () => this.#restart("SIGTERM"),
    "three restarts": async () => {
      for (const signal of ["SIGTERM", "SIGKILL", "SIGTERM"]) await this.#restart(signal, undefined, false);
      this.team.wake();
    },
    "crash during writes": () => this.#crashDuringWrites(),
    "provider's clock steps": () => this.#stepClock("provider"),
    "application's clock steps": () => this.#stepClock("application"),
    "two days pass": () => this.pass(2 * DAY_MS),
    absence: () => this.#leave(),
    join: () => this.#addDevice(`user${++this.#joins}`),
    "new device": () => this.#addDevice(this.team.pick(this.team.users)),
    removal: () => this.#remove(),
    "full disk": () => this.#fillDisk(),
    backup: () => this.backUp(),
    restore: () => this.#restore(),
    "lost provider": () => this.#restore({ lost: true }),
    "lost state": () => this.#loseState(),
  };

  async #restart(signal, meanwhile, wakes = true) {
    await this.team.provider.stop(signal);
    meanwhile?.();
    await this.team.provider.start();
    if (wakes) this.team.wake();
  }

  #setClocks() {
    this.team.provider.aheadMs = this.#clock.passedMs + this.#clock.provider;
    setClock(this.#clock.passedMs + this.#clock.application);
  }

  /** Both clocks jump forward, and are correct afterwards. Grants and records expire. */
  pass(ms) {
    this.#clock = { passedMs: this.#clock.passedMs + ms, provider: 0, application: 0 };
    return this.#restart("SIGTERM", () => this.#setClocks());
  }

  async #stepClock(side) {
    this.#clock[side] = this.team.pick([-2 * HOUR_MS, -HOUR_MS / 6, HOUR_MS / 6, 2 * HOUR_MS]);
    console.log(`  by ${this.#clock[side]} ms`);
    if (side === "provider") await this.#restart("SIGTERM", () => this.#setClocks());
    else this.#setClocks();
    if (this.#clock.provider - this.#clock.application < HOUR_MS) return;
    // A grant lasts an hour, so the endpoint's grants have expired. The error must name the clock, and a correction must heal.
    const device = await this.team.newDevice(this.team.users[0]).open();
    await until(() => (/clock/.test(device.lastFailure) ? [] : [`the error names no clock: ${device.lastFailure}`]));
    await device.close();
    await this.pass(0);
  }

  async #crashDuringWrites() {
    const { team } = this;
    const [device] = team.present;
    // A fast stream may void a message that was not durable. Its ticket reports that.
    const writing = team.write(device).catch((error) => assert.match(error.code, /^append\/(void|outcome-unknown)/));
    await sleep(team.pick([0, 5, 20, 100]));
    await this.#restart("SIGKILL");
    await writing;
  }

  /** A device loses its network, and its grants expire. Its user edits offline. */
  async #leave() {
    const { team } = this;
    if (team.present.length < 2) return;
    const device = team.pick(team.present);
    team.endpoint.unreachable.add(device.token);
    await this.pass(2 * DAY_MS);
    const text = `[offline ${device.token} ${this.#clock.passedMs}]`;
    device.docs[0].getText().insert(0, text);
    this.#offlineEdits.set(device, text);
  }

  /** Each absent device returns if `returns` says so. */
  async comeBack(returns) {
    const { team } = this;
    for (const device of team.devices.filter(({ isAway }) => isAway && returns())) {
      console.log(`${device.token} returns`);
      team.endpoint.unreachable.delete(device.token);
      device.wake();
      if (device.isOnOldStream) await this.#followRecovery(device);
      team.saved.push({ document: 0, text: this.#offlineEdits.get(device) });
    }
  }

  async #addDevice(user) {
    if (this.team.devices.length >= MAX_DEVICES) return;
    await this.team.endpoint.onEachStream((stream) => stream.addMember({ user }));
    await this.team.addDevice(user);
  }

  async #remove() {
    const { team } = this;
    const user = team.pick(team.users);
    if (team.present.every((device) => device.user === user)) return;
    await team.endpoint.onEachStream((stream) => stream.removeMember(user));
    team.markRemoved(user);
  }

  async #fillDisk() {
    const { team } = this;
    team.provider.fillDisk(true);
    const count = team.saved.length;
    const writing = team.write();
    await until(async () => ((await team.provider.isHealthy()) ? ["/health does not report the full disk"] : []));
    assert.equal(team.saved.length, count, "a write was durable on a full disk");
    team.provider.fillDisk(false);
    await writing;
  }

  async backUp() {
    // Devices may still be sending edits that they have brought from an earlier stream.
    const providers = this.team.present.flatMap((device) => device.providers);
    await Promise.all(providers.map((provider) => provider.whenSynced.then(() => provider.whenDurable())));
    const { folder, skipped } = await backUpProvider(this.team.endpoint.owner);
    assert.deepEqual(skipped, []);
    replace("state.backup", "state");
    this.#backup = { folder, saved: new Set(this.team.saved) };
  }

  /** Backs up state of every kind, in streams that are full. Bots get ahead of the backup before it is restored. */
  async restoreStock() {
    const { team } = this;
    const stock = new Stock(team, ++this.#stocks);
    await Promise.all([stock.store(), team.writeBulk()]);
    await team.check();
    await this.#setLimits(async (stream) => (await stream.usage()).recordBytes + team.pick([100, 50_000]));
    await this.backUp();
    await this.#setLimits();
    await Promise.all([stock.advance(), team.write()]);
    await team.check();
    await this.#restore({ stock });
  }

  #setLimits(limitOf = () => defaultConfig("fast").retainedBytesLimit) {
    return this.team.endpoint.onEachStream(async (stream) =>
      stream.configure({ retainedBytesLimit: await limitOf(stream) }),
    );
  }

  /** Recovers one stream. The successor must hold what the restored stream held, and that must be what the model says. */
  async #recover(name, options, stock) {
    const { team } = this;
    const { owner } = team.endpoint;
    const recover = (more) => recoverStream({ ...owner, name, ...options, confirm: () => true, ...more });
    if (options.lost) return recover();
    const backedUp = [...this.#backup.saved].filter(({ isRolledBack }) => !isRolledBack);
    const recent = backedUp.filter(({ atMs }) => Date.now() - atMs < DAY_MS / 2);
    const isRecent = (lane, text) => stock?.lanes.includes(lane) || recent.some((facts) => facts.text === text);
    const before = await takeInventory(team, { ...owner, state: "state.restored" }, name, isRecent);
    const forecast = stock && (await recover({ dryRun: true }));
    const { stream: _, ...result } = await recover();
    const after = await takeInventory(team, owner, name, isRecent);

    const textsOf = (isInLane) => recent.filter(isInLane).map(({ text }) => text);
    const chat = textsOf((facts) => facts.chat === name);
    const jobs = textsOf(({ isJob }) => isJob && name === "standard");
    requireModel(before, { records: { chat, jobs } });
    if (stock) requireModel(before, stock.model[name]);
    for (const [index, room] of name === "fast" ? DOCUMENTS.entries() : []) {
      const edits = [...this.#backup.saved].filter(({ document }) => document === index);
      for (const { text } of edits) assert(before.documents[room].includes(text), `${room} lacks ${text}`);
    }
    // Devices return their later edits to the restored provider, also between the first inventory and the copy.
    for (const { document, text } of team.saved) {
      const room = name === "fast" && DOCUMENTS[document];
      if (room && !before.documents[room].includes(text))
        after.documents[room] = after.documents[room].replace(text, "");
    }
    // The copy raises the limit of a full stream, and the owner has corrected the members.
    const { retainedBytesLimit } = after.settings.config;
    assert(retainedBytesLimit >= before.settings.config.retainedBytesLimit);
    Object.assign(before.settings.config, stock && { retainedBytesLimit });
    assert.deepEqual(after, { ...before, members: [...options.add].sort() });
    if (stock)
      assert.deepEqual(
        [forecast.groups, forecast.files, forecast.documents],
        [result.groups, result.files, result.documents],
      );
    assert.equal(result.unreadable, 0);
  }

  /** Follows the manual's steps for a restore, or for a provider that is lost for good. */
  async #restore({ lost = false, stock } = {}) {
    const { team } = this;
    const { endpoint } = team;
    endpoint.isDown = true;
    this.#wasProviderLost ||= lost;
    await this.#restart("SIGKILL", () => {
      if (lost) return team.provider.storage.lose();
      team.provider.storage.restore(this.#backup.folder);
      replace("state.restored", "state.backup");
      if (team.pick([true, false])) replace("state", "state.backup");
    });
    await until(() => team.present.flatMap((device) => this.#unreportedRollback(device)), 30_000);
    // Plain records from after the backup do not return. Each present device has reported that.
    for (const facts of team.saved) facts.isRolledBack ||= lost || !this.#backup.saved.has(facts);

    const [add, remove] = [[...team.users, "bot"], team.removed.map(({ device }) => device.user)];
    await Promise.all(CLASSES.map((name) => this.#recover(name, { lost, add, remove }, stock)));
    await endpoint.deploy();
    if (stock) await this.#setLimits();
    endpoint.isDown = false;
    await team.bot.client.close();
    await team.bot.connect();
    for (const device of team.devices) device.isOnOldStream = true;
    await Promise.all([stock?.use(), ...team.present.map((device) => this.#followRecovery(device))]);
    await this.backUp();
  }

  /** A device that holds more than the provider must not look healthy. */
  #unreportedRollback(device) {
    const lost = this.team.saved.filter((facts) => !this.#backup.saved.has(facts));
    const chats = CLASSES.filter(
      (name) =>
        lost.some(({ chat, text }) => chat === name && device.chats[name].has(text)) &&
        device.clients[name].status.connection === "open" &&
        !device.ended[name],
    );
    return chats.map((name) => `the ${name} chat of ${device.token} does not report the rollback`);
  }

  /** An open client halts with an error that names the fix, which is to connect again. */
  async #followRecovery(device) {
    device.wake();
    // Without its provider, a client takes about a minute to ask the endpoint by itself.
    if (this.#wasProviderLost) await Promise.allSettled(Object.values(device.clients).map((client) => client.renew()));
    await until(() =>
      Object.entries(device.clients)
        .filter(([, { status }]) => !status.halted?.meaning)
        .map(([name]) => `the ${name} client of ${device.token} has not halted`),
    );
    await device.close();
    device.failures = [];
    await this.team.connect(device);
    device.isOnOldStream = false;
  }

  async #loseState() {
    const { team } = this;
    rmSync("state", { recursive: true });
    await team.endpoint.deploy();
    const cause = this.#wasProviderLost ? /admin\/stream-closed/ : /admin\/state-stale/;
    for (const { device } of team.removed) await assert.rejects(team.newDevice(device.user).connect(), cause);
    // The provider does not know the stream that it replaced, so the manual requires the state's backup.
    if (this.#wasProviderLost) {
      replace("state", "state.backup");
      await team.endpoint.deploy();
    }
    await team.endpoint.onEachStream((stream) => stream.confirmMembers([...team.users, "bot"]));
  }
}

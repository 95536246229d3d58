/** What happens to a team's storage in a year. Each event ends with the servers running. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { backUpProvider, defaultConfig, recoverStream } from "remuda/admin";
import { setClock } from "./clock.cjs";
import { DOCUMENTS } from "./devices.mjs";
import { requireModel, takeInventory } from "./inventory.mjs";
import { CLASSES } from "./servers.mjs";
import { Stock } from "./stock.mjs";
import { replace } from "./storage.mjs";
import { DAY_MS, until } from "./team.mjs";

export class Events {
  #backup;
  #stocks = 0;

  constructor(team) {
    this.team = team;
  }

  /** The events that a seed chooses from. */
  random = {
    restart: () => this.#restart("SIGTERM"),
    "three restarts": async () => {
      for (const signal of ["SIGTERM", "SIGKILL", "SIGTERM"]) await this.#restart(signal, undefined, false);
      this.team.wake();
    },
    "crash during writes": () => this.#crashDuringWrites(),
    "full disk": () => this.#fillDisk(),
    backup: () => this.backUp(),
    restore: () => this.#restore(),
  };

  async #restart(signal, meanwhile, wakes = true) {
    await this.team.provider.stop(signal);
    meanwhile?.();
    await this.team.provider.start();
    if (wakes) this.team.wake();
  }

  /** Both clocks jump forward. Grants and records expire. */
  pass(ms) {
    this.team.provider.aheadMs += ms;
    return this.#restart("SIGTERM", () => setClock(this.team.provider.aheadMs));
  }

  async #crashDuringWrites() {
    const { team } = this;
    const [device] = team.devices;
    // A fast stream may void a message that was not durable. Its ticket reports that.
    const writing = team.write(device).catch((error) => assert.match(error.code, /^append\/(void|outcome-unknown)/));
    await sleep(team.pick([0, 5, 20, 100]));
    await this.#restart("SIGKILL");
    await writing;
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
    const providers = this.team.devices.flatMap((device) => device.providers);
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
    await this.#restore(stock);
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

  /** Follows the manual's steps for a restore. */
  async #restore(stock) {
    const { team } = this;
    const { endpoint } = team;
    endpoint.isDown = true;
    await this.#restart("SIGKILL", () => {
      team.provider.storage.restore(this.#backup.folder);
      replace("state.restored", "state.backup");
      if (team.pick([true, false])) replace("state", "state.backup");
    });
    // Plain records from after the backup do not return.
    for (const facts of team.saved) facts.isRolledBack ||= !this.#backup.saved.has(facts);

    const add = [...team.users, "bot"];
    await Promise.all(CLASSES.map((name) => this.#recover(name, { add }, stock)));
    await endpoint.deploy();
    if (stock) await this.#setLimits();
    endpoint.isDown = false;
    await team.bot.client.close();
    await team.bot.connect();
    await Promise.all([stock?.use(), ...team.devices.map((device) => this.#followRecovery(device))]);
    await this.backUp();
  }

  /** An open client halts with an error that names the fix, which is to connect again. */
  async #followRecovery(device) {
    device.wake();
    await until(() =>
      Object.entries(device.clients)
        .filter(([, { status }]) => !status.halted?.meaning)
        .map(([name]) => `the ${name} client of ${device.token} has not halted`),
    );
    await device.close();
    device.failures = [];
    await this.team.connect(device);
  }
}

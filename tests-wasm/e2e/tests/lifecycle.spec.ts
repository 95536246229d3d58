/**
 * A team's document through seeded deploys, crashes, membership changes, restores and lost state.
 * Members are Node clients, which keep their `Y.Doc` when they connect again.
 */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Remuda } from "remuda";
import { createStream, recoverStream } from "remuda/admin";
import * as Y from "yjs";
import { refusal } from "../support/hosted.js";
import { Page, startOwned } from "../support/owner.js";
import { expect, test } from "../support/programs.js";
import { randomness } from "../support/random.js";

const EVENTS = 10;
const FIRST_SEED = Number(process.env.REMUDA_SEED ?? 1);

interface Device {
  user: string;
  client: Remuda;
  page: Page;
}

for (let seed = FIRST_SEED; seed < FIRST_SEED + (process.env.REMUDA_FULL ? 12 : 1); seed++) {
  test(`no saved edit is lost, and no removed member reads a later one (seed ${seed})`, async ({ programs }) => {
    test.setTimeout(240_000);
    const random = randomness(seed);
    const pick = <T>(items: T[]): T => items[Math.floor(random() * items.length)];
    const kind = { encrypted: seed % 2 === 1 };
    const team = await startOwned(programs, kind);
    const at = (name: string): string => join(programs.folder, name);
    const copy = (from: string, to: string): void => {
      rmSync(at(to), { recursive: true, force: true });
      cpSync(at(from), at(to), { recursive: true });
    };
    let devices: Device[] = [];
    const removed: (Device & { knownEdits: number })[] = [];
    const saved: string[] = [];
    const users = (): string[] => [...new Set(devices.map(({ user }) => user))];
    const enter = async (user: string, doc = new Y.Doc()): Promise<Device> => {
      const client = await team.join(user);
      programs.cleanups.push(() => doc.destroy());
      return { user, client, page: new Page(client, "plan", doc, { presence: false }) };
    };
    const deploy = async (): Promise<void> => {
      team.admin = await createStream({ ...team.owner, ...kind });
    };
    const restart = async (signal: NodeJS.Signals, meanwhile?: () => void): Promise<void> => {
      await team.host.end(signal);
      meanwhile?.();
      await team.host.start();
      for (const { client } of devices) client.online(true);
    };

    const events: Record<string, () => Promise<unknown>> = {
      deploy,
      restart: () => restart("SIGTERM"),
      crash: () => restart("SIGKILL"),
      async join() {
        const user = `user${saved.length}`;
        await team.admin.addMember({ user });
        devices.push(await enter(user));
      },
      "new device": async () => devices.push(await enter(pick(users()))),
      async removal() {
        if (users().length < 2) return;
        const user = pick(users());
        await team.admin.removeMember(user);
        for (const device of devices) if (device.user === user) removed.push({ ...device, knownEdits: saved.length });
        devices = devices.filter((device) => device.user !== user);
      },
      backup: () =>
        restart("SIGTERM", () => {
          for (const name of ["data", ".remuda-state"]) copy(name, `${name}.backup`);
        }),
      async restore() {
        team.portal = 503;
        await restart("SIGKILL", () => {
          for (const name of ["data", ".remuda-state"]) copy(`${name}.backup`, name);
        });
        await recoverStream({
          ...team.owner,
          add: users(),
          remove: removed.map(({ user }) => user),
          confirm: () => true,
        });
        await deploy();
        team.portal = 0;
        devices = await Promise.all(
          devices.map(async ({ user, client, page }) => {
            await client.close();
            page.destroy();
            return enter(user, page.doc);
          }),
        );
      },
      async "lost state"() {
        rmSync(at(".remuda-state"), { recursive: true });
        await deploy();
        for (const { user } of removed) expect(await refusal(team.join(user))).toMatch(/admin\/state-stale/);
        await team.admin.confirmMembers(users());
      },
    };

    devices = [await enter("ada"), await enter("ben")];
    await events.backup();
    for (let step = 0; step < EVENTS; step++) {
      const name = pick(Object.keys(events));
      await test.step(name, async () => {
        await events[name]();
        await pick(devices)
          .page.type(`<${step}>`)
          .whenDurable({ signal: AbortSignal.timeout(60_000) });
        saved.push(`<${step}>`);
        for (const { page } of devices)
          await expect.poll(() => page.synced && saved.filter((edit) => !page.text.includes(edit))).toEqual([]);
        for (const { user, page, knownEdits } of removed) {
          expect(await refusal(team.join(user))).toMatch(/^client\/access-denied/);
          expect(saved.slice(knownEdits).filter((edit) => page.text.includes(edit))).toEqual([]);
        }
      });
    }
    await team.admin.addMember({ user: "newcomer" });
    expect(await team.newcomerText()).toBe(devices[0].page.text);
  });
}

/** A list with `from: { last }` on a device that has asked for fewer messages before. */
import { outcome } from "../support/demo-user.js";
import { renderHook } from "../support/react.js";
import { put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const numbers = (first, last) => Array.from({ length: last - first + 1 }, (_, at) => first + at);

/** Each returns a function that gives the list's present state. */
const READERS = {
  async list(_, remuda, last) {
    const lists = (await remuda.messages("chat", { from: { last } })).list();
    let list = [];
    const follow = async () => {
      for await (const next of lists) list = next;
    };
    outcome(follow());
    return () => ({ list, caughtUp: lists.caughtUp, loadEarlier: lists.loadEarlier });
  },
  async useMessages(tab, remuda, last) {
    const view = renderHook(tab, ({ useMessages }) => useMessages(remuda, "chat", { from: { last } }));
    return () => view.latest();
  },
};

for (const kind of ["fast", "standard"])
  for (const [name, open] of Object.entries(READERS))
    test(`\`${name}\` of a ${kind} stream has all its messages after a preview`, async (world) => {
      const team = await startTeam(world, { encrypted: true, class: kind });
      const ben = await team.join("ben");
      for (const number of numbers(1, 30)) await put(ben, `${number}`);
      const shown = (state) => state().list.map(({ data }) => data);
      const shows = (state, first) => world.eventually(() => expect(shown(state)).toEqual(numbers(first, 30)));

      let tab = team.device("ada").open();
      let remuda = await tab.imports.remuda.connect("/access");
      const preview = await open(tab, remuda, 1);
      await shows(preview, 30);
      const chat = await open(tab, remuda, 10);
      await world.eventually(() => expect(chat().caughtUp).toBe(true));
      expect(shown(chat)).toEqual(numbers(21, 30));
      await chat().loadEarlier(5);
      await shows(chat, 16);
      expect(shown(preview)).toEqual([30]);

      tab.device.setOnline(false);
      tab = await tab.reload();
      remuda = await tab.imports.remuda.connect("/access");
      const longer = await open(tab, remuda, 50);
      await shows(longer, 16);
      tab.device.setOnline(true);
      await shows(longer, 1);
    });

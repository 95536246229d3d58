// @vitest-environment happy-dom
/** Undo and redo after a merge keep rival values apart, and include the choices about hidden text. */
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { type Action, after, below, both, erase, replace, undo } from "./actions.js";
import { Member, sync } from "./member.js";
import { shown, storedPage } from "./pages.js";

vi.useFakeTimers({ toFake: ["Date", "setTimeout", "clearTimeout"] });

const redo: Action = (it) => it.run((c) => c.redo());
const putBack: Action = (it) => it.restoreAll();
const discard: Action = (it) => it.discardAll();

/** The page, then Ada's note and Ben's. */
type Outcome = [page: string, ada: string, ben: string];
type Turn = (...actions: Action[]) => Promise<Outcome>;

/** Each turn merges after every action. */
async function team(text: string, first: Action, second: Action): Promise<[ada: Turn, ben: Turn]> {
  const stored = storedPage(`<p>Start.</p><p>${text}</p><p>End.</p>`, "pasted");
  const [ada, ben] = [new Member("ada", 10, stored), new Member("ben", 20, stored)];
  for (const { editor } of [ada, ben]) onTestFinished(() => editor.destroy());
  first(ada);
  second(ben);
  await sync(ada, ben);
  const turnOf =
    (member: Member): Turn =>
    async (...actions) => {
      for (const action of actions) {
        vi.advanceTimersByTime(1_000);
        action(member);
        await sync(ada, ben);
      }
      expect(ben.page.toString()).toBe(ada.page.toString());
      return [shown(ada), ada.note, ben.note];
    };
  return [turnOf(ada), turnOf(ben)];
}

describe.each([
  ["numbers that replace one", "95", "120", "80"],
  ["words that replace one", "some", "many", "few"],
  ["numbers in an empty place", "", "120", "80"],
])("two %s", (_name, old, won, lost) => {
  const write = (value: string): Action => (old ? replace(old, value) : after("(", value));
  const rivals = () => team(`We pay (${old}) euros.`, write(won), write(lost));
  const page = (value: string): string => `Start. / We pay (${value}) euros. / End.`;
  const merged: Outcome = [page(won), "", lost];
  const swapped: Outcome = [page(lost), "", ""];

  it("the hidden one is offered again after an undo and a redo", async () => {
    const [, ben] = await rivals();
    expect(await ben(undo)).toEqual([page(won), "", ""]);
    expect(await ben(redo)).toEqual(merged);
    expect(await ben(undo, redo)).toEqual(merged);
    expect(await ben(putBack)).toEqual(swapped);
  });

  it("the hidden one is hidden again without a merge", async () => {
    const stored = storedPage(`<p>Start.</p><p>We pay (${old}) euros.</p><p>End.</p>`, "pasted");
    const [ada, ben] = [new Member("ada", 10, stored), new Member("ben", 20, stored)];
    for (const { editor } of [ada, ben]) onTestFinished(() => editor.destroy());
    write(won)(ada);
    write(lost)(ben);
    await sync(ada, ben);
    for (const action of [undo, redo]) await action(ben);
    expect([shown(ben), ben.note]).toEqual([page(won), lost]);
  });

  describe.each<[string, Action, Action]>([
    ["undone and redone", undo, redo],
    ["deleted and restored", erase(won), undo],
  ])("the shown one is %s", (_how, remove, restore) => {
    it("and can still be replaced", async () => {
      const [ada, ben] = await rivals();
      expect(await ada(remove, restore)).toEqual(merged);
      expect(await ben(putBack)).toEqual(swapped);
    });

    it("and is offered if the other was put back meanwhile", async () => {
      const [ada, ben] = await rivals();
      await ada(remove);
      await ben(putBack);
      expect(await ada(restore)).toEqual([page(lost), won, ""]);
      expect(await ada(putBack)).toEqual([page(won), "", ""]);
      expect(await ada(undo)).toEqual([page(lost), won, ""]);
    });
  });

  it.each([0, 1])("both are undone, and member %i redoes first", async (first) => {
    const turns = await rivals();
    for (const turn of turns) await turn(undo);
    expect(await turns[first](redo)).toEqual([page([won, lost][first]), "", ""]);
    expect(await turns[1 - first](redo)).toEqual(merged);
  });

  it("a redo leaves the words that were added after the merge", async () => {
    const [ada, ben] = await rivals();
    await ben(undo);
    await ada(after(won, " new"));
    expect(await ben(redo)).toEqual([page(`${won} new`), "", lost]);
  });

  it("putting one back is a step of the undo", async () => {
    const [, ben] = await rivals();
    expect(await ben(putBack, undo)).toEqual(merged);
    expect(await ben(redo)).toEqual(swapped);
    expect(await ben(undo, undo)).toEqual([page(won), "", ""]);
    expect(await ben(redo)).toEqual(merged);
    expect(await ben(redo)).toEqual(swapped);
    expect(await ben(undo, putBack)).toEqual(swapped);
  });

  it("discarding one is a step of the undo", async () => {
    const [, ben] = await rivals();
    expect(await ben(discard, undo)).toEqual(merged);
    expect(await ben(redo)).toEqual([page(won), "", ""]);
    expect(await ben(undo, putBack)).toEqual(swapped);
  });
});

describe.each<[string, Action, Action]>([
  ["a value in a deleted sentence", erase("We pay", "euros."), replace("95", "120")],
  ["a value in a deleted block", erase("Start.", "euros."), replace("95", "120")],
  ["a block in deleted text", erase("Start.", "End."), below("euros.", "120")],
])("%s", (_name, deletion, write) => {
  const stranded = () => team("We pay 95 euros.", deletion, write);

  it("is offered again after an undo and a redo", async () => {
    const [, ben] = await stranded();
    const merged = await ben();
    expect(merged[2]).toBe("120");
    expect(await ben(undo, redo)).toEqual(merged);
  });

  it.each([
    ["put back", putBack],
    ["discarded", discard],
  ])("is %s in a step of its own", async (_choice, choose) => {
    const [, ben] = await stranded();
    const merged = await ben();
    const chosen = await ben(choose);
    expect(await ben(undo)).toEqual(merged);
    expect(await ben(redo)).toEqual(chosen);
  });

  it("stays put back when its deletion is undone", async () => {
    const [, ben] = await stranded();
    const restored = await ben(putBack);
    expect(await ben(erase("120"), undo)).toEqual(restored);
  });

  it("leaves a teammate's later words when it is hidden again", async () => {
    const [ada, ben] = await stranded();
    await ben(putBack);
    await ada(after("120", " net"));
    expect(await ben(undo)).toEqual([expect.stringMatching(/^\D*net\D*$/), "", "120"]);
  });

  it("is not undone together with the typing that follows", async () => {
    const [, ben] = await stranded();
    await ben(both(putBack, after("120", " net")));
    expect(await ben(undo)).toEqual([expect.stringMatching(/120(?! net)/), "", ""]);
  });
});

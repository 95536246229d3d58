/** Three members see each other. Their provider lies while the third arrives. */
import { presence } from "remuda/presence";
import { expect } from "../support/programs.js";
import type { Lie } from "./liar.js";
import { SECRET, type Team } from "./team.js";

export async function presenceStory(team: Team, lie: Lie | null) {
  const seen = [];
  const enter = async (user: string) => {
    const room = presence(await team.join(user, team.signal), { lane: "chat", state: { user, text: SECRET } });
    await new Promise<void>((resolve) =>
      room.addEventListener("change", () => {
        seen.push(...room.peers);
        if (room.peers.length === 2) resolve();
      }),
    );
  };
  // A lie can use the values that have passed before it.
  const early = [enter("alice"), enter("dave")];
  await expect.poll(() => seen.map(({ author }) => author)).toEqual(expect.arrayContaining(["alice", "dave"]));
  team.liar.begin();
  await team.attempt(Promise.all([...early, enter("carol")]));
  await team.repent(async () => undefined);

  const isFalse = ({ author, state }) => state.text !== SECRET || (author && author !== state.user);
  expect(seen.filter(isFalse), "no state is shown under another user's name").toEqual([]);
  const states = team.liar.sent.flatMap(({ bytes }) => /"state":"([^"]+)"/.exec(String(bytes))?.[1] ?? []);
  expect(states.length).toBeGreaterThan(lie ? 1 : 2);
  expect(
    states.filter((it) => Buffer.from(it, "base64").includes(SECRET)),
    "no plaintext leaves a client",
  ).toEqual([]);
}

/** Reads and writes the lane `chat` as an application does. */

import type { Message, Remuda } from "remuda";
import { uncheckedGrant } from "../../support/unchecked-grant.mjs";
import { put, type Team } from "./team.js";

/** Iterates the messages in the background. */
export async function readChat(client: Remuda, options = {}) {
  const [messages, shown, skipped] = [[] as Message<unknown>[], [] as unknown[], [] as string[]];
  const chat = await client.messages("chat", { onSkip: ({ reason }) => void skipped.push(reason), ...options });
  const view = { chat, messages, shown, skipped, error: null };
  const run = async (): Promise<void> => {
    for await (const message of chat) {
      messages.push(message);
      shown.push(message.data);
    }
  };
  run().catch((error) => Object.assign(view, { error }));
  return view;
}

/** Writes from a new device, which does not come back. */
export async function say(team: Team, user: string, ...values: unknown[]): Promise<void> {
  await using client = await team.join(user);
  for (const value of values) await put(client, JSON.stringify(value));
}

/** A client with explicit options. It neither signs nor checks authors. */
export async function joinAsBot(team: Team, user = "bot"): Promise<Remuda> {
  await using member = await team.join(user);
  const { context, streamId, nodes, endpoints, grant, key, dataKeys, facts } = member.setup.options;
  const options = {
    context,
    streamId,
    grant: uncheckedGrant(grant, team.owner.keys),
    node: nodes,
    endpoint: endpoints,
    signer: key,
    class: facts.class,
  };
  return await team.node.imports.remuda.connect({
    ...options,
    ...(dataKeys && { dataKeys }),
    allowLoopback: true,
    laneNames: true,
  });
}

/** An application with a default stream, on a provider that takes the controls of `remuda/testing`. */
import type { AccessOptions, Remuda } from "remuda";
import type { CreateStreamOptions } from "remuda/admin";
import { expect } from "vitest";
import { MemoryState } from "./team.js";
import { APP, type World } from "./world.js";

export type ControlledApp = ReturnType<typeof startControlledApp>;

/** The first sign-in creates the stream, as in the starter. `transport` is that of every client. */
export function startControlledApp(
  world: World,
  transport: AccessOptions["transport"],
  kind: Partial<CreateStreamOptions> = {},
) {
  const [provider, server, node] = [world.provider(["--control"]), world.process("server"), world.process("node")];
  const { accessHandler, generateOwnerKeys, streamSet } = server.imports.admin;
  const streams = streamSet({ node: provider.url, keys: generateOwnerKeys(), state: new MemoryState(), ...kind });
  const stream = () => streams.get("team");
  const authorize = ({ headers }: Request) => ({ user: headers.get("authorization").slice(7), role: "admin" as const });
  server.serve(APP, accessHandler({ stream, authorize }));
  return {
    world,
    provider,
    node,
    stream,
    join: (token: string): Promise<Remuda> => node.imports.remuda.connect(APP, { token, transport }),
    async control(route: string, body: object): Promise<void> {
      const init = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
      const response = await provider.fetch(new Request(`${provider.url}/demo/control/${route}`, init));
      expect([response.status, await response.text()]).toEqual([204, ""]);
    },
    /** Which faults and lies have reached a client. */
    record: async (): Promise<{ lieRecord: object; faultRecord: object }> =>
      (await provider.fetch(new Request(`${provider.url}/demo/info`))).json(),
  };
}

/** A confirmation ends at the engine's notice, in any tab, without a timer. */
import { afterEach, expect, test, vi } from "vitest";
import type { Topics } from "../generated/streaming/remuda_streaming.js";
import type { Service, ServiceContext } from "../src/runtime/service.js";
import { confirmation } from "../src/streaming/confirmation.js";
import { Tabs } from "../src/streaming/tabs.js";

afterEach(() => vi.useRealTimers());

test.each(["leader", "follower"] as const)("the %s confirms a send while no timer runs", async (role) => {
  vi.useFakeTimers();
  const emit = (): void => undefined;
  const follower = new Tabs({ isLeader: false, emit } as unknown as ServiceContext);
  const service = follower.attach({} as Service, emit);
  const broadcast = (notice: never) => service.receive(notice, "leader");
  const leader = new Tabs({ isLeader: true, emit, broadcast } as unknown as ServiceContext);
  const isConfirmed = vi.fn().mockResolvedValueOnce(false).mockResolvedValue(true);
  const waiting = confirmation({ isConfirmed } as unknown as Topics, { leader, follower }[role], "00", 1n, 60_000);
  leader.context.emit({ type: "progress" });
  await waiting;
  expect([isConfirmed.mock.calls.length, vi.getTimerCount()]).toEqual([2, 0]);
});

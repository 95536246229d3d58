/** Faults between a browser and its provider. They reach only the clients that use long-poll. */
import type { Page } from "@playwright/test";

export interface Network {
  /** `unanswered` passes requests on, and withholds their answers. */
  state: "up" | "unanswered" | "down";
  /** Removes the interception. */
  end(): Promise<void>;
}

export async function interceptPolls(page: Page, state: Network["state"]): Promise<Network> {
  const context = page.context();
  const network: Network = { state, end: () => context.unrouteAll({ behavior: "ignoreErrors" }) };
  await context.route("**/cbqs", async (route) => {
    if (network.state === "down") return route.abort();
    const response = await route.fetch({ timeout: 0 });
    if (network.state === "up") await route.fulfill({ response });
  });
  return network;
}

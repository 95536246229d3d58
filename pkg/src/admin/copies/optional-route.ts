/** Requests to the routes of conversations, which an earlier provider or another implementation lacks. */
import { RemudaError } from "../../common/error.js";
import { type StoreRequests, storeRequests } from "../owner/store-request.js";
import type { Side } from "./copy-files.js";

/** Takes and gives JSON values. It resolves to null for a provider without the route. */
type Ask = <Answer>(request: unknown) => Promise<Answer | null>;

export async function requestsOf({ admin, remuda }: Side): Promise<StoreRequests> {
  return storeRequests(admin.owner, remuda, (await admin.read()).stream);
}

export async function optionalRoute(side: Side, route: "marks" | "inbox"): Promise<Ask> {
  const post = await requestsOf(side);
  const ask: Ask = async (request) => {
    try {
      return JSON.parse(new TextDecoder().decode(await post(route, JSON.stringify(request))));
    } catch (thrown) {
      if (!/HTTP 40[45],/.test(RemudaError.from(thrown).message)) throw thrown;
      return null;
    }
  };
  // A proxy may also answer 404 while its provider is down, so that answer counts only after the provider has answered.
  return async (request) => (await ask(request)) ?? side.admin.read().then(() => ask(request));
}

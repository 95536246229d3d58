/** Lets calls that follow each other share a client. Opening one costs as much as reading a small document. */
import { inheritLanes } from "../../access/succession/lineage.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Owner } from "../owner/owner.js";
import type { StreamState } from "../state/state.js";

/** An open client keeps the process alive, so it waits only this long for the next call. */
const IDLE_MS = 200;
/** Bounds what one client remembers of its calls. */
const MAX_CALLS = 256;

interface Client {
  remuda: Remuda;
  /** Everything that its grant, its keys and its view of the authors were made from. */
  basis: string;
  calls: number;
}

const idle = new WeakMap<Owner, Set<Client>>();

/** Runs `task` with a client that no other call uses meanwhile. A client is closed if its task fails. */
export async function withIdleClient<T>(
  owner: Owner,
  state: StreamState,
  onlyReads: boolean,
  task: (remuda: Remuda) => Promise<T>,
): Promise<T> {
  const record = await owner.read();
  const basis = JSON.stringify([onlyReads, state, record.stream], (_, value: unknown) =>
    typeof value === "bigint" ? String(value) : value,
  );
  const clients = idle.get(owner) ?? new Set();
  idle.set(owner, clients);
  const open = async (): Promise<Client> => {
    const remuda = await owner.connect(undefined, false, onlyReads, record);
    return { remuda: inheritLanes(remuda, state.redirection?.predecessors ?? []), basis, calls: 0 };
  };
  const client = take(clients, basis) ?? (await open());
  client.calls += 1;
  let isReusable = false;
  try {
    const result = await task(client.remuda);
    isReusable = client.calls < MAX_CALLS;
    return result;
  } finally {
    // A task that leaves edits unsent has thrown already.
    if (isReusable) keep(clients, client);
    else await client.remuda.close({ discard: true });
  }
}

function take(clients: Set<Client>, basis: string): Client | undefined {
  const isHealthy = ({ remuda }: Client): boolean => ["connecting", "open"].includes(remuda.status.connection);
  const found = [...clients].find((client) => client.basis === basis && isHealthy(client));
  if (found) clients.delete(found);
  return found;
}

function keep(clients: Set<Client>, client: Client): void {
  const { remuda, calls } = client;
  clients.add(client);
  const closeUnlessUsed = async (): Promise<void> => {
    if (client.calls === calls && clients.delete(client)) await remuda.close({ discard: true });
  };
  // The worker's timer also runs while a test has replaced those of this thread. It fails if the client has ended.
  Promise.allSettled([remuda.wait(IDLE_MS)])
    .then(closeUnlessUsed)
    .catch((thrown: unknown) => remuda.report(thrown));
}

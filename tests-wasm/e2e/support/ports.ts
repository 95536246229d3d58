/** Ports for programs that restart during a test. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";

/** Browsers and `fetch` refuse port 10080. The pack suite's ports start at 20000. */
const FIRST_PORT = 10_100;
const RANGES = 19;
const RANGE_SIZE = 500;
/** Parallel test workers never share a range. */
const range = Number(process.env.TEST_PARALLEL_INDEX ?? process.pid) % RANGES;
let turn = 0;

/** A port that the system does not hand out by itself, so it stays free while its program restarts. */
export async function freePort(): Promise<number> {
  for (;;) {
    const server = createServer().listen(FIRST_PORT + range * RANGE_SIZE + (turn++ % RANGE_SIZE), "127.0.0.1");
    const [{ status }] = await Promise.allSettled([once(server, "listening")]);
    if (status === "rejected") continue;
    const { port } = server.address() as AddressInfo;
    await once(server.close(), "close");
    return port;
  }
}

/** The worker thread of an MLS client in Node. */
import { serveMls } from "remuda/streaming/mls/worker";

serveMls({ checkCredential: () => true });

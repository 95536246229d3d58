/** The client's dedicated worker. */
import { streamService } from "./cbqs/service.js";
import { workerEnvironment } from "./cbqs/environment.js";
import { serve } from "./runtime/host.js";

serve(streamService(workerEnvironment));

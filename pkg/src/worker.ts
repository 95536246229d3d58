/** The client's dedicated worker. */
import { streamService } from "./cbqs/worker/service.js";
import { workerEnvironment } from "./cbqs/worker/environment.js";
import { loadKernels } from "./common/simd.js";
import { serve } from "./runtime/host.js";

serve(streamService(workerEnvironment));
// The page still waits for access. The first client reports a failure.
void Promise.allSettled([loadKernels()]);

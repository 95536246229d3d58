/** The dedicated worker of one feed, subscriber or publisher. */
import { serve } from "../runtime/host.js";
import { load } from "./load.js";
import { feedsService } from "./service.js";

serve(feedsService(load));

/** The dedicated worker of one feed, subscriber or publisher. */
import { serve } from "../runtime/host.js";
import { workerModule } from "../runtime/worker-module.js";
import { feedsUrl, load } from "./load.js";
import { feedsService } from "./service.js";

serve(feedsService(async (context) => load(await workerModule(context, "feeds", feedsUrl))));

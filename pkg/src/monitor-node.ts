/** `remuda/monitor` in Node.js. */

import { monitorApi } from "./monitor/api.js";
import { connect } from "./node.js";
import { withVerifier } from "./verify/load-node.js";

export type {
  CheckpointExchange,
  Comparison,
  ExchangeEvents,
  ExchangeOptions,
  MonitorState,
  StreamAccess,
  WatchEvent,
  WatchOptions,
  WatchSummary,
} from "./monitor/api.js";

export const { checkpointExchange, watch } = monitorApi(connect, withVerifier);

/** `remuda/monitor`: continuous verification, and comparing checkpoints between clients. */
import { connect } from "./index.js";
import { monitorApi } from "./monitor/api.js";
import { withVerifier } from "./verify/load.js";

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

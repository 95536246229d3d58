import * as mls from "remuda/streaming/mls";
import { noted, place } from "../place.js";

export const openMls = (options: mls.MlsOptions) =>
  noted(mls.openMls({ ...options, endpoint: place(options.endpoint), allowLoopback: true }));

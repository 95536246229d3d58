import type { ConnectOptions, Remuda } from "remuda";
import { noted, place } from "./place.js";

/** Connects to the provider that serves the page, unless the options say where another one is. */
export function located(connect: (options: ConnectOptions) => Promise<Remuda>, options: ConnectOptions): Promise<Remuda> {
  if (typeof options === "string") return noted(connect(options));
  const { host } = location;
  const here = { node: [options.node].flat().map(place), endpoint: [`ws://${host}/cbqs`, `http://${host}/cbqs`], allowLoopback: true };
  return noted(connect({ ...options, ...(options.worker ? {} : here) }));
}

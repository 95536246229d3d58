/**
 * Many faults need four or five steps that touch the same state, and independent choices seldom bring those together.
 * Half of the seeds therefore favour the steps of one subject. Their order, arguments and timing stay random.
 */
export interface Theme {
  /** The kinds of step that the seed enables, beside a few others. */
  kinds: string[];
  /** The features and the values of arguments that it usually chooses. */
  favours: string[];
  /** The features that would take the subject away. */
  avoids?: string[];
}

export const THEMES: Record<string, Theme> = {
  expiry: {
    kinds: ["providerClock", "providerClock", "deviceClock", "skip"],
    favours: ["short", "old", "-25200000", "25200000", "12000", "hours", "acme"],
    avoids: ["kept"],
  },
  settings: {
    kinds: ["configure", "restore"],
    favours: ["short", "kept", "retentionMs", "hours", "provider", "acme", "command"],
    avoids: ["kept"],
  },
  deploys: { kinds: ["configure", "deploy"], favours: ["retentionMs", "acme", "command"] },
  tenants: { kinds: ["open", "restore", "follow"], favours: ["globex", "both"] },
  rights: {
    kinds: ["changeRole", "remove", "readmit", "deny", "falsify"],
    favours: ["authors", "owner", "createLane", "heads", "refuse", "always", "acme"],
  },
  completeness: {
    kinds: ["rearrange", "rearrange", "deny", "serverRead", "prove", "edit"],
    favours: ["fast", "kept", "owner", "open", "range", "last", "acme"],
  },
  offline: { kinds: ["visitOffline", "wait"], favours: ["fast", "loaded", "acme"], avoids: ["asks", "tokens"] },
  moves: { kinds: ["visitOffline", "recover", "deleteFile"], favours: ["queues", "file", "acme"] },
  copies: { kinds: ["migrate", "recover", "bot"], favours: ["cold", "12000", "acme"] },
};

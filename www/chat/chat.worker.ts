import { serveMls } from "remuda/streaming/mls/worker";

// The demo has no accounts, so any short name is accepted. A real application verifies a certificate here.
serveMls({ checkCredential: ({ identity }) => identity.length > 0 && identity.length <= 160 });

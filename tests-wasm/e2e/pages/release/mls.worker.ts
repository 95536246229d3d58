import { serveMls } from "remuda/streaming/mls/worker";

serveMls({ checkCredential: () => true });

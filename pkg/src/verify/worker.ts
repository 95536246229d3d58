/** An audit worker in a browser. */
import { serveLookahead } from "./worker-service.js";

const handle = serveLookahead((results) => self.postMessage(results), reportError);
self.onmessage = ({ data }) => handle(data);
self.onmessageerror = () => reportError(new Error("The worker could not receive the verifier's module."));

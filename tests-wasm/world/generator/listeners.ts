/** With the feature `throwing`, the application's listeners on the devices `a` and `b` often throw. That must change nothing. */
import type { Stage } from "./stage.js";
import type { Visit } from "./visit.js";

const FAILURE = new Error("The application's listener has failed.");
const FAILING_SHARE = 0.3;

export function isListenerFailure(thrown): boolean {
  if (thrown instanceof AggregateError) return thrown.errors.every(isListenerFailure);
  return thrown === FAILURE || (Boolean(thrown?.cause) && isListenerFailure(thrown.cause));
}

/** Runs a change of a document. Its caller gets the exceptions of the listeners, after the change. */
export function despiteListeners(change: () => unknown): void {
  try {
    change();
  } catch (thrown) {
    if (!isListenerFailure(thrown)) throw thrown;
  }
}

/** Call it before the document gets its provider, so that these listeners run first. */
export function addFailingListeners({ features }: Stage, { device, tab }: Visit, doc): void {
  if (!features.has("throwing") || !["a", "b"].includes(device)) return;
  const random = tab.realm.random.fork("listeners");
  const listener = (): void => {
    if (random.chance(FAILING_SHARE)) throw FAILURE;
  };
  for (const event of ["beforeTransaction", "afterTransaction", "update"]) doc.on(event, listener);
  doc.getMap().observe(listener);
  doc.getText("text").observe(listener);
}

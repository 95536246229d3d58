/** The form that publishes a text, on the pages of feeds and broadcasts. */
import { byTestId, say } from "./dom.js";

/** Shows why an action of the form failed, until the next action. */
export async function attempt(failed: string, action: () => Promise<unknown>): Promise<boolean> {
  const problem = byTestId("publish-problem");
  problem.hidden = true;
  try {
    await action();
    return true;
  } catch (thrown) {
    say(problem, `${failed} (${thrown instanceof Error ? thrown.message : String(thrown)})`);
    problem.hidden = false;
    return false;
  }
}

/** Enables the form. If `publish` fails, its text returns to the field, before anything that was typed since. */
export function onPublish(publish: (text: string) => Promise<unknown>): void {
  const input = byTestId<HTMLInputElement>("publish-text");
  byTestId("publish").addEventListener("submit", async (event) => {
    event.preventDefault();
    const text = input.value;
    input.value = "";
    const isPublished = await attempt("Publishing failed. Your text is back in the field.", () => publish(text));
    if (!isPublished) input.value = `${text} ${input.value}`.trimEnd();
  });
  byTestId<HTMLButtonElement>("publish-send").disabled = false;
}

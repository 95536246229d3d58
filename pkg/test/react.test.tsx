import { renderToString } from "react-dom/server";
import { expect, test } from "vitest";
import { useConnection, useDocument, useItems, useOutbox, useStatus } from "../src/react.js";

test("a server renders what is known before anything was opened", () => {
  function Everything() {
    const { value } = useConnection(() => Promise.reject(new Error("not on a server")), []);
    const { provider } = useDocument(() => {
      throw new Error("not on a server");
    }, []);
    return <p>{[useStatus(value).connection, useItems(value, { lanes: ["chat"] }).items.length, useOutbox(value).length, provider].join(" ")}</p>;
  }
  expect(renderToString(<Everything />)).toBe("<p>idle 0 0 </p>");
});

/** The shell around every page: navigation, unknown routes, and a server that stops responding. */
import { test } from "bun:test";
import { inspect, link, sees, useConsole } from "./harness.ts";

const web = useConsole();

test("an unknown route leads back to the buckets", async () => {
  await web.s3("PUT", "/photos");
  const page = await web.open("/nowhere");
  await sees(page, "There is no such page");
  await inspect(page, "not-found");
  await link(page, "Go to the buckets").click();
  await link(page, "photos").waitFor();
});

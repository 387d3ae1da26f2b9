/** The first request of the page. */
import type { ConsoleHello } from "../../protocol.ts";
import { sleep } from "../api/background.ts";
import { ApiError } from "../api/errors.ts";
import { consoleCall, hello } from "../api/server.ts";

/** Asks the server about itself, and keeps trying while it is starting or unreachable. */
export async function greetServer(): Promise<void> {
  const app = document.getElementById("app") as HTMLElement;
  for (;;) {
    try {
      hello.set(await consoleCall<ConsoleHello>("GET", "hello"));
      app.replaceChildren();
      return;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const textContent = `${error.message} Trying again…`;
      app.replaceChildren(Object.assign(document.createElement("p"), { className: "banner", textContent }));
      await sleep(2_000);
    }
  }
}

/** The entry point. It is small, so that the sign-in form appears at once; the application loads while one types. */
import { background } from "./api/background.ts";
import { ApiError } from "./api/errors.ts";
import { resumeSession } from "./api/session.ts";
import { applyPreferences } from "./shell/preferences.ts";
import { showSignInForm } from "./sign-in/form.ts";
import { greetServer } from "./sign-in/greeting.ts";

async function start(): Promise<void> {
  applyPreferences();
  await greetServer();

  if (new URLSearchParams(location.search).has("upload")) {
    const { mountUploadPage } = await import("./upload-link/upload-page.tsx");
    document.getElementById("sign-in")?.remove();
    return mountUploadPage(document.getElementById("app") as HTMLElement);
  }

  // A node without a quorum cannot verify the cookie, but root can still sign in.
  const isResumed = await resumeSession().catch((error: unknown) => {
    if (error instanceof ApiError && error.isTransient) return false;
    throw error;
  });

  const signedIn = isResumed ? null : showSignInForm();
  // The form is painted first. A hidden tab paints nothing, and loads the application after the sign-in.
  if (signedIn !== null) await Promise.race([signedIn, nextPaint()]);

  const [{ mountApp }] = await Promise.all([import("./shell/app.tsx"), signedIn]);
  document.getElementById("sign-in")?.remove();
  mountApp(document.getElementById("app") as HTMLElement);
}

function nextPaint(): Promise<void> {
  return new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
}

background(start());

/** The sign-in form of `index.html`. It does without React, so that it appears before the application loads. */
import { background } from "../api/background.ts";
import { ApiError, messageOf } from "../api/errors.ts";
import { hello } from "../api/server.ts";
import { session, signInWithKey, signInWithLdap } from "../api/session.ts";
import { finishWithProvider, goToProvider, isBackFromProvider } from "./openid.ts";

const byId = <T extends HTMLElement>(id: string): T => document.getElementById(id) as T;

/** Whether the server has refused a name or its secret. */
export function isWrongSecret(error: unknown): boolean {
  return error instanceof ApiError && error.status === 403 && /signature|access key|no such user/i.test(error.message);
}

/** Returns a sign-in error in words. An unknown name and a wrong secret get the same text. */
export function signInProblem(error: unknown): string {
  return isWrongSecret(error) ? "The name or the secret is wrong." : messageOf(error);
}

/** Shows the form. Resolves when the person has signed in. */
export function showSignInForm(): Promise<void> {
  const name = byId<HTMLInputElement>("name");
  const secret = byId<HTMLInputElement>("secret");

  showSite();
  showProviders();
  const usesDirectory = offerDirectory();

  byId("reveal").onclick = () => {
    secret.type = secret.type === "password" ? "text" : "password";
    byId("reveal").ariaPressed = String(secret.type === "text");
  };

  const signIn = async (): Promise<void> => {
    if (!usesDirectory()) return await signInWithKey(name.value.trim(), secret.value);

    // Unlike a secret key, a directory password travels to the server.
    if (!isSecureContext) throw new Error("Directory accounts can sign in only over https.");
    await signInWithLdap(name.value.trim(), secret.value);
  };

  byId("form").onsubmit = (event) => {
    event.preventDefault();
    background(attempt(signIn));
  };

  byId("sign-in").hidden = false;
  name.focus();
  if (isBackFromProvider()) background(attempt(finishWithProvider));

  const plate = byId<HTMLImageElement>("plate");
  requestAnimationFrame(() => plate.setAttribute("src", plate.dataset["src"] ?? ""));
  return session.until((now) => now !== null);
}

function showSite(): void {
  const { name, region } = hello.get();
  document.title = ["Sign in", name, "sherd"].filter(Boolean).join(" · ");
  byId("title").textContent = name === "" ? "Sign in" : `Sign in to ${name}`;
  byId("site").textContent = [name, region].filter(Boolean).join(", ");
  byId("unencrypted").hidden = isSecureContext;
}

/** Runs one attempt to sign in, and shows why it has failed. */
async function attempt(work: () => Promise<void>): Promise<void> {
  const problem = byId("problem");
  const submit = byId<HTMLButtonElement>("submit");
  problem.hidden = true;
  submit.disabled = true;

  try {
    await work();
  } catch (error) {
    problem.textContent = signInProblem(error);
    problem.hidden = false;
  }

  submit.disabled = false;
}

function showProviders(): void {
  for (const { id, name } of hello.get().providers.filter(({ kind }) => kind === "openid")) {
    const button = document.createElement("button");
    Object.assign(button, { type: "button", className: "btn block", textContent: `Continue with ${name}` });
    button.onclick = () => background(attempt(() => goToProvider(id)));

    byId("providers").append(button);
    byId("providers").hidden = false;
    byId("or").hidden = false;
  }
}

/** Shows the switch between keys and directory accounts, if there is a directory. Returns a getter of its state. */
function offerDirectory(): () => boolean {
  let isChosen = false;
  const toggle = byId("directory");
  toggle.hidden = !hello.get().providers.some(({ kind }) => kind === "ldap");

  toggle.onclick = () => {
    isChosen = !isChosen;
    toggle.textContent = isChosen ? "Use an access key" : "Use a directory account (LDAP)";
    byId("or").textContent = isChosen ? "or with a directory account" : "or with an access key";
    byId("name-label").textContent = isChosen ? "Directory user name" : "Access key or user name";
    byId("secret-label").textContent = isChosen ? "Password" : "Secret key";

    byId("name").focus();
  };

  return () => isChosen;
}

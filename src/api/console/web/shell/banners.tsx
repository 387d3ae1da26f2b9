/** Lines above every page about the connection and the session, and the dialog that renews a session in place. */

import { useQuery } from "@tanstack/react-query";
import { useEffect, useState } from "react";
import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { admin } from "../api/admin.ts";
import { background, sleep } from "../api/background.ts";
import { ApiError } from "../api/errors.ts";
import { consoleCall, hello, isReachable, serverNowMs } from "../api/server.ts";
import {
  renewWithProvider,
  resumeSession,
  type Session,
  session,
  signInWithKey,
  signInWithLdap,
} from "../api/session.ts";
import { useFullSummary } from "../api/status.ts";
import { signInProblem } from "../sign-in/form.ts";
import { Button } from "../ui/controls.tsx";
import { FormDialog } from "../ui/dialog.tsx";
import { Field } from "../ui/fields.tsx";
import { formatMoment } from "../ui/format.ts";
import { refreshAll } from "../ui/queries.ts";
import { useStore } from "../ui/use-store.ts";
import { signOut } from "./sign-out.ts";

const PROBE_BACKOFF: Backoff = { firstMs: 500, maxMs: 10_000 };
const OTHER_NODES_MS = 10_000;
const OTHER_NODES_MAX = 4;
const WARNING_MS = 5 * 60_000;
/** Providers' tokens often last only five minutes, so they are renewed late. */
const RENEWAL_MS = 45_000;

export function Banners() {
  const current = useStore(session) as Session;
  const isEnding = useIsEnding(current);
  const [isRenewing, setRenewing] = useState(false);
  const nodes = useNodeNames();

  return (
    <>
      {!useStore(isReachable) && <Unreachable nodes={nodes} />}
      {current.usesDefaultCredentials && !current.hasEnded && (
        <p className="banner">
          <span>
            This server uses the well-known default credentials. Start it again with both <code>SHERD_ROOT_USER</code>{" "}
            and <code>SHERD_ROOT_PASSWORD</code> (8 characters or more) set. Your files, access keys and shared links
            keep working.
          </span>
        </p>
      )}
      {isEnding && !current.hasEnded && (
        <p className="banner" role="status">
          <span>You will be signed out {formatMoment(current.expiresMs)}.</span>
          <Button small onClick={() => setRenewing(true)}>
            Stay signed in
          </Button>
        </p>
      )}
      {(current.hasEnded || isRenewing) && <SignInAgain current={current} onDone={() => setRenewing(false)} />}
    </>
  );
}

/** Returns the S3 addresses of the other nodes. They are read beforehand, for the time when this one is down. */
function useNodeNames(): readonly string[] {
  const { data } = useQuery({
    queryKey: ["node names"],
    queryFn: async () => (await admin("GET", "info")).servers.map(({ endpoint }) => endpoint),
    enabled: (useFullSummary()?.nodes.all ?? 1) > 1,
    staleTime: "static",
  });

  const { s3Port, s3Scheme } = hello.get();
  return (data ?? [])
    .filter((name) => name !== `${location.hostname}:${s3Port}`)
    .map((name) => `${s3Scheme}://${name}`);
}

/**
 * Shows a banner while the server does not respond. `nodes` are S3 addresses, which redirect a browser to their
 * console.
 */
function Unreachable({ nodes }: { nodes: readonly string[] }) {
  const [isLong, setLong] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setLong(true), OTHER_NODES_MS);
    return () => clearTimeout(timer);
  }, []);

  useEffect(() => {
    let isShown = true;

    const probe = async () => {
      for (let failures = 1; isShown; failures++) {
        await sleep(delayAfter(PROBE_BACKOFF, failures));
        await Promise.allSettled([consoleCall("GET", "hello")]); // a response hides this banner
      }
    };

    background(probe());
    return () => {
      isShown = false;
      refreshAll();
    };
  }, []);

  return (
    <p className="banner red" role="alert">
      <span>The server is not responding. Trying again…</span>
      {isLong && nodes.length > 0 && "Or open another node:"}
      {isLong &&
        nodes.slice(0, OTHER_NODES_MAX).map((url) => (
          <a key={url} href={`${url}/${location.hash}`}>
            {url.replace(/^\w+:\/\//, "")}
          </a>
        ))}
    </p>
  );
}

/** Whether the session ends soon and could not be renewed silently. */
function useIsEnding({ kind, expiresMs }: Session): boolean {
  const [endingMs, setEndingMs] = useState(0);
  useEffect(() => {
    if (!Number.isFinite(expiresMs)) return;

    const due = async () => {
      if (kind !== "openid" || !(await renewWithProvider())) setEndingMs(expiresMs);
    };

    const leftMs = expiresMs - serverNowMs() - (kind === "openid" ? RENEWAL_MS : WARNING_MS);
    const timer = setTimeout(() => background(due()), Math.max(leftMs, 10_000));
    return () => clearTimeout(timer);
  }, [kind, expiresMs]);

  return endingMs === expiresMs;
}

function SignInAgain({ current, onDone }: { current: Session; onDone: () => void }) {
  const { kind, hasEnded } = current;
  // The banner has asked for a new name. Waiting work may continue under any, since none has more rights than root.
  const mayBeRenamed = current.usesDefaultCredentials && hasEnded;
  const [name, setName] = useState(current.name);
  const [secret, setSecret] = useState("");

  const submit = async () => {
    try {
      if (kind === "ldap") await signInWithLdap(name.trim(), secret);
      else if (kind !== "openid") await signInWithKey(name.trim(), secret);
      else if (!(await resumeSession())) throw new Error("You are not signed in yet.");
    } catch (error) {
      throw error instanceof ApiError ? new Error(signInProblem(error)) : error;
    }
    onDone();
  };

  return (
    <FormDialog
      name="sign-in-again"
      title={hasEnded ? "Your session has ended" : "Stay signed in"}
      action="Continue"
      onSubmit={submit}
      onClose={hasEnded ? undefined : onDone}
    >
      <p className="soft">
        {mayBeRenamed ? "If you have set your own root credentials, sign in with them." : `Sign in again as ${name}.`}{" "}
        This page and its uploads wait, and then continue.{" "}
        <button type="button" className="link" onClick={() => background(signOut())}>
          Sign out
        </button>
      </p>
      {mayBeRenamed && (
        <Field
          label="Access key or user name"
          autoComplete="username"
          value={name}
          onChange={setName}
          onFocus={(event) => event.target.select()}
          required
          autoFocus
        />
      )}
      {kind === "openid" ? (
        <a className="btn" href="./" target="_blank" rel="noreferrer">
          Sign in with your provider in a new tab
        </a>
      ) : (
        <Field
          label={kind === "ldap" ? "Password" : "Secret key"}
          type="password"
          autoComplete="current-password"
          value={secret}
          onChange={setSecret}
          required
          autoFocus={!mayBeRenamed}
        />
      )}
    </FormDialog>
  );
}

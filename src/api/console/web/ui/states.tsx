/** The states of content: loading, failed, empty. */

import type { UseQueryResult } from "@tanstack/react-query";
import { CircleAlert, type LucideIcon } from "lucide-react";
import type { ReactNode } from "react";
import { useRights } from "../api/account.ts";
import { background } from "../api/background.ts";
import { ApiError, messageOf } from "../api/errors.ts";
import { Button, CopyButton, Icon } from "./controls.tsx";
import { formatMoment, visibleName } from "./format.ts";

/** Shows grey placeholder rows, which appear only after 150 ms. */
export function Loading() {
  return (
    <div className="skeleton" role="progressbar" aria-label="Loading">
      <i />
      <i />
      <i />
      <i />
    </div>
  );
}

/** An error in words, with the server's code and request ID. `needs` names the permission, in case of a 403. */
export function Failure({ error, needs, retry }: { error: unknown; needs?: string; retry?: () => Promise<unknown> }) {
  const api = error instanceof ApiError ? error : null;
  const isDenied = api?.code === "AccessDenied" && !api.isLocked && needs !== undefined;
  const text = isDenied ? `You need the permission ${visibleName(needs)}.` : messageOf(error);
  const details = [api?.code, api?.requestId && `request ${api.requestId}`].filter(Boolean).join(" · ");

  return (
    <div className="failure" role="alert">
      <Icon of={CircleAlert} />
      <div>
        {text}
        {isDenied && <Why needs={needs} />}
        <small>{details}</small>
      </div>
      {isDenied && (
        <CopyButton small text={`${text} (${details})`}>
          Copy for your administrator
        </CopyButton>
      )}
      {retry && (
        <Button small onClick={() => background(retry())}>
          Try again
        </Button>
      )}
    </div>
  );
}

/**
 * Explains what the person's policies say about a missing permission. `needs` is like "s3:GetObject on photos/a.jpg".
 */
function Why({ needs }: { needs: string }) {
  const [, action, resource = ""] = /^(\w+:\w+)(?: on (.*))?$/s.exec(needs) ?? [];
  const rights = useRights();
  return action !== undefined && <small>{rights.explain(action, resource)}</small>;
}

/** Renders a query's data, or its loading or error state. Data that could not be refreshed stays, below the error. */
export function Loaded<T>(props: {
  query: Pick<UseQueryResult<T>, "data" | "error"> & { refetch: () => Promise<unknown>; dataUpdatedAt?: number };
  /** The permission that the query needs. */
  needs?: string;
  children: (data: T) => ReactNode;
}) {
  const { data, error, refetch, dataUpdatedAt } = props.query;

  return (
    <>
      {error !== null && <Failure error={error} needs={props.needs} retry={refetch} />}
      {error !== null && data !== undefined && dataUpdatedAt !== undefined && (
        <p className="stale quiet">This is the last response, from {formatMoment(dataUpdatedAt)}.</p>
      )}
      {data === undefined ? error === null && <Loading /> : props.children(data)}
    </>
  );
}

/** One sentence about what is not there, and as `children` the action that changes that. */
export function Empty(props: { icon: LucideIcon; title: ReactNode; text?: ReactNode; children?: ReactNode }) {
  return (
    <div className="empty">
      <Icon of={props.icon} />
      <h2>{props.title}</h2>
      {props.text && <p>{props.text}</p>}
      {props.children && <div className="row">{props.children}</div>}
    </div>
  );
}

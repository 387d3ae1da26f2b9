/** The states of content: loading, failed, empty. */
import type { UseQueryResult } from "@tanstack/react-query";
import { CircleAlert, type LucideIcon } from "lucide-react";
import type { ReactNode } from "react";
import { background } from "../api/background.ts";
import { ApiError, messageOf } from "../api/errors.ts";
import { Button, CopyButton, Icon } from "./controls.tsx";

/** Grey rows. They appear only after 150 ms. */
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
  const isDenied = api?.code === "AccessDenied" && needs !== undefined;
  const text = isDenied ? `You need the permission ${needs}.` : messageOf(error);
  const details = [api?.code, api?.requestId && `request ${api.requestId}`].filter(Boolean).join(" · ");
  return (
    <div className="failure" role="alert">
      <Icon of={CircleAlert} />
      <div>
        {text}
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

/** Renders a query's data, or its loading or error state. Data that could not be refreshed stays, below the error. */
export function Loaded<T>(props: {
  query: Pick<UseQueryResult<T>, "data" | "error"> & { refetch: () => Promise<unknown> };
  /** The permission that the query needs. */
  needs?: string;
  children: (data: T) => ReactNode;
}) {
  const { data, error, refetch } = props.query;
  return (
    <>
      {error !== null && <Failure error={error} needs={props.needs} retry={refetch} />}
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

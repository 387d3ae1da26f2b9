/** What has happened to drives, nodes and targets. The server keeps these events across restarts. */
import { keepPreviousData, useInfiniteQuery } from "@tanstack/react-query";
import type { StoreEvent } from "#base/observe/history/events.ts";
import { useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { background } from "../../api/background.ts";
import { useFullSummary } from "../../api/status.ts";
import { Card } from "../../ui/card.tsx";
import { Button, Name, Time } from "../../ui/controls.tsx";
import { Dialog } from "../../ui/dialog.tsx";
import { hrefWith, useParam } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";

const EVENTS_SHOWN = 6;
const PAGE = 200;

/** Queries the events, newest first, and again whenever the state of the store changes. */
export function useEvents() {
  const { headline, drives, nodes } = useFullSummary() ?? {};

  return useInfiniteQuery({
    queryKey: ["events", headline, drives?.length, nodes?.online],
    queryFn: ({ pageParam }) => admin("GET", "sherd/events", { query: { before: pageParam, limit: String(PAGE) } }),
    initialPageParam: "",
    getNextPageParam: (page) => (page.length < PAGE ? null : String(page.at(-1)?.timeMs)),
    select: ({ pages }) => pages.flat(),
    placeholderData: keepPreviousData,
    refetchInterval: 30_000,
    staleTime: 5_000,
    enabled: useRights().may("admin:ConsoleLog"),
  });
}

/** Returns when a node went offline, or undefined. Each new reason is logged, so the first of the last run counts. */
export function offlineSinceMs(events: readonly StoreEvent[], node: string): number | undefined {
  const own = events.filter(({ subject }) => subject === node);
  const online = own.findIndex(({ kind }) => kind === "node connected");
  const since = own.slice(0, online < 0 ? undefined : online);
  return since.findLast(({ kind }) => kind === "node not connected" || kind === "node stopped")?.timeMs;
}

export function EventList({ events }: { events: readonly StoreEvent[] }) {
  return (
    <ul className="log">
      {events.map(({ timeMs, level, node, text }) => (
        <li key={`${timeMs} ${node} ${text}`}>
          <Time ms={timeMs} />
          <span className={level === "error" ? "bad" : undefined} title={`Reported by ${node}`}>
            <Name>{text.replace(/https?:\/\//g, "")}</Name>
          </span>
        </li>
      ))}
    </ul>
  );
}

export function RecentEvents() {
  const query = useEvents();
  const [show, setShow] = useParam("show");

  const listOf = (count?: number) => (
    <Loaded query={query} needs="admin:ConsoleLog">
      {(events) =>
        events.length === 0 ? (
          <p className="soft">Nothing has happened to drives, nodes or targets.</p>
        ) : (
          <EventList events={events.slice(0, count)} />
        )
      }
    </Loaded>
  );

  return (
    <Card title="Recent events" aside={<a href={hrefWith({ show: "events" })}>All events</a>}>
      {listOf(EVENTS_SHOWN)}
      {show === "events" && (
        <Dialog large title="Events" onClose={() => setShow("")}>
          <div className="sideways" tabIndex={0}>
            {listOf()}
          </div>
          <div className="row">
            {query.hasNextPage && <Button onClick={() => background(query.fetchNextPage())}>Show older</Button>}
            <a className="push" href="#/trace/logs">
              Open the log
            </a>
          </div>
        </Dialog>
      )}
    </Card>
  );
}

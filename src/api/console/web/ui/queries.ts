/** The cache of everything that was read from the server. */
import { QueryClient, type UseQueryOptions, useMutation, useQuery } from "@tanstack/react-query";
import { background } from "../api/background.ts";
import { ApiError, notPermitted } from "../api/errors.ts";

export const queryClient = new QueryClient({
  defaultOptions: {
    // "always": a server on this machine or in the local network is reachable even if the browser is offline.
    queries: {
      networkMode: "always",
      retry: (failures, error) => failures < 1 && error instanceof ApiError && error.isTransient,
    },
    mutations: { networkMode: "always" },
  },
});

/** Reads everything on the screen again, so that the page shows what the server has and not what it expects. */
export function refreshAll(): void {
  background(queryClient.invalidateQueries());
}

/** Like `refreshAll`, but lets running reads finish. Otherwise a periodic refresh would restart a long one for ever. */
export function refreshIdle(): void {
  background(queryClient.invalidateQueries(undefined, { cancelRefetch: false }));
}

/**
 * A query that is not sent if the person's own policies do not allow it. It then fails as if it had been refused. A
 * bucket's policy may allow it nevertheless, so `refetch` does ask the server.
 */
export function usePermittedQuery<T>(isPermitted: boolean, options: UseQueryOptions<T> & { enabled?: boolean }) {
  const query = useQuery({ ...options, enabled: isPermitted && options.enabled !== false });
  const error = isPermitted || query.isFetched ? query.error : notPermitted();

  return { data: query.data, error, refetch: query.refetch, dataUpdatedAt: query.dataUpdatedAt };
}

/** A change on the server: `mutate` starts it, `isPending` and `error` tell its state. Then the page is read again. */
export function useChange<Input = void>(change: (input: Input) => Promise<unknown>) {
  return useMutation({ mutationFn: change, onSettled: refreshAll });
}

/** Runs a change that has no form, such as a menu item. A failure becomes a notification. */
export function runChange(change: Promise<unknown>): void {
  background(change.finally(refreshAll));
}

/** The application after signing in: navigation on the left, the current page on the right. */
import { QueryClientProvider } from "@tanstack/react-query";
import { Compass, Lock } from "lucide-react";
import { Component, type ReactNode, Suspense } from "react";
import { createRoot } from "react-dom/client";
import { isTurnedOff, NO_ADMINISTRATION, useIdentity, useRights } from "../api/account.ts";
import { messageOf } from "../api/errors.ts";
import { Tray } from "../tasks/tray.tsx";
import { PageHead } from "../ui/page.tsx";
import { queryClient } from "../ui/queries.ts";
import { useRoute } from "../ui/route.ts";
import { Empty, Failure, Loading } from "../ui/states.tsx";
import { notify, Toasts } from "../ui/toasts.tsx";
import { Banners } from "./banners.tsx";
import { isOffered, PAGES } from "./pages.ts";
import { Rail } from "./rail.tsx";
import { followOtherTabs } from "./sign-out.ts";

/** Renders the application into `container`. */
export function mountApp(container: HTMLElement): void {
  window.addEventListener("error", ({ error }) => error && notify(messageOf(error), { isError: true }));
  followOtherTabs();

  createRoot(container).render(
    <QueryClientProvider client={queryClient}>
      <Shell />
    </QueryClientProvider>,
  );
}

function Shell() {
  const id = useRoute().segments[0] || "buckets";
  // Without the permissions, the navigation would show entries and then remove them.
  if (!useIdentity().isFetched) return <Loading />;

  return (
    <div className="shell">
      <Rail current={id} />
      <main className="main">
        <Banners />
        <PageBoundary key={id}>
          <Suspense fallback={<Loading />}>
            <CurrentPage id={id} />
          </Suspense>
        </PageBoundary>
        <Toasts />
        <Tray />
      </main>
    </div>
  );
}

function CurrentPage({ id }: { id: string }) {
  const rights = useRights();
  const page = PAGES.find((one) => one.id === id);

  if (page === undefined)
    return (
      <>
        <PageHead title="Not found" />
        <Empty icon={Compass} title="There is no such page" text={<a href="#/buckets">Go to the buckets</a>} />
      </>
    );

  if (isOffered(page, rights)) return <page.component />;

  const reason = page.needs.every(isTurnedOff)
    ? NO_ADMINISTRATION
    : `You need the permission ${page.needs.join(" or ")}.`;
  return (
    <>
      <PageHead title={page.title} />
      <Empty icon={Lock} title="You cannot open this page" text={reason} />
    </>
  );
}

/** Keeps the navigation usable if a page throws, or if its code is gone because the server was upgraded. */
class PageBoundary extends Component<{ children: ReactNode }, { error: unknown }> {
  override state = { error: null };

  static getDerivedStateFromError(error: unknown) {
    return { error };
  }

  override render() {
    const { error } = this.state;
    return error === null ? this.props.children : <Failure error={error} retry={async () => location.reload()} />;
  }
}

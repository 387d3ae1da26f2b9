/** Users and groups: `#/users`, with the tabs `groups` and `directory`. */
import { Plus } from "lucide-react";
import { useRights } from "../../api/account.ts";
import { useGroups, useUsers } from "../../api/identities.ts";
import { hello } from "../../api/server.ts";
import { Button } from "../../ui/controls.tsx";
import { useDialog } from "../../ui/dialog.tsx";
import { PageHead, Tabs } from "../../ui/page.tsx";
import { useRoute } from "../../ui/route.ts";
import { DirectoryDialog, DirectoryList } from "./directory.tsx";
import { GroupDialog, GroupList } from "./groups.tsx";
import { UserDialog } from "./user-dialogs.tsx";
import { UserList } from "./users.tsx";

const TABS = {
  users: { text: "Users", List: UserList, New: UserDialog, action: "Create user", needs: "admin:CreateUser" },
  groups: { text: "Groups", List: GroupList, New: GroupDialog, action: "Create group", needs: "admin:AddUserToGroup" },
  directory: {
    text: "Directory (LDAP)",
    List: DirectoryList,
    New: DirectoryDialog,
    action: "Attach policies",
    needs: "admin:AttachUserOrGroupPolicy",
  },
};

export function UsersPage() {
  const wanted = useRoute().params.get("tab");
  const current = wanted === "groups" || wanted === "directory" ? wanted : "users";
  const { List, New, action, needs } = TABS[current];
  const [dialog, open] = useDialog();

  const counts: Record<string, number | undefined> = {
    users: useUsers().data?.length,
    groups: useGroups().data?.length,
  };

  const hasDirectory = hello.get().providers.some(({ kind }) => kind === "ldap");
  const tabs = Object.entries(TABS)
    .filter(([id]) => id !== "directory" || hasDirectory)
    .map(([id, { text }]) => ({ id, text, count: counts[id], href: `#/users?tab=${id}` }));

  return (
    <>
      <PageHead title="Users and groups">
        <Button
          kind="primary"
          icon={Plus}
          denied={useRights().denied(needs)}
          onClick={() => open((close) => <New onClose={close} />)}
        >
          {action}
        </Button>
      </PageHead>
      <Tabs label="Users and groups" tabs={tabs} current={current} />
      <List />
      {dialog}
    </>
  );
}

/** Lists parts of the server's configuration: targets, receivers, providers and the console's headers. */
import { useQuery } from "@tanstack/react-query";
import { Pencil, PlugZap, Plus, Trash2 } from "lucide-react";
import { customPolicyOf } from "../../../browser-settings.ts";
import { adminText } from "../../api/admin.ts";
import { Card, Facts, Table } from "../../ui/card.tsx";
import { Button, Name } from "../../ui/controls.tsx";
import { useDialog } from "../../ui/dialog.tsx";
import { formatDuration } from "../../ui/format.ts";
import { ActionMenu } from "../../ui/menu.tsx";
import { Loaded } from "../../ui/states.tsx";
import { EntryDialog, formOf, nameOf, RemoveDialog, TestDialog, testLabelOf } from "./config-dialogs.tsx";
import { CONFIG_FORMS } from "./config-forms.ts";
import { addressOf, type ConfigEntry, isEnabled, parseEntries } from "./config-lines.ts";

function useEntries() {
  return useQuery({ queryKey: ["config"], queryFn: async () => parseEntries(await adminText("GET", "config")) });
}

/**
 * Returns whether an entry has been configured. The export has a line for each sub-system, also for those that nobody
 * has set up.
 */
function isSetUp(entry: ConfigEntry): boolean {
  return entry.id.includes(":") || addressOf(entry) !== "" || entry.values["enable"] === "on";
}

/**
 * Lists the entries of some sub-systems for editing. `names` matches the sub-systems to show. `noun` is what one entry
 * is called.
 */
export function SubSystems(props: { title: string; noun: string; names: RegExp; empty: string }) {
  const { title, noun, names, empty } = props;
  const query = useEntries();
  const [dialog, open] = useDialog();

  const entries = query.data ?? [];
  const subSystems = Object.keys(CONFIG_FORMS).filter((one) => names.test(one));

  const edit = (entry?: ConfigEntry) =>
    open((close) => (
      <EntryDialog noun={noun} subSystems={subSystems} entries={entries} entry={entry} onClose={close} />
    ));

  const rowOf = (entry: ConfigEntry) => {
    const testLabel = testLabelOf(entry.subSystem);
    const actions = [
      { label: "Edit", icon: Pencil, run: () => edit(entry) },
      testLabel !== null && {
        label: testLabel,
        icon: PlugZap,
        run: () => open((close) => <TestDialog entry={entry} onClose={close} />),
      },
      {
        label: "Remove",
        icon: Trash2,
        isDanger: true,
        denied: Object.keys(entry.variables).length > 0 ? "Environment variables set it." : undefined,
        run: () => open((close) => <RemoveDialog entry={entry} onClose={close} />),
      },
    ];

    return [
      entry.id,
      nameOf(entry),
      formOf(entry.subSystem).title,
      <Name key="at">{addressOf(entry)}</Name>,
      isEnabled(entry.values) ? "Enabled" : "Disabled",
      <ActionMenu key="menu" label={`Actions for ${nameOf(entry)}`} actions={actions} />,
    ] as const;
  };

  const rows = entries.filter((entry) => subSystems.includes(entry.subSystem) && isSetUp(entry)).map(rowOf);

  return (
    <Card
      title={title}
      aside={
        <Button icon={Plus} disabled={query.data === undefined} onClick={() => edit()}>
          Add {noun}
        </Button>
      }
    >
      <Loaded query={query} needs="admin:ConfigUpdate">
        {() => <Table label={title} titles={["Name", "Type", "Address", "State", ""]} rows={rows} empty={empty} />}
      </Loaded>
      {dialog}
    </Card>
  );
}

/** The sub-system `browser`. It warns if the console's content security policy has been replaced. */
export function SecurityHeaders() {
  const entries = useEntries().data ?? [];
  const [dialog, open] = useDialog();

  const entry = entries.find(({ id }) => id === "browser");
  if (entry === undefined) return null;

  const isCustom = customPolicyOf(new Map(Object.entries(entry.values))) !== null;
  const seconds = Number(entry.values["hsts_seconds"]);
  const edit = () =>
    open((close) => <EntryDialog noun="setting" subSystems={[]} entries={entries} entry={entry} onClose={close} />);

  return (
    <Card
      title="Security headers of the console"
      aside={
        <Button icon={Pencil} onClick={edit}>
          Edit
        </Button>
      }
    >
      {isCustom && (
        <p className="mending">
          A custom content security policy replaces the console's own, which limits the harm of an injected script.
          Empty it unless you need it.
        </p>
      )}
      <Facts
        of={{
          "Content security policy": isCustom ? "Custom" : "Built in",
          HSTS: seconds > 0 ? formatDuration(1000 * seconds) : "Off",
        }}
      />
      {dialog}
    </Card>
  );
}

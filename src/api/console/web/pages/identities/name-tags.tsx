/** Names of policies or groups in a cell, and the status of an identity. */
import { Name } from "../../ui/controls.tsx";

export function NameTags({ names }: { names: readonly string[] }) {
  if (names.length === 0) return <span className="quiet">–</span>;

  return (
    <span className="tags">
      {names.map((name) => (
        <span className="tag" key={name}>
          <Name>{name}</Name>
        </span>
      ))}
    </span>
  );
}

export function Status({ isEnabled }: { isEnabled: boolean }) {
  return isEnabled ? <span className="soft">Active</span> : <span className="tag red">Disabled</span>;
}

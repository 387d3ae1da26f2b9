/** A button that opens a menu of actions. */
import { Ellipsis, type LucideIcon } from "lucide-react";
import { Menu, Button as MenuButton, MenuItem, MenuTrigger, Popover } from "react-aria-components";
import { Button, type ButtonProps, classes, Icon } from "./controls.tsx";

export interface Action {
  /** Needed only where labels can repeat. */
  readonly id?: string;
  readonly label: string;
  readonly icon?: LucideIcon;
  readonly run: () => void;
  /** Why the person may not do it (`Rights.denied`). */
  readonly denied?: string;
  readonly isDanger?: boolean;
}

export function ActionMenu(props: {
  label: string;
  /** Entries that are false are left out. */
  actions: readonly (Action | false)[];
  icon?: LucideIcon;
  className?: string;
}) {
  const { label, actions, icon = Ellipsis, className = "plain small only" } = props;

  return (
    <MenuTrigger>
      <MenuButton className={`btn ${className}`} aria-label={label}>
        <Icon of={icon} />
      </MenuButton>
      <Popover className="popover" placement="bottom end">
        <Menu>
          {actions
            .filter((action) => action !== false)
            .map((action) => (
              <MenuItem
                key={action.id ?? action.label}
                className={classes("item", action.isDanger && !action.denied && "bad")}
                textValue={action.label}
                isDisabled={action.denied !== undefined}
                onAction={action.run}
              >
                {action.icon && <Icon of={action.icon} />}
                <span>
                  {action.label}
                  {action.denied && <small>{action.denied}</small>}
                </span>
              </MenuItem>
            ))}
        </Menu>
      </Popover>
    </MenuTrigger>
  );
}

/** An action as a button of its own. */
export function ActionButton({ action, ...rest }: ButtonProps & { action: Action | false }) {
  if (action === false) return null;

  return (
    <Button icon={action.icon} denied={action.denied} onClick={action.run} {...rest}>
      {action.label}
    </Button>
  );
}

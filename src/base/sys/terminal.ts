/** The capabilities of the process's terminal. */

interface Program {
  readonly stdout: { readonly isTTY?: boolean };
  readonly stderr: { readonly isTTY?: boolean; readonly columns?: number };
  readonly env: Readonly<Record<string, string | undefined>>;
}

export interface Terminal {
  /** Width of the terminal on standard error. Null if it is not a terminal or cannot redraw a line. */
  readonly columns: number | null;
  /** Whether the standard output shows colours, which NO_COLOR turns off (no-color.org). */
  readonly hasColours: boolean;
}

/** Detects the terminal's capabilities from the process's streams, TERM and NO_COLOR. */
export function terminalOf({ stdout, stderr, env }: Program): Terminal {
  const canDraw = (env["TERM"] ?? "dumb") !== "dumb";
  return {
    // A terminal of unknown width reports 0.
    columns: canDraw && stderr.isTTY === true ? stderr.columns || 80 : null,
    hasColours: canDraw && stdout.isTTY === true && (env["NO_COLOR"] ?? "") === "",
  };
}

/** An editor for JSON documents. CodeMirror is loaded when the first one is shown. */
import type { Diagnostic } from "@codemirror/lint";
import { useEffect, useEffectEvent, useRef, useState } from "react";
import { background } from "../api/background.ts";
import type { Editor, Range } from "./code-mirror.ts";

export interface JsonEditorProps {
  label: string;
  value: string;
  onChange: (value: string) => void;
  /** Finds mistakes. Default: syntax errors. */
  lint?: (text: string) => Diagnostic[];
  /** Words to offer inside strings. */
  words?: readonly string[];
  /** Offsets of lines to highlight. */
  highlight?: Range | null;
}

export function JsonEditor(props: JsonEditorProps) {
  const host = useRef<HTMLDivElement>(null);
  const latestProps = useEffectEvent(() => props);
  const [editor, setEditor] = useState<Editor>();

  useEffect(() => {
    let made: Editor | undefined;

    const create = async () => {
      const { createEditor } = await import("./code-mirror.ts");
      if (host.current === null) return;

      made = createEditor(host.current, () => latestProps());
      setEditor(made);
    };

    background(create());
    return () => made?.destroy();
  }, []);

  useEffect(() => editor?.show(props.value, props.highlight ?? null), [editor, props.value, props.highlight]);
  return <div className="code" ref={host} />;
}

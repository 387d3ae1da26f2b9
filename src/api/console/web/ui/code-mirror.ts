/** Sets CodeMirror up. It lives in a shadow root, where its styles need no `<style>` element, which CSP would block. */
import { autocompletion, type CompletionContext, closeBrackets } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { json, jsonParseLinter } from "@codemirror/lang-json";
import { bracketMatching, HighlightStyle, indentOnInput, syntaxHighlighting } from "@codemirror/language";
import { type Diagnostic, linter } from "@codemirror/lint";
import { Compartment, type Text } from "@codemirror/state";
import { Decoration, EditorView, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";

export interface Range {
  readonly from: number;
  readonly to: number;
}

export interface Editor {
  /** Replaces the text if it differs, and highlights the lines of a range. */
  show(text: string, highlight: Range | null): void;
  destroy(): void;
}

interface Options {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
  readonly lint?: (text: string) => Diagnostic[];
  readonly words?: readonly string[];
}

const COLOURS = HighlightStyle.define([
  { tag: tags.propertyName, color: "light-dark(#2748bd, #a5b8ff)" },
  { tag: tags.string, color: "light-dark(#1b6a52, #93d8b6)" },
  { tag: tags.separator, color: "var(--ink-3)" },
]);
const THEME = EditorView.theme({
  "&": { height: "100%", fontSize: "13px", color: "var(--ink)" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: '"JetBrains Mono", monospace', fontVariantLigatures: "none", lineHeight: "21px" },
  ".cm-content": { padding: "12px 0", caretColor: "var(--ink)" },
  ".cm-gutters": { background: "none", border: "0", color: "var(--ink-3)" },
  ".cm-lineNumbers .cm-gutterElement": { minWidth: "56px", paddingRight: "12px" },
  ".cm-line.chosen": { background: "var(--cobalt-soft)" },
  ".cm-tooltip": { background: "var(--raised)", border: "1px solid var(--line-strong)", borderRadius: "6px" },
  ".cm-tooltip-autocomplete ul li[aria-selected]": { background: "var(--cobalt-soft)", color: "var(--ink)" },
  ".cm-diagnostic": { fontFamily: "Inter, sans-serif", padding: "6px 10px" },
});

function linesOf(text: Text, range: Range | null) {
  if (range === null || range.to > text.length) return Decoration.none;

  const first = text.lineAt(range.from).number;
  const last = text.lineAt(range.to).number;
  const chosen = Decoration.line({ class: "chosen" });
  return Decoration.set(Array.from({ length: last - first + 1 }, (_, i) => chosen.range(text.line(first + i).from)));
}

/** Creates an editor in `host`. `options` returns the current options each time that they are needed. */
export function createEditor(host: HTMLElement, options: () => Options): Editor {
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const highlighted = new Compartment();

  const complete = (context: CompletionContext) => {
    const word = context.matchBefore(/"[\w:*/.-]+/);
    return word && { from: word.from + 1, options: (options().words ?? []).map((label) => ({ label })) };
  };

  const view = new EditorView({
    parent: root,
    root,
    doc: options().value,
    extensions: [
      lineNumbers(),
      history(),
      json(),
      indentOnInput(),
      bracketMatching(),
      closeBrackets(),
      EditorView.lineWrapping,
      syntaxHighlighting(COLOURS),
      THEME,
      highlighted.of([]),
      keymap.of([...defaultKeymap, ...historyKeymap]),
      autocompletion({ override: [complete], icons: false }),
      linter((view) => options().lint?.(view.state.doc.toString()) ?? jsonParseLinter()(view), { delay: 300 }),
      EditorView.contentAttributes.of({ "aria-label": options().label, tabindex: "0" }),
      EditorView.updateListener.of(({ docChanged, state }) => docChanged && options().onChange(state.doc.toString())),
    ],
  });

  return {
    show(text, highlight) {
      const { doc } = view.state;
      if (text !== doc.toString()) view.dispatch({ changes: { from: 0, to: doc.length, insert: text } });
      view.dispatch({
        effects: highlighted.reconfigure(EditorView.decorations.of(linesOf(view.state.doc, highlight))),
      });
    },
    destroy: () => view.destroy(),
  };
}

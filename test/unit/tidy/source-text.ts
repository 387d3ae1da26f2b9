/**
 * TypeScript source as the tidy rules see it: comments and the contents of strings, templates and regular expressions
 * replaced by blanks, every offset and line number kept. A small lexer, not a parser: enough to tell code from text.
 */

export interface SourceFile {
  /** Relative to the repository, with "/". */
  readonly path: string;
  readonly text: string;
}

/** After these a "/" starts a regular expression and not a division. */
const REGEX_MAY_FOLLOW =
  /(?:^|[=(,:;!&|?{}[+\-*%<>~^]|\b(?:return|typeof|case|in|of|do|else|void|throw|await|yield))\s*$/;

/** The end of the regular expression that starts at `at`, or -1 when the line ends first. */
function regexEnd(text: string, at: number): number {
  let inClass = false;
  for (let i = at + 1; i < text.length && text[i] !== "\n"; i++) {
    const c = text[i];
    if (c === "\\") i++;
    else if (c === "[") inClass = true;
    else if (c === "]") inClass = false;
    else if (c === "/" && !inClass) return i + 1;
  }
  return -1;
}

/** The end of the quoted string that starts at `at`; an unterminated one ends with its line. */
function quoteEnd(text: string, at: number): number {
  for (let i = at + 1; i < text.length; i++) {
    if (text[i] === "\\") i++;
    else if (text[i] === text[at] || text[i] === "\n") return i + 1;
  }
  return text.length;
}

function blank(text: string): string {
  return text.replace(/[^\n]+/g, (line) => " ".repeat(line.length));
}

/** A quoted text with its quotes kept and its contents blanked. */
function hollow(text: string): string {
  return text.length < 2 ? text : `${text[0]}${blank(text.slice(1, -1))}${text.at(-1)}`;
}

/** This starts an element of JSX where a value is expected. Elsewhere it is a comparison or a type argument. */
const ELEMENT_START = /^<[A-Za-z>]/;

/** A run of characters, none of which can start or end a comment, a literal, an element or a block. */
const PLAIN_CODE = /[^{}`"'/<>]+/y;

interface MaskOptions {
  /** Whether the text may have JSX. The text between its tags is then blanked, too. */
  readonly hasJsx?: boolean;
  /** Called with the range of each comment. */
  readonly onComment?: ((start: number, end: number) => void) | undefined;
}

/** Each method reads on from the end of `masked`, and appends what it has read. */
class Masker {
  masked = "";

  constructor(
    private readonly text: string,
    private readonly options: MaskOptions,
  ) {}

  private get at(): number {
    return this.masked.length;
  }

  private get isDone(): boolean {
    return this.at >= this.text.length;
  }

  private sees(start: string): boolean {
    return this.text.startsWith(start, this.at);
  }

  private keep(count: number): void {
    this.masked += this.text.slice(this.at, this.at + count);
  }

  private maskUpTo(end: number, mask: (text: string) => string): void {
    this.masked += mask(this.text.slice(this.at, end));
  }

  /** Reads a comment, a literal, an element, a block, or plain code. */
  token(): void {
    const { text, at } = this;
    const first = text[at];
    PLAIN_CODE.lastIndex = at;

    if (PLAIN_CODE.test(text)) this.keep(PLAIN_CODE.lastIndex - at);
    else if (first === "{") this.block();
    else if (first === "`") this.template();
    else if (first === '"' || first === "'") this.maskUpTo(quoteEnd(text, at), hollow);
    else if (this.sees("//") || this.sees("/*")) this.comment();
    else if (first === "/" && this.expectsValue() && regexEnd(text, at) > 0) this.maskUpTo(regexEnd(text, at), hollow);
    else if (first === "<" && this.seesElement()) this.element();
    else this.keep(1);
  }

  private expectsValue(): boolean {
    return REGEX_MAY_FOLLOW.test(this.masked.slice(-80));
  }

  private seesElement(): boolean {
    const isTag = ELEMENT_START.test(this.text.slice(this.at, this.at + 2));
    return this.options.hasJsx === true && isTag && this.expectsValue();
  }

  private block(): void {
    this.keep(1);
    while (!this.isDone && !this.sees("}")) this.token();
    this.keep(1);
  }

  private comment(): void {
    const { text, at } = this;
    const isLine = this.sees("//");
    const closing = text.indexOf(isLine ? "\n" : "*/", at + 2);
    const end = closing < 0 ? text.length : closing + (isLine ? 0 : 2);

    this.options.onComment?.(at, end);
    this.maskUpTo(end, blank);
  }

  private template(): void {
    this.keep(1);
    while (!this.isDone && !this.sees("`")) {
      if (this.sees("${")) {
        this.keep(1);
        this.block();
      } else this.maskUpTo(this.at + (this.sees("\\") ? 2 : 1), blank);
    }
    this.keep(1);
  }

  private element(): void {
    this.tag();
    if (this.masked.endsWith("/>")) return;

    while (!this.isDone && !this.sees("</")) {
      if (this.sees("<")) this.element();
      else if (this.sees("{")) this.block();
      else this.maskUpTo(this.at + 1, blank);
    }
    this.tag();
  }

  private tag(): void {
    this.keep(1);
    while (!this.isDone && !this.sees(">")) {
      // A tag within a tag is a type argument: <Select<string> …>.
      if (this.sees("<")) this.tag();
      else if (this.sees("/") && !this.sees("//")) this.keep(1);
      else this.token();
    }
    this.keep(1);
  }
}

/** `text` with comments and the contents of literals blanked; same length, same lines. Code inside `${}` stays. */
export function maskSource(text: string, options: MaskOptions = {}): string {
  const masker = new Masker(text, options);
  while (masker.masked.length < text.length) masker.token();
  return masker.masked;
}

/** `maskSource` for a file, whose name tells whether it may have JSX. */
export function codeOf({ path, text }: SourceFile, onComment?: MaskOptions["onComment"]): string {
  return maskSource(text, { hasJsx: path.endsWith(".tsx"), onComment });
}

/** The file with everything but its comments blanked; same length, same lines. */
export function commentsOf(file: SourceFile): string {
  const blanks = blank(file.text);
  let out = "";
  codeOf(file, (start, end) => {
    out += blanks.slice(out.length, start) + file.text.slice(start, end);
  });
  return out + blanks.slice(out.length);
}

/** The line number, from 1, of an offset. */
export function lineAt(text: string, offset: number): number {
  let line = 1;
  for (let i = 0; i < offset; i++) if (text[i] === "\n") line++;
  return line;
}

/** Counts the lines that are neither blank nor comments, in a text that `maskSource` has returned. */
export function countCodeLines(masked: string): number {
  return masked.split("\n").filter((line) => line.trim() !== "").length;
}

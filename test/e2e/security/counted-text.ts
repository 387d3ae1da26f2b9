/**
 * A string that counts the characters that its reader touches: searched, compared or sliced. Doubling the text doubles
 * the count of a linear-time reader, independently of the machine's load.
 */
export class CountedText {
  steps = 0;

  constructor(private readonly text: string) {}

  get length(): number {
    return this.text.length;
  }
  charCodeAt(at: number): number {
    this.steps++;
    return this.text.charCodeAt(at);
  }
  indexOf(wanted: string, from = 0): number {
    const found = this.text.indexOf(wanted, from);
    this.steps += (found < 0 ? this.text.length : found + wanted.length) - from;
    return found;
  }
  startsWith(wanted: string, at = 0): boolean {
    this.steps += wanted.length;
    return this.text.startsWith(wanted, at);
  }
  slice(from: number, to = this.text.length): string {
    this.steps += to - from;
    return this.text.slice(from, to);
  }
}

/** Steps of a reader over a text. */
export function stepsOf(text: string, read: (text: string) => unknown): number {
  const counted = new CountedText(text);
  read(counted as unknown as string);
  return counted.steps;
}

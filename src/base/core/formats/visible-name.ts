/** Names as people are shown them. */

/** Makes control characters and direction marks visible, so that a name cannot pose as another one. */
export function withVisibleControls(name: string): string {
  return name.replace(
    /[\p{Cc}\p{Bidi_Control}\u200b]/gu,
    (sign) => `⟨U+${sign.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}⟩`,
  );
}

/**
 * Escapes the control characters that `JSON.stringify` leaves. Some terminals read U+009B as the start of a command.
 * JSON means the same afterwards.
 */
export function withEscapedControls(output: string): string {
  return output.replace(
    /[\u007f-\u009f\p{Bidi_Control}]/gu,
    (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Names as people are shown them. */

/** Makes control characters and direction marks visible, so that a name cannot pose as another one. */
export function withVisibleControls(name: string): string {
  return name.replace(
    /[\p{Cc}\p{Bidi_Control}\u200b]/gu,
    (sign) => `⟨U+${sign.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}⟩`,
  );
}

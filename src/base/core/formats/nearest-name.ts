/** Returns the known name with the smallest edit distance from `typed`, or null if none is similar. */
export function nearestName(typed: string, known: readonly string[]): string | null {
  let best: string | null = null;
  let bestDistance = Math.max(3, Math.ceil(typed.length / 2)) + 1;
  for (const name of known) {
    const distance = editDistance(typed.toLowerCase(), name.toLowerCase());
    if (distance < bestDistance) {
      best = name;
      bestDistance = distance;
    }
  }
  return best;
}

/** Returns a suggestion such as "the closest match is --address", or a pointer to the help if no name is similar. */
export function nearestOrHelp(typed: string, known: readonly string[], help = "sherd help settings"): string {
  const nearest = nearestName(typed, known);
  return nearest === null ? `see ${help}` : `the closest match is ${nearest}`;
}

/** Returns the Levenshtein distance of two texts. Only their first 100 characters are compared. */
export function editDistance(a: string, b: string): number {
  const from = a.slice(0, 100);
  const to = b.slice(0, 100);

  let previous = Array.from({ length: to.length + 1 }, (_, j) => j);
  for (let i = 1; i <= from.length; i++) {
    const row = [i];
    for (let j = 1; j <= to.length; j++) {
      const replaced = (previous[j - 1] ?? 0) + (from[i - 1] === to[j - 1] ? 0 : 1);
      row.push(Math.min(replaced, (previous[j] ?? 0) + 1, (row[j - 1] ?? 0) + 1));
    }
    previous = row;
  }
  return previous[to.length] ?? 0;
}

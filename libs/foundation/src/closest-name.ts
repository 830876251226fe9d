const editsMax = 3;
/**
 * A "did you mean" suggestion may differ from the input by one edit per this many letters. Short
 * names therefore get only very close suggestions: `NODE` is not suggested for `HOST`.
 */
const lettersPerEdit = 3;
/**
 * Maximum length of a name for which a "did you mean" suggestion is computed. The limit bounds the
 * CPU time spent on untrusted input.
 */
const lettersMax = 64;

/**
 * Returns the known name with the smallest edit distance to `name`, or null if none is close.
 * Deciders put the result into rejections that every replica remembers, so it must not depend on the
 * version of a library.
 */
export function findClosestName(name: string, known: Iterable<string>): string | null {
  if (name.length > lettersMax) return null;
  const allowed = Math.min(editsMax, Math.max(1, Math.floor(name.length / lettersPerEdit)));
  let best: string | null = null;
  let fewest = allowed + 1;
  for (const candidate of known) {
    const edits = editDistance(name.toLowerCase(), candidate.toLowerCase(), fewest);
    if (edits >= fewest) continue;
    best = candidate;
    fewest = edits;
  }
  return best;
}

/**
 * Returns the Levenshtein distance, counting a swap of two adjacent letters as one edit. Returns
 * `tooMany` as soon as the distance is known to reach that limit.
 */
function editDistance(from: string, to: string, tooMany: number): number {
  if (Math.abs(from.length - to.length) >= tooMany) return tooMany;
  let before: readonly number[] = [];
  let row = Array.from({ length: to.length + 1 }, (_, at) => at);
  for (let i = 1; i <= from.length; i += 1) {
    const next = [i];
    for (let j = 1; j <= to.length; j += 1) {
      const replaced = (row[j - 1] ?? 0) + (from[i - 1] === to[j - 1] ? 0 : 1);
      const isSwap = from[i - 1] === to[j - 2] && from[i - 2] === to[j - 1];
      const swapped = isSwap ? (before[j - 2] ?? 0) + 1 : replaced;
      next.push(Math.min(replaced, swapped, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    if (Math.min(...next) >= tooMany) return tooMany;
    [before, row] = [row, next];
  }
  return row[to.length] ?? 0;
}

import type { FormerEntry, FormerHistory } from './former-history.js';

interface Head {
  readonly history: FormerHistory;
  readonly entry: FormerEntry;
  readonly rest: AsyncGenerator<FormerEntry>;
}

/**
 * Merges the histories by time. Each keeps its own order, because timestamps can go backward.
 *
 * The generation of the kinds takes precedence over the time. If a kind was removed and created again
 * with another partition key, two partitions have changes under one id, and their clocks may disagree.
 * The restore's own changes come last, so that a reader of the former logs can continue before them.
 */
export async function* mergeHistories(
  histories: readonly FormerHistory[],
  onProgress: (entries: number) => void,
): AsyncGenerator<FormerEntry> {
  /** The next entry of each history, with the earliest one last. */
  const heads: Head[] = [];
  const advance = async (
    history: FormerHistory,
    rest: Head['rest'],
    from: number,
  ): Promise<void> => {
    const next = await rest.next();
    onProgress((next.done ? history.former.index : next.value.index) - from);
    if (next.done) return;
    const at = heads.findLastIndex(({ entry }) => compare(entry, next.value) >= 0);
    heads.splice(at + 1, 0, { history, entry: next.value, rest });
  };
  const readers = new Map(histories.map((history) => [history, history.entries()]));
  try {
    for (const [history, rest] of readers)
      await advance(history, rest, history.former.horizon.index);
    for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
      yield head.entry;
      await advance(head.history, head.rest, head.entry.index);
    }
  } finally {
    for (const reader of readers.values()) await reader.return(undefined);
  }
}

const compare = (a: FormerEntry, b: FormerEntry): number =>
  Number(a.isOfRestore) - Number(b.isOfRestore) || a.generation - b.generation || a.time - b.time;

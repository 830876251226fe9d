import type { KindSummary } from '@metad/contract';
import { awaitableWorkOf, type AwaitedWork } from '@metad/kinds';
import { useEffect, useState } from 'preact/hooks';
import { ApiError } from '../data/api.js';
import { errorMessageForDisplay } from '../dialogs/dialog.js';
import type { Total } from '../parts/format.js';
import { loadKindDeclaration } from './kinds.js';
import { countRecords } from './lookup.js';

export interface KindCounts {
  readonly total: Total;
  readonly waiting: readonly (Total & { readonly awaits: AwaitedWork })[];
}

interface CountingProgress {
  readonly counts: ReadonlyMap<string, KindCounts>;
  /** The reason why some counts are missing. */
  readonly fault?: string;
}

async function countKind(kind: string, namespace: string): Promise<KindCounts> {
  const search = { kind, namespace, id: '' };
  const total = await countRecords(search);
  if (total.count === 0) return { total, waiting: [] };
  const waiting = awaitableWorkOf(await loadKindDeclaration(kind)).map(async (awaits) => ({
    awaits,
    ...(await countRecords({ ...search, awaits })),
  }));
  return { total, waiting: (await Promise.all(waiting)).filter(({ count }) => count > 0) };
}

/**
 * A hook that counts the records of each kind in a namespace, or in all if `namespace` is empty.
 * It counts one kind at a time, to leave the node's database connections to applications.
 */
export function useKindCounts(kinds: readonly KindSummary[], namespace: string): CountingProgress {
  const [progress, set] = useState<CountingProgress>({ counts: new Map() });
  useEffect(() => {
    let isWanted = true;
    const countAll = async (): Promise<void> => {
      for (const { kind } of kinds) {
        try {
          const counted = await countKind(kind, namespace);
          if (!isWanted) return;
          set((before) => ({ ...before, counts: new Map(before.counts).set(kind, counted) }));
        } catch (error) {
          if (!isWanted) return;
          set((before) => ({ ...before, fault: errorMessageForDisplay(error) }));
          // A server error may concern one table. Other errors would repeat for every kind.
          if (!(error instanceof ApiError) || error.status < 500) return;
        }
      }
    };
    set({ counts: new Map() });
    void countAll();
    return () => void (isWanted = false);
  }, [kinds.map(({ kind, generation }) => `${kind}@${generation}`).join(), namespace]);
  return progress;
}

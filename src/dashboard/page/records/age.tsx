import { formatMs } from '../parts/format.js';
import type { StalenessMs } from './lookup.js';

/** Describes how stale the displayed data may be. */
export const StalenessNote = ({ lagMs }: { readonly lagMs: StalenessMs }) => (
  <>
    {lagMs === null
      ? 'possibly stale, because this node has no contact with a leader'
      : lagMs === 0
        ? 'up to date'
        : `at most ${formatMs(lagMs)} old`}
  </>
);

import { ms } from '../parts/format.js';
import type { Lag } from './lookup.js';

/** Describes how stale the displayed data may be. */
export const Age = ({ lagMs }: { readonly lagMs: Lag }) => (
  <>
    {lagMs === null
      ? 'possibly stale, because this node has no contact with a leader'
      : lagMs === 0
        ? 'up to date'
        : `at most ${ms(lagMs)} old`}
  </>
);

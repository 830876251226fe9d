import { formatMs, formatTime } from '../parts/format.js';
import type { Reading } from './lookup.js';

/** Says when the displayed data was read, and how stale it may have been at that time. */
export const StalenessNote = ({
  reading: { readAt, lagMs = 0 },
}: {
  readonly reading: Reading;
}) => (
  <>
    Read at {formatTime(readAt)}
    {lagMs === null
      ? ', and possibly stale, because this node had no contact with a leader'
      : lagMs > 0 && `, and at most ${formatMs(lagMs)} old then`}
  </>
);

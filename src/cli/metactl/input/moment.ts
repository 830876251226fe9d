import { parseIsoTime } from '@metad/eventsourcing';
import { duration } from '../../../config/configuration.js';

/** A time with its zone, or how long ago: `2h`. Null for anything else, and for what is to come. */
export function momentOf(text: string, now: number): Date | null {
  const ago = duration.safeParse(text);
  const at = ago.success ? now - ago.data : (parseIsoTime(text) ?? Number.NaN);
  return at >= 0 && at <= now ? new Date(at) : null;
}

import { parseIsoTime } from '@metad/eventsourcing';
import { durationSchema } from '@metad/settings/configuration.js';

/**
 * Parses a timestamp with a time zone, or a duration before now such as `2h`. Returns null if the
 * text is invalid or the time is in the future.
 */
export function parsePastTime(text: string, now: number): Date | null {
  const ago = durationSchema.safeParse(text);
  const at = ago.success ? now - ago.data : (parseIsoTime(text) ?? Number.NaN);
  return at >= 0 && at <= now ? new Date(at) : null;
}

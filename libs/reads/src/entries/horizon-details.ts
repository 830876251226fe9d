import type { RetentionHorizon } from './event-source.js';

/** A retention horizon in the form that POSITION_COMPACTED errors report. */
export interface HorizonDetails {
  readonly index: number;
  /** An ISO 8601 time. */
  readonly at: string;
}

export const horizonDetails = ({ index, at }: RetentionHorizon): HorizonDetails => ({
  index,
  at: new Date(at).toISOString(),
});

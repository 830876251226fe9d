import { z } from 'zod';

// Fields that the request bodies of several administrative operations share.

export const partitionNumberSchema = z.int().min(0).max(1_000_000);

export const memberNameSchema = z
  .string()
  .regex(/^[A-Za-z0-9_-]{1,64}$/, 'must be 1 to 64 letters, digits, _ or -');

/**
 * Schema for the list of nodes that an operator chooses as a partition's voters. Null restores
 * automatic placement.
 */
export const pinnedVotersSchema = z.array(memberNameSchema).max(5).nullable();

/**
 * The order among the incarnations of a cluster. Every restore or recovery starts a new
 * incarnation. Restoring one backup twice gives two incarnations of which neither descends from the
 * other, so ancestry alone cannot say which one must stop.
 *
 * The id of a restored incarnation therefore carries its place in the order:
 *
 *     start time in ms (12 hex digits) · family (6 hex digits) · random (6 hex digits)
 *
 * All restored incarnations of one cluster have the same family, and among them the higher id is
 * the newer one. The order thus needs nothing but the ids, wherever they are stored or sent.
 *
 * The id of a cluster's first incarnation is only random, as are the ids that restores gave out
 * below feature level 3. These precede every ordered id of the same cluster.
 */

/** The parts of a restored incarnation's id. */
export interface RestoredIncarnation {
  /** Milliseconds since the epoch. */
  readonly startedAt: number;
  /** Six hex digits that identify the cluster across restores. */
  readonly family: string;
  /** Six hex digits that distinguish restores with the same start time. */
  readonly random: string;
}

/** An incarnation id, if it is known, and the ids of the incarnations from which it descends. */
export interface IncarnationLineage {
  readonly incarnation?: string | null;
  readonly former?: readonly string[];
}

const ORDERED_ID = /^([0-9a-f]{12})([0-9a-f]{6})([0-9a-f]{6})$/;

export const formatIncarnation = ({ startedAt, family, random }: RestoredIncarnation): string =>
  `${startedAt.toString(16).padStart(12, '0')}${family}${random}`;

/** Returns the parts of an id, or null if the id does not carry a place in the order. */
export function parseIncarnation(id: string): RestoredIncarnation | null {
  const match = ORDERED_ID.exec(id);
  if (match === null) return null;
  const [, time = '', family = '', random = ''] = match;
  return { startedAt: Number.parseInt(time, 16), family, random };
}

/**
 * Returns true if `one` is a newer incarnation of the same cluster than `other`, so that `other`
 * must not serve. Returns false for unknown ids and for unrelated clusters.
 *
 * A node of `other` stops at its start, or within about 2 seconds of reaching a node of `one`.
 */
export function supersedes(one: IncarnationLineage, other: IncarnationLineage): boolean {
  const { incarnation: id, former = [] } = one;
  const { incarnation: otherId, former: otherFormer = [] } = other;
  if (!otherId || id === otherId) return false;
  if (former.includes(otherId)) return true;
  if (!id || otherFormer.includes(id)) return false;
  const parts = parseIncarnation(id);
  if (parts === null) return false;
  const otherParts = parseIncarnation(otherId);
  if (otherParts === null) return otherFormer.some((ancestor) => former.includes(ancestor));
  return parts.family === otherParts.family && id > otherId;
}

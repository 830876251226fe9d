/**
 * Rules and formats are versioned by one number, the feature level: a place in this table, counted
 * from 1. What a program writes has the format of the level in force, whatever else it knows:
 * entries, images, digests, and what nodes say to each other.
 *
 * - Partition 0 says which level is in force. It is raised once all members know the next one, and
 *   never falls.
 * - Every entry carries the level at which it was proposed. A partition is at the highest level of
 *   its entries up to then, and decides by that: an old log replays under its own rules.
 * - A program that changes a rule or a format adds a line here, does as before below that level
 *   (`DecideContext.level`, `MachineState.level`), and brings golden files of it
 *   (`test/compatibility`).
 */
export type FeatureLevels = readonly string[];

/** What each level brought, in words for operators. */
export const FEATURE_LEVELS: FeatureLevels = [
  'the built-in kinds, kinds of applications, batches and leases',
  'undo, clusters that were restored, a note of the newest backup, who sent a command, and quotas',
];

/** From this level on a log may hold `SetRecord`. */
export const SET_RECORD_LEVEL = 2;

/**
 * From this level on each namespace has its own command ids, and an account of what is remembered:
 * nobody can use up another's.
 */
export const OWN_IDS_LEVEL = 2;

/** From this level on several changes of a batch that state the same record are one. */
export const JOINED_CHANGES_LEVEL = 2;

/** From this level on an entry may tell who was proved to have sent its command. */
export const PROVED_COMMAND_LEVEL = 2;

/** From this level on a partition keeps fewer outcomes in full: see `raiseLevel`. */
export const SMALLER_OUTCOMES_LEVEL = 2;

/** From this level on partition 0 knows what namespaces may take. */
export const QUOTAS_LEVEL = 2;

/** A newer program has written this: the present one must stop rather than misread it. */
export class UnreadableEntry extends Error {
  override readonly name: string = 'UnreadableEntry';

  /** `program`: the version of one that can read it, where that is known. */
  constructor(what: string, program = 'the program of the others (metactl cluster level)') {
    super(
      `this program cannot read ${what}, which a newer one wrote: upgrade this node to ${program}`,
    );
  }
}

/** The cluster is at a feature level above those that the program knows: in all its partitions. */
export class UnknownLevel extends UnreadableEntry {
  override readonly name = 'UnknownLevel';
}

/** Throws `UnknownLevel`. */
export function mustKnow(level: number, levels: FeatureLevels, program?: string): void {
  if (level <= levels.length) return;
  const what = `feature level ${level} (it knows levels up to ${levels.length})`;
  throw new UnknownLevel(what, program);
}

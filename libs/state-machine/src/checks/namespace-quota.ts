/**
 * What one namespace may take of what all share, so that it cannot harm the others. Below what a
 * node has; partition 0 may say otherwise for some, or for all.
 */
export interface NamespaceQuota {
  /** Records of all kinds, in each partition. */
  readonly records: number;
  /** What they take in memory, in each partition. */
  readonly recordBytes: number;
  /** Commands that a node works on at once; one of many bytes counts as several. */
  readonly commands: number;
  /** Commands that a node begins in a second; more wait for their turn. */
  readonly commandsPerSecond: number;
  /** Open watches of a node. */
  readonly watches: number;
  /** Watches and catch-ups of a node that read entries of long ago at once. */
  readonly replays: number;
  /**
   * Lists and searches of a node that hold a connection to its tables at once, and as many watches
   * that are sent their snapshot.
   */
  readonly lists: number;
}

export const DEFAULT_QUOTA: NamespaceQuota = {
  records: 1_000_000,
  recordBytes: 256 * 1024 * 1024,
  commands: 4_096,
  /** More than a node can do. */
  commandsPerSecond: 1_000_000,
  watches: 1_024,
  replays: 1,
  lists: 4,
};

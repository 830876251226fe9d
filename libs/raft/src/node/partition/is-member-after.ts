import type { LogIndex, NodeName } from '@metad/foundation';
import { namesNode, readStoredConfs } from '../../core/index.js';
import type { ConfAt, StoredLog } from '../../core/index.js';

/** What a replica knows about its partition's configurations. */
interface KnownLog {
  readonly stored: StoredLog;
  readonly commit: LogIndex;
  /** The configuration in effect in the running replica, or null if the replica is not open. */
  readonly latest: ConfAt | null;
}

/**
 * Returns true if a replica's log shows that `node` became a member again after `settledIndex`. The
 * partition's committed configuration at `settledIndex` must be one that does not name `node`.
 */
export function isMemberAfter(node: NodeName, settledIndex: LogIndex, log: KnownLog): boolean {
  const { stored, commit, latest } = log;
  if (Math.max(stored.lastIndex(), latest?.index ?? 0) <= settledIndex) return false;
  const confs = readStoredConfs(stored, stored.snapshot().conf).all;
  const atSettledIndex = confs.findLast(({ index }) => index <= settledIndex);
  // A log that still names the node at `settledIndex` differs from the committed log. Its later
  // entries come from a deposed leader, and would otherwise prevent the deletion for ever.
  const isUncommittedThere = commit < settledIndex && settledIndex <= stored.lastIndex();
  if (isUncommittedThere && atSettledIndex && namesNode(atSettledIndex.conf, node)) return false;
  return [...confs, ...(latest === null ? [] : [latest])].some(
    ({ index, conf }) => index > settledIndex && namesNode(conf, node),
  );
}

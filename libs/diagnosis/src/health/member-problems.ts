import type { NodeReport } from '@metad/contract/node-report';
import type { PartitionView } from '@metad/contract/status';

/**
 * Warns of the members that have not joined after a restore, a recovery, or `member add` or `replace`.
 * They have no replica, so no check would find them unreachable.
 */
export function findMissingMembers(
  reports: readonly NodeReport[],
  partitions: readonly PartitionView[],
): string[] {
  const system = partitions.find(({ partition }) => partition === 0);
  if (system === undefined) return [];
  // A replica that is behind may still expect a member that has since joined or been removed.
  const current = system.replicas.filter(({ state, lag }) => state !== null && lag === 0);
  const expected = reports
    .filter(({ node }) => node === system.leader || current.some((one) => one.node === node))
    .flatMap(({ facts }) => facts.expectedMembers);
  const missing = [...new Set(expected)].sort();
  if (missing.length === 0) return [];
  const joined = system.replicas.filter(({ node }) => !missing.includes(node)).length;
  const count = `only ${joined} of ${joined + missing.length} members ${joined === 1 ? 'has' : 'have'} joined`;
  const remedy =
    missing.length === 1
      ? 'with an empty data directory, or remove it'
      : 'with empty data directories, or remove them';
  return [`${count}: start ${missing.join(', ')} ${remedy} with metactl member remove`];
}

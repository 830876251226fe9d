import type { Replica } from './node-directory.js';
import { SourceError } from './source-error.js';

export const lastIndexOf = (replica: Replica): number => replica.log?.lastIndex ?? 0;
export const lastTermOf = (replica: Replica): number => replica.log?.lastTerm ?? 0;

/**
 * Returns the replica that would win an election: the one with the highest last term and, within
 * that term, the highest last index. Among a majority of intact logs, that replica has every
 * committed entry. Its whole log is used, because the commit index on disk lags behind the
 * acknowledged commands, even after a clean shutdown.
 */
export function chooseReplica(
  partition: number,
  voters: readonly string[],
  replicas: readonly Replica[],
): Replica {
  const intact = replicas.filter(({ node, damage }) => damage === null && voters.includes(node));
  const [chosen] = intact.sort(
    (a, b) => lastTermOf(b) - lastTermOf(a) || lastIndexOf(b) - lastIndexOf(a),
  );
  if (chosen === undefined || intact.length * 2 <= voters.length) {
    throw noMajorityError(partition, voters, replicas);
  }
  return chosen;
}

function noMajorityError(
  partition: number,
  voters: readonly string[],
  replicas: readonly Replica[],
): SourceError {
  const absent = voters.filter((voter) => !replicas.some(({ node }) => node === voter));
  const damaged = replicas.filter(({ damage }) => damage !== null);
  const sentences = [
    `partition ${partition} needs intact logs from a majority of its nodes ` +
      `(${voters.join(', ')}), because a minority may lack acknowledged commands`,
    ...damaged.map(({ node, damage }) => `The log of ${node} is damaged: ${damage}`),
    absent.length > 0
      ? `Add the data directory of ${absent.join(' or ')}`
      : 'Restore the damaged directories from a copy taken after the nodes had stopped',
  ];
  return new SourceError(damaged.length > 0 ? 'DAMAGED' : 'NO_MAJORITY', sentences.join('. '));
}

/** Throws if the files of `witness` prove that an entry after the chosen log was committed. */
export function assertNotBehind(partition: number, chosen: Replica, witness: Replica): void {
  const committed = [
    witness.log?.commitIndex ?? 0,
    ...witness.snapshotFiles.map(({ index }) => index),
    ...witness.archiveFiles.map(({ last }) => last),
  ].reduce((a, b) => Math.max(a, b));
  if (committed <= lastIndexOf(chosen)) return;
  throw new SourceError(
    'INCOMPLETE',
    `the directory of ${witness.node} shows that entry ${committed} of partition ${partition} was ` +
      `committed, but the intact logs end at entry ${lastIndexOf(chosen)}. Use complete copies ` +
      'of the directories, taken after all nodes had stopped',
  );
}

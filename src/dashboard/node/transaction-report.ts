import {
  maxTransactionPartsPerStatusReport,
  type NodeReport,
  type TransactionPartReport,
} from '@metad/contract/node-report';
import type { TransactionDriver } from '@metad/state-machine';
import type { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';

/** Younger transactions are in their ordinary course, and are not reported. */
const reportedAfterMs = 1_000;

/**
 * Reports the oldest open parts and commit records of a node's replicas. Followers report too,
 * because the partition of a stuck transaction may have no leader.
 */
export function reportTransactions(
  machines: Pick<PartitionStateMachines, 'localPartitions' | 'user'>,
  now: number,
  driver: Pick<TransactionDriver, 'awaitedPartition'>,
): Pick<NodeReport, 'transactions'> {
  const reports: TransactionPartReport[] = [];
  const isOld = ({ time }: { readonly time: number }): boolean => now - time >= reportedAfterMs;
  for (const partition of machines.localPartitions()) {
    const { transactions } = machines.user(partition);
    for (const part of transactions.openParts().filter(isOld)) {
      const { commandId, namespace, home, index, time } = part;
      const awaited = driver.awaitedPartition(partition, index);
      reports.push({
        partition,
        commandId,
        namespace,
        ageMs: Math.round(now - time),
        home: home?.partition ?? partition,
        homeIndex: home?.index ?? index,
        state: home === null ? 'undecided' : 'prepared',
        awaited: awaited === null ? [] : [awaited],
      });
    }
    for (const record of transactions.commitRecords().filter(isOld)) {
      const { commandId, namespace, part, others, time } = record;
      reports.push({
        partition,
        commandId,
        namespace,
        ageMs: Math.round(now - time),
        home: partition,
        homeIndex: part,
        state: 'committed',
        awaited: others.map((other) => other.partition),
      });
    }
  }
  reports.sort((a, b) => b.ageMs - a.ageMs).splice(maxTransactionPartsPerStatusReport);
  return reports.length === 0 ? {} : { transactions: reports };
}

import type { NodeReport, TransactionPartReport } from '../node-report/index.js';
import type { PartitionView } from './views.js';

export interface OpenTransactionView {
  readonly commandId: string;
  readonly namespace: string;
  readonly ageMs: number;
  /** `unknown` if the coordinating partition has aborted the transaction or did not report. */
  readonly state: 'undecided' | 'committed' | 'unknown';
  readonly waitingFor: readonly number[];
}

/** Combines the parts that the nodes have reported into transactions, oldest first. */
export function buildOpenTransactionViews(
  reports: readonly NodeReport[],
  partitions: readonly PartitionView[],
): OpenTransactionView[] {
  const views = new Map(partitions.map((view) => [view.partition, view]));
  const byTransaction = new Map<string, Parts>();
  for (const { node, transactions = [] } of reports) {
    for (const part of transactions) {
      if (node !== mostCurrentNode(views.get(part.partition))) continue;
      const name = `${part.home}/${part.homeIndex}`;
      byTransaction.set(name, [part, ...(byTransaction.get(name) ?? [])]);
    }
  }
  const lacksLeader = (partition: number): boolean => !views.get(partition)?.leader;
  return [...byTransaction.values()]
    .map((parts) => viewOf(parts, lacksLeader))
    .sort((a, b) => b.ageMs - a.ageMs);
}

type Parts = readonly [TransactionPartReport, ...TransactionPartReport[]];

/** A lagging replica still reports parts that its partition has resolved. */
const mostCurrentNode = (view: PartitionView | undefined): string | undefined =>
  view?.leader ?? [...(view?.replicas ?? [])].sort((a, b) => b.applied - a.applied)[0]?.node;

function viewOf(parts: Parts, lacksLeader: (partition: number) => boolean): OpenTransactionView {
  const [{ commandId, namespace, home }] = parts;
  const [state = 'unknown'] = parts.flatMap((part) =>
    part.state === 'prepared' ? [] : [part.state],
  );
  const prepared = parts.flatMap((part) => (part.state === 'prepared' ? [part.partition] : []));
  const awaited = parts.flatMap((part) => part.awaited);
  const causes = [
    [home, ...prepared, ...awaited].filter(lacksLeader),
    state === 'committed' ? prepared : [],
    awaited,
  ];
  const waitingFor = new Set(causes.find((cause) => cause.length > 0) ?? [home]);
  const ageMs = Math.max(...parts.map((part) => part.ageMs));
  return { commandId, namespace, ageMs, state, waitingFor: [...waitingFor].sort((a, b) => a - b) };
}

import { MetadError } from '@metad/contract';
import {
  CAPACITY_PHASES,
  capacityDemands,
  capacityPhaseOf,
  parentIdOf,
  type CapacityDemand,
} from './capacity-demands.js';
import type { PlannedChange } from './record-writer.js';
import { formatRecordName } from './stored-record.js';

/** Returns the stored value of a remainder, or Infinity if only the write can tell what fits. */
export type RemainderReader = (namespace: string, demand: CapacityDemand) => Promise<number>;

interface Write {
  readonly change: PlannedChange;
  readonly demands: readonly (CapacityDemand & { readonly balance: { free: number } })[];
}

interface WriteOrder {
  readonly ordered: readonly PlannedChange[];
  /** The changes that exceed a capacity even after all others. */
  readonly rejected: readonly { readonly change: PlannedChange; readonly error: MetadError }[];
}

/**
 * Simulates the remainders to find an order in which each change fits. `changes` must list parents
 * before children. Changes that take no capacity keep their order.
 */
export async function orderWrites(
  changes: readonly PlannedChange[],
  readRemainder: RemainderReader,
): Promise<WriteOrder> {
  const writes = await withDemands(changes, readRemainder);
  const unwritten = new Map(changes.map((change) => [formatRecordName(change.desired), change]));
  const isReady = ({ desired: { kind, namespace, data }, follows = '' }: PlannedChange) => {
    const parent = unwritten.get(`${kind.parent?.kind} ${namespace}/${parentIdOf(kind, data)}`);
    return parent?.outcome !== 'created' && !unwritten.has(follows);
  };
  const ordered: PlannedChange[] = [];
  const waiting = new Set<Write>();
  for (const phase of Object.values(CAPACITY_PHASES)) {
    for (const write of writes) if (capacityPhaseOf(write.demands) === phase) waiting.add(write);
    for (let count = Infinity; waiting.size < count;) {
      count = waiting.size;
      for (const write of waiting) {
        const { change, demands } = write;
        if (!isReady(change) || findShortage(write) !== undefined) continue;
        for (const { balance, amount } of demands) balance.free -= amount;
        ordered.push(change);
        waiting.delete(write);
        unwritten.delete(formatRecordName(change.desired));
      }
    }
  }
  const rejected = [...waiting].flatMap((write) => {
    const shortage = findShortage(write);
    if (shortage === undefined || !isReady(write.change)) return [];
    const { kind, id, remainder, field, amount, balance } = shortage;
    const message = `the change of ${field} needs ${amount} of ${remainder}, but ${kind} ${id} would have only ${balance.free}`;
    const error = new MetadError('RULE_VIOLATED', message, { rule: 'capacity', field });
    return [{ change: write.change, error }];
  });
  return { ordered, rejected };
}

/** Several fields of one record may consume the same remainder, so their demands are added. */
const findShortage = ({ demands }: Write): Write['demands'][number] | undefined =>
  demands
    .map((demand) => {
      const shared = demands.filter(({ balance }) => balance === demand.balance);
      return { ...demand, amount: shared.reduce((sum, { amount }) => sum + amount, 0) };
    })
    .find(({ amount, balance }) => amount > balance.free);

async function withDemands(
  changes: readonly PlannedChange[],
  readRemainder: RemainderReader,
): Promise<Write[]> {
  const balances = new Map<string, { free: number }>();
  const writes: Write[] = [];
  for (const change of changes) {
    const { kind, namespace } = change.desired;
    const demands = [];
    for (const demand of capacityDemands(kind, change.before?.data, change.after)) {
      const key = JSON.stringify([namespace, demand.kind, demand.id, demand.remainder]);
      const balance = balances.get(key) ?? { free: await readRemainder(namespace, demand) };
      balances.set(key, balance);
      demands.push({ ...demand, balance });
    }
    writes.push({ change, demands });
  }
  return writes;
}

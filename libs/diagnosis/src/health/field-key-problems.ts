import type { SecretStatusReply } from '@metad/contract';
import type { AdminRequester, Findings } from './findings.js';

/** The number of current values that each key seals, by the key's id. */
export type ValueCounts = ReadonlyMap<string, number>;

export const formatValueCount = (count: number): string =>
  `${count} ${count === 1 ? 'value' : 'values'}`;

export const describeNeededKey = (id: string, active: string | null, counts: ValueCounts): string =>
  id === active
    ? `the active field key ${id}`
    : `the field key ${id}, which seals ${formatValueCount(counts.get(id) ?? 0)}`;

/** Returns the ids of the active key and of the keys of current values. */
export const listNeededKeys = (active: string | null, counts: ValueCounts): string[] => [
  ...new Set([...(active === null ? [] : [active]), ...counts.keys()]),
];

/** Lists the members that have answered and lack a needed key. */
export function findMissingKeys(
  { active, members }: SecretStatusReply,
  counts: ValueCounts = new Map(),
): string[] {
  const needed = listNeededKeys(active, counts);
  return members.flatMap(({ node, keys }) =>
    needed
      .filter((id) => keys?.includes(id) === false)
      .map((id) => `${node} lacks ${describeNeededKey(id, active, counts)}`),
  );
}

/** A cluster without an active key has no secret fields, so its nodes need no key file. */
const findKeyFileErrors = ({ active, members }: SecretStatusReply): string[] =>
  members.flatMap(({ node, fileError }) =>
    active === null || fileError === undefined ? [] : [`on ${node}, ${fileError}`],
  );

/** Leaves out the active key, which `findMissingKeys` reports. */
const findMissingKeysOfValues = (
  { active, members }: SecretStatusReply,
  keysInUse: readonly string[],
): string[] =>
  [...new Set(keysInUse)].flatMap((id) => {
    const nodes = members
      .filter(({ keys }) => keys?.includes(id) === false)
      .map(({ node }) => node);
    if (id === active || nodes.length === 0) return [];
    return `the field key ${id} is missing on ${nodes.join(', ')}, although it seals current values`;
  });

/** Checks the members' keys for `check health`. A failed request is only a warning. */
export async function checkFieldKeys(
  requester: AdminRequester,
  leader: string | null,
  keysInUse: readonly string[] = [],
): Promise<Findings> {
  // The health check reports a missing leader and unreachable members by itself.
  if (leader === null) return { faults: [], warnings: [] };
  try {
    const status = await requester.admin(leader, 'secret', 'status');
    const missing = [...findMissingKeys(status), ...findMissingKeysOfValues(status, keysInUse)];
    return { faults: missing, warnings: findKeyFileErrors(status) };
  } catch (error) {
    const warning = `the field keys were not checked: ${(error as Error).message}`;
    return { faults: [], warnings: [warning] };
  }
}

// Checks of a cluster's state. Except for `checkLoginsClaimed`, they require that no part is open.
import { isDeepStrictEqual } from 'node:util';
import type { ActiveKinds } from '@metad/kinds/rules';
import {
  claimsOfRecord,
  encodeJsonLogEntry,
  type PartitionStateMachine,
} from '@metad/state-machine';
import { danglingRecords, MACHINE_CPU, nameOf, NAMESPACE, reservedCpu } from './model.js';
import { NODES, type SimulatedPartition } from './simulated-partition.js';
import { check, type World } from './world.js';

export const recordsOf = (machines: readonly PartitionStateMachine[], kind: string) =>
  machines.flatMap(({ records }) => [...records.records(kind)]);

export function checkCapacity(machines: readonly PartitionStateMachine[]) {
  const reservations = new Map(
    recordsOf(machines, 'reservation').map((one) => [nameOf(one), one.value]),
  );
  for (const { key, value } of recordsOf(machines, 'machine')) {
    const free = MACHINE_CPU - reservedCpu(reservations, key);
    check(free >= 0 && value['freeCpu'] === free, 'capacity: wrong remainder', { value, free });
  }
}

/** Checks that the claims and their holders are those of the values under the constraints in effect. */
export function checkClaims(machines: readonly PartitionStateMachine[]) {
  const values = machines
    .flatMap(({ records, kinds }) =>
      [...records.records()].flatMap((record) =>
        claimsOfRecord(record, kinds.registry.kind(record.kind)!.declaration.uniqueInNamespace),
      ),
    )
    .map(({ id, holder }) => [id, holder]);
  const claims = recordsOf(machines, '_unique').map(({ key, value }) => [key, value['holder']]);
  check(isDeepStrictEqual(claims.sort(), values.sort()), 'claims: they differ from the values', {
    claims,
    values,
  });
}

export const targetKindsOf = ({ declarations }: ActiveKinds) =>
  declarations.flatMap(({ references = [] }) => references.map(({ kind }) => kind));

export function checkRestoredReferences(machines: readonly PartitionStateMachine[]) {
  const records = machines.flatMap((machine) => [...machine.records.records()]);
  const state = new Map(records.map((record) => [nameOf(record), record.value]));
  const dangling = danglingRecords(state, targetKindsOf(machines[0]!.kinds));
  check(dangling.length === 0, 'restore: a reference dangles', dangling);
}

/** Checks that each login has its claim, unless an open part locks the record or the claim. */
export function checkLoginsClaimed(machines: readonly PartitionStateMachine[]) {
  for (const user of recordsOf(machines, 'user')) {
    for (const { id, holder } of claimsOfRecord(user, [['login']])) {
      const isClaimed = machines.some(
        ({ records, transactions }) =>
          records.get('_unique', NAMESPACE, id)?.value['holder'] === holder ||
          transactions.partLocking(NAMESPACE, id) !== null ||
          transactions.partChanging('user', NAMESPACE, user.key) !== null,
      );
      check(isClaimed, 'claims: a value has none', user);
    }
  }
}

/** Checks that neither the log nor the state has a value that a step wrote to another partition. */
export async function checkNoForeignValues({ id, log, committed }: SimulatedPartition) {
  const stored = log.map(({ data }) => data);
  const snapshot = committed.capture();
  for await (const chunk of snapshot.chunks()) stored.push(Buffer.from(chunk));
  snapshot.release();
  const found = new RegExp(`tag-of-(?!${id})[\\d-]+`).exec(
    Buffer.concat(stored).toString('latin1'),
  );
  check(found === null, 'isolation: a partition holds a foreign value', { id, found });
}

/** Checks that replicas which have loaded snapshots reach the state that the log alone produces. */
export async function checkReplicas(world: World, partition: SimulatedPartition) {
  partition.commit(encodeJsonLogEntry('digest', world.stamp(), { agreed: null }));
  for (const node of NODES.filter((one) => partition.replicas[one]!.appliedIndex() > 0)) {
    await partition.catchUp(node, false);
    const marks = [partition.replicas[node]!.mark, partition.committed.mark];
    check(isDeepStrictEqual(marks[0], marks[1]), 'snapshots: replicas differ', marks);
  }
}

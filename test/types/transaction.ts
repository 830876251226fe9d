// Tests the types of transactions. This file is only compiled.
import type { CommandBus } from '@nestjs/cqrs';
import {
  ResourceKind,
  type ElectionHandler,
  type KindRecord,
  type Lock,
  type MetadClient,
  type RecordBody,
  type TransactionStep,
} from '@metad/client';
import { Transaction } from '@metad/client/cqrs';
import { MachineKind, ReservationKind, WorkloadKind } from './control-plane-kinds.js';

type Machine = KindRecord<typeof MachineKind> | null;
type Workload = KindRecord<typeof WorkloadKind> | null;

declare const metad: MetadClient;
declare const bus: CommandBus;
declare const ids: string[];
const machines = metad.kind(MachineKind).steps;
const workloads = metad.kind(WorkloadKind).steps;
const put = machines.put({ machine: 'm1', cpu: 1 });

metad.reconcile(
  WorkloadKind,
  { name: 'scheduler' },
  {
    async reconcile({ data: { tenantId, name, cpu } }, { unchanged }) {
      const resource = { tenantId, resourceId: name, node: 'm1' };
      await metad.transaction([
        unchanged,
        metad.kind(ReservationKind).steps.put({ machine: 'm1', slot: 1, cpu }),
        metad.kind(ResourceKind).steps.put(resource, { expect: { absent: true } }),
      ]);
    },
  },
);

export async function reads({ held }: Awaited<ReturnType<MetadClient['lock']>>): Promise<void> {
  const both = await metad.transaction([held, machines.get('m1'), workloads.get('a/b')]);
  void (both.reads satisfies readonly [Machine, Workload]);
  // @ts-expect-error The record may not exist.
  void both.reads[0].data;
  // @ts-expect-error The second record is a workload.
  void both.reads[1]?.data.freeCpu;
  // @ts-expect-error Only get steps have results.
  void both.reads[2];

  const many = await metad.transaction([
    workloads.get('a/b'),
    ...ids.map((id) => machines.get(id)),
  ]);
  void (many.reads satisfies readonly [Workload, ...Machine[]]);

  const written = await metad.transaction([...ids.map(() => put), machines.get('m1')]);
  void written.reads?.[0]?.data.freeCpu;
  // @ts-expect-error The retry of a transaction that writes has no reads.
  void written.reads[0];

  const either = await metad.transaction([
    ids[0] ? held : machines.get('m1'),
    workloads.get('a/b'),
  ]);
  // @ts-expect-error The first result may be of either kind.
  void either.reads[0]?.data.freeCpu;

  const collected: TransactionStep[] = [put, machines.get('m1'), machines.update('m2', (m) => m)];
  void (await metad.transaction(collected)).reads?.[0]?.version;
  const plain = await metad.transaction([{ command: 'get', data: { kind: 'tenant', id: 'a' } }]);
  void (plain.reads satisfies readonly [RecordBody | null]);

  const sent = await bus.execute(new Transaction([machines.get('m1')], { namespace: 'prod' }));
  void (sent.reads satisfies readonly [Machine]);
  // @ts-expect-error A field is misspelt.
  void sent.reads[0]?.data.freeCPU;
}

export async function mistakes(): Promise<void> {
  // @ts-expect-error A batch cannot read.
  await metad.batch([machines.get('m1')]);
  // @ts-expect-error A batch cannot update.
  await metad.batch([machines.update('m1', (data) => data)]);
  // @ts-expect-error A field is misspelt.
  machines.update('m1', (data) => ({ ...data, cpus: 1 }));
  // @ts-expect-error Conditions belong to the steps.
  await metad.transaction([put], { expect: { version: 1 } });
  // @ts-expect-error This call sends a command, and builds no step.
  await metad.transaction([metad.kind(MachineKind).delete('m1')]);
}

metad.elect('billing', {}, ({ held }) => metad.transaction([held, put]));
metad.shards({ map: 'm', service: 's', instance: 'i' }, ({ held }) =>
  metad.transaction([held, put]),
);

// The tests of programs for release 0.3 build these values without `held`.
export function withoutHeld(handler: ElectionHandler, signal: AbortSignal): Lock {
  metad.elect('billing', {}, handler);
  handler({ fence: 1, signal });
  return { name: 'a', owner: 'b', fence: 1, signal, release: async () => {} };
}

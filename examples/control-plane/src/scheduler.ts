import { ResourceKind } from '@metad/client';
import type { KindRecord, MetadClient, ReconcileContext, ReconcileResult } from '@metad/client';
import { InjectMetadataClient } from '@metad/client/nest';
import { Reconciler } from '@metad/client/nest/coordination';
import { Cloud } from './cloud.js';
import { MachineKind, ReservationKind, WorkloadKind } from './metad-kinds.js';

type Machine = KindRecord<typeof MachineKind>;
type Workload = KindRecord<typeof WorkloadKind>;
type Result = ReconcileResult<typeof WorkloadKind>;

const fits = ({ data: { cpu, memory } }: Workload, { data }: Machine): boolean =>
  !data.draining && data.freeCpu >= cpu && data.freeMemory >= memory;

@Reconciler(WorkloadKind, {
  name: 'scheduler',
  finalizer: 'placement',
  concurrency: 512,
  ttlMs: 5_000,
  freeze: true, // Each call reads all machines, which would otherwise be copied.
  indexes: { phase: ({ data }) => data.status?.phase, machine: ({ data }) => data.status?.machine },
  watches: [
    {
      // A machine that gains room wakes the waiting workloads that fit.
      kind: MachineKind,
      map: (machine, before, workloads) => {
        if (!machine) return [];
        const { freeCpu = 0, freeMemory = 0 } = before?.data.draining === false ? before.data : {};
        if (machine.data.freeCpu <= freeCpu && machine.data.freeMemory <= freeMemory) return [];
        return workloads.by('phase', 'waiting').filter((workload) => fits(workload, machine));
      },
    },
    {
      // A machine that starts or stops draining wakes its own workloads.
      kind: MachineKind,
      map: (machine, before, workloads) =>
        machine && machine.data.draining !== before?.data.draining
          ? workloads.by('machine', machine.id)
          : [],
    },
  ],
})
export class Scheduler {
  constructor(
    @InjectMetadataClient() private readonly metad: MetadClient,
    private readonly cloud: Cloud,
  ) {}

  async reconcile(workload: Workload, context: ReconcileContext): Promise<Result> {
    const machines = context.cache(MachineKind);
    const from = (await this.metad.kind(ResourceKind).find(workload.id))?.data.node;
    let to = from;
    if (!from || machines.get(from)?.data.draining) {
      const all = [...machines.all()];
      const start = Math.floor(Math.random() * all.length);
      to = all.find((machine, at) => at >= start && fits(workload, machine))?.id;
      to ??= all.find((machine) => fits(workload, machine))?.id;
      if (to) {
        const steps = [context.unchanged, ...this.steps(workload, from, to)];
        await this.metad.transaction(steps, { brief: true });
      }
    }
    const machine = to ?? from;
    if (machine) await this.cloud.provision(workload.id, machine, context.fence);
    if (!to) return { status: { phase: 'waiting', machine, reason: 'no machine has room' } };
    return { status: { phase: 'running', machine } };
  }

  async finalize({ id, data }: Workload, { unchanged, fence }: ReconcileContext): Promise<void> {
    await this.cloud.provision(id, null, fence);
    const resource = await this.metad.kind(ResourceKind).find(id);
    if (!resource) return;
    await this.metad.transaction([
      unchanged,
      this.metad.kind(ReservationKind).steps.delete({ ...data, machine: resource.data.node }),
      this.metad.kind(ResourceKind).steps.delete(id),
    ]);
  }

  private steps({ data }: Workload, from: string | undefined, to: string) {
    const { tenantId, name, cpu, memory } = data;
    const reservations = this.metad.kind(ReservationKind).steps;
    const resources = this.metad.kind(ResourceKind).steps;
    return [
      resources.put(
        { tenantId, resourceId: name, node: to },
        { expect: from ? { node: from } : { absent: true } },
      ),
      this.metad.kind(MachineKind).steps.check(to, { draining: false }),
      reservations.put({ machine: to, tenantId, name, cpu, memory }),
      ...(from ? [reservations.delete({ machine: from, tenantId, name })] : []),
    ];
  }
}

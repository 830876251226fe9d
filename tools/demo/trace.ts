import { seededRandom } from '@metad/foundation';

type Size = { readonly cpu: number; readonly memory: number };
export type Machine = Size & { readonly machine: string };
export type Workload = Size & { readonly tenantId: string; readonly name: string };

export interface Task {
  readonly workload: Workload;
  readonly createdAt: number;
  /** Null if the task outlasts the trace. */
  readonly deletedAt: number | null;
}

/** The machines of a cluster and its tasks, in order of creation. Times only give an order. */
export interface Trace {
  readonly machines: readonly Machine[];
  readonly tasks: readonly Task[];
}

/** Generates five tasks per machine. The first task fits no machine, and about a quarter end. */
export function generateTrace(machines: number, tenants: number): Trace {
  const random = seededRandom(1);
  const sizeOf = (cpu: number): Size => ({ cpu, memory: cpu * 4 });
  return {
    machines: Array.from({ length: machines }, (_, at) => ({
      machine: `m${at + 1}`,
      ...sizeOf(32 << random.below(2)),
    })),
    tasks: Array.from({ length: machines * 5 }, (_, at) => ({
      workload: {
        tenantId: `t${(at % tenants) + 1}`,
        name: `w${at + 1}`,
        ...sizeOf(at === 0 ? 100 : 1 + random.below(12)),
      },
      createdAt: at,
      deletedAt: at % 4 === 3 ? at + 1 + random.below(machines) : null,
    })),
  };
}

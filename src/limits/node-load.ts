import { Inject, Injectable } from '@nestjs/common';
import type { Clock } from '@metad/foundation';
import { CLOCK } from '../common/tokens.js';
import type { MetricDefinitions } from '../telemetry/metrics-registry.js';
import { ResourceLoad } from './resource-load.js';

/** A node's resources, with the `cost` of each. */
const RESOURCE_COSTS = {
  commands: 1,
  renewals: 1,
  queries: 1,
  /** A list from its arrival to its reply. It counts under `lists` only while it has a connection. */
  'list queries': 4,
  lists: 1,
  /** A list while it waits for the turn in which its page is read from memory. */
  pages: 1,
  watches: 1,
  snapshots: 1,
  replays: 1,
};

export type ResourceName = keyof typeof RESOURCE_COSTS;

/** The load on each of this node's resources. */
@Injectable()
export class NodeLoad {
  private readonly resources = new Map<ResourceName, ResourceLoad>();

  constructor(@Inject(CLOCK) private readonly clock: Pick<Clock, 'monotonic'>) {}

  on(name: ResourceName): ResourceLoad {
    const load =
      this.resources.get(name) ?? new ResourceLoad(name, this.clock, RESOURCE_COSTS[name]);
    this.resources.set(name, load);
    return load;
  }

  get metrics(): MetricDefinitions {
    const namespaces = () =>
      [...this.resources].flatMap(([name, { refusals }]) =>
        Array.from(refusals, ([namespace, byLimit]) => ({ name, namespace, byLimit })),
      );
    return {
      'metad_refusals_total{share,namespace,limit}': [
        'Requests that this node refused with `OVERLOADED` or `RATE_LIMITED`, for the first 50 namespaces; the rest count as `_other`.',
        () =>
          namespaces().flatMap(({ name, namespace, byLimit }) =>
            Array.from(byLimit, (row) => [name, namespace, ...row] as const),
          ),
      ],
    };
  }
}

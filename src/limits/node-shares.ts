import { Inject, Injectable } from '@nestjs/common';
import type { NamespaceQuota } from '@metad/state-machine';
import type { Clock } from '@metad/foundation';
import { CLOCK } from '../common/tokens.js';
import { Pace } from './pace.js';
import { Shares } from './shares.js';
import type { Readings } from '../telemetry/metrics.js';

/** Looks up the quota that currently applies to a namespace. */
interface QuotaSource {
  of(namespace: string): NamespaceQuota;
}

/** Injection token for the `QuotaSource`. */
export const QUOTA_SOURCE = Symbol('QuotaSource');

/** What this node has for all namespaces, and how much of it each may take at once. */
@Injectable()
export class NodeShares {
  private readonly opened: Shares[] = [];

  constructor(
    @Inject(QUOTA_SOURCE) private readonly quotas: QuotaSource,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  /** `quota` limits each namespace, `max` all together. */
  open(name: string, quota: keyof NamespaceQuota, max: number): Shares {
    const shares = new Shares({ name, quota, of: this.limit(quota), max }, this.clock);
    this.opened.push(shares);
    return shares;
  }

  /** `quota` says how many a namespace may begin in a second. */
  pace(name: string, quota: keyof NamespaceQuota): Pace {
    return new Pace({ name, quota, of: this.limit(quota) }, this.clock);
  }

  private limit(quota: keyof NamespaceQuota): (namespace: string) => number {
    return (namespace) => this.quotas.of(namespace)[quota];
  }

  get readings(): Readings {
    const rows = (read: (shares: Shares) => Iterable<readonly [string, number]>) => () =>
      this.opened.flatMap((one) => Array.from(read(one), (row) => [one.name, ...row] as const));
    return {
      'metad_namespace_in_use{share,namespace}': [
        'What namespaces have of this node now: the 50 that have most, others as `_other`.',
        rows((shares) => shares.inUse()),
      ],
      'metad_namespace_refused_total{share,namespace}': [
        'Requests refused because a share was used up; after 50 namespaces, others as `_other`.',
        rows((shares) => shares.refused()),
      ],
    };
  }
}

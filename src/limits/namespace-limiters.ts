import { Inject, Injectable } from '@nestjs/common';
import type { NamespaceQuota } from '@metad/state-machine';
import type { Clock } from '@metad/foundation';
import { CLOCK } from '../common/tokens.js';
import { NodeLoad, type ResourceName } from './node-load.js';
import { RateLimiter } from './rate-limiter.js';
import { ConcurrencyLimiter } from './concurrency-limiter.js';
import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

/** Looks up the quota that currently applies to a namespace. */
interface QuotaSource {
  of(namespace: string): NamespaceQuota;
}

/** Injection token for the `QuotaSource`. */
export const NAMESPACE_QUOTA_SOURCE_TOKEN = Symbol('QuotaSource');

/**
 * Creates this node's per-namespace concurrency limiters and rate limiters from the quotas, and
 * reports their metrics.
 */
@Injectable()
export class NamespaceLimiters {
  private readonly opened: ConcurrencyLimiter[] = [];

  constructor(
    @Inject(NAMESPACE_QUOTA_SOURCE_TOKEN) private readonly quotas: QuotaSource,
    @Inject(CLOCK) private readonly clock: Clock,
    private readonly nodeLoad: NodeLoad,
  ) {}

  /**
   * Creates a concurrency limiter. The quota field `quota` limits each namespace, and `max` limits
   * all of them together. No namespace gets more than `shareMax`, whatever its quota.
   */
  open(
    name: ResourceName,
    quota: keyof NamespaceQuota,
    max: number,
    shareMax = Infinity,
  ): ConcurrencyLimiter {
    const of = (namespace: string): number => Math.min(shareMax, this.quotas.of(namespace)[quota]);
    const limiter = new ConcurrencyLimiter(this.nodeLoad.on(name), { quota, of, max }, this.clock);
    this.opened.push(limiter);
    return limiter;
  }

  /** Creates a concurrency limiter that limits a namespace only after `narrow`. */
  openWithoutQuota(name: ResourceName): ConcurrencyLimiter {
    const limits = { quota: name, of: () => Infinity, max: Infinity };
    return new ConcurrencyLimiter(this.nodeLoad.on(name), limits, this.clock);
  }

  /**
   * Creates a rate limiter. The quota field `quota` gives the operations per second that a
   * namespace may start.
   */
  createRateLimiter(name: ResourceName, quota: keyof NamespaceQuota): RateLimiter {
    const of = (namespace: string): number => this.quotas.of(namespace)[quota];
    return new RateLimiter(this.nodeLoad.on(name), { quota, of }, this.clock);
  }

  get metrics(): MetricDefinitions {
    const rows =
      (read: (limiter: ConcurrencyLimiter) => Iterable<readonly [string, number]>) => () =>
        this.opened.flatMap((one) =>
          Array.from(read(one), (row) => [one.load.name, ...row] as const),
        );
    return {
      'metad_namespace_in_use{share,namespace}': [
        'Concurrency slots in use on this node, for the 50 busiest namespaces; the rest count as `_other`.',
        rows((limiter) => limiter.inUse()),
      ],
      'metad_namespace_refused_total{share,namespace}': [
        'The part of `metad_refusals_total` that the concurrency limits cause.',
        rows((limiter) => limiter.refusals),
      ],
      ...this.nodeLoad.metrics,
    };
  }
}

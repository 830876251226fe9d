import type { LoggerService } from '@nestjs/common';
import { formatMultiPartitionPosition, parseLogPosition } from '@metad/contract';
import type { BackoffOptions } from '@metad/foundation';
import { systemClock } from '@metad/wire';
import type { WatchRequestSender } from '../client-roles.js';
import { Outage } from '../watch/outage.js';
import { OutageMonitor } from '../watch/outage-monitor.js';
import { WATCH_REQUEST } from '../watch/watch-wire.js';
import type { ModelDefinition } from './model-definition.js';

interface Dependencies {
  readonly model: ModelDefinition;
  readonly client: WatchRequestSender;
  readonly logger: Pick<LoggerService, 'warn' | 'error'>;
  readonly backoff: BackoffOptions;
  readonly signal: AbortSignal;
}

/** While its watch is not live, a model asks for the unavailable partitions at least this often. */
const probeIntervalMsMax = 3_000;
const probesPerBackoff = 3;

/**
 * Knows which partitions are unavailable to one instance of a model with `over`.
 *
 * The live tables and the readiness of an isolated model omit those partitions, whose indexes stay in the
 * checkpoint. A job never omits one, because its result claims that an absent record does not exist.
 */
export class ModelPartitions {
  /** The watch that registers the model. Unlike that of a feed, it is also open on an instance that stands by. */
  registration: { standing(): { readonly live: boolean } } | null = null;
  private readonly monitor: OutageMonitor;
  private readonly listeners: (() => void)[] = [];

  constructor(private readonly dependencies: Dependencies) {
    const { client, backoff } = dependencies;
    this.monitor = new OutageMonitor({
      clock: systemClock,
      intervalMs: Math.min(backoff.capMs / probesPerBackoff, probeIntervalMsMax),
      send: (request) => client[WATCH_REQUEST](request),
      isLive: () => this.registration?.standing().live === true,
      onProbed: (outage, before) => this.announce(outage, before),
    });
  }

  get unavailable(): readonly number[] {
    return this.monitor.outage.partitions;
  }

  /** The partitions that the live tables and the readiness do without. */
  get omitted(): Outage {
    return this.dependencies.model.isolate === true ? this.monitor.outage : Outage.NONE;
  }

  /** Probes until the model stops. */
  start(): void {
    const { model, logger, signal } = this.dependencies;
    if (model.over === undefined) return;
    this.monitor.run(signal).catch((error: unknown) => {
      logger.error(`${model.title} no longer looks for unavailable partitions: ${String(error)}`);
    });
  }

  onChange(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** Removes the omitted partitions from a position, unless they can have records of the namespace. */
  narrowPosition(position: string, namespace: string): string {
    const { omitted } = this;
    if (omitted.isEmpty || omitted.mayHoldPartOf(namespace)) return position;
    const { incarnation, indexes } = parseLogPosition(position);
    const kept = [...indexes].filter(([partition]) => !omitted.partitions.includes(partition));
    return formatMultiPartitionPosition(incarnation, kept) || position;
  }

  private announce(outage: Outage, before: Outage): void {
    const { model, logger } = this.dependencies;
    if (!before.covers(outage)) {
      const consequence = model.isolate
        ? 'serves only the namespaces of the other partitions, and its jobs wait'
        : 'waits with its start and its jobs. With the option isolate, it would start for the other namespaces';
      logger.warn(outage.toError(`${model.title} ${consequence}`).message);
    }
    if (!outage.equals(before)) for (const listener of this.listeners) listener();
  }
}

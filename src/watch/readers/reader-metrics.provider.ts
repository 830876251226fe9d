import { Injectable, type OnModuleInit } from '@nestjs/common';
import type { ReaderStatus } from '@metad/contract';
import { NamedReaders } from '@metad/state-machine';
import { MetricsRegistry, type MetricDefinitions } from '../../telemetry/metrics-registry.js';

/** Clients choose the names, so the number of series needs a limit. */
const seriesMax = 256;
const STATES = ['current', 'behind', 'missing'] as const;

type Series = readonly [namespace: string, kind: string, reader: string, seconds: number];

export const readerMetrics = (readers: () => readonly ReaderStatus[]): MetricDefinitions => ({
  'metad_readers{state}': [
    'Instances of named readers in the partitions that this node leads.',
    () => {
      const all = readers();
      return STATES.map((state) => [state, all.filter((one) => one.state === state).length]);
    },
  ],
  'metad_reader_behind_seconds{namespace,kind,reader}': [
    `Time since the slowest instance of a named reader was current. Only the ${seriesMax} highest series.`,
    () => selectFurthestBehind(readers()),
  ],
});

function selectFurthestBehind(readers: readonly ReaderStatus[]): Iterable<Series> {
  const series = new Map<string, Series>();
  const furthestFirst = readers.toSorted((a, b) => b.behindMs - a.behindMs);
  for (const { namespace, kind, reader, behindMs } of furthestFirst) {
    const key = `${namespace}/${kind}/${reader}`;
    if (!series.has(key)) series.set(key, [namespace, kind, reader, behindMs / 1_000]);
    if (series.size === seriesMax) break;
  }
  return series.values();
}

/** Registers the metrics of named readers. Only the leader of a reader's partition reports it. */
@Injectable()
export class ReaderMetricsProvider implements OnModuleInit {
  constructor(
    private readonly metrics: MetricsRegistry,
    private readonly readers: NamedReaders,
  ) {}

  onModuleInit(): void {
    this.metrics.expose(readerMetrics(() => this.readers.describeLed()));
  }
}

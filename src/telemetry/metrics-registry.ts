import { Inject, Injectable } from '@nestjs/common';
import { Counter, Gauge, Registry, type Metric } from 'prom-client';
import { FixedBucketHistogram } from '@metad/foundation';
import { registerDefaultMetrics } from './default-metrics.js';
import { RecentSum } from './recent-sum.js';
import { RequestOutcomeCounter } from './request-outcome-counter.js';

/**
 * One sample of a metric: the label values, in the order in which the metric's name lists them,
 * followed by the value.
 */
type Row = readonly [...labels: string[], value: number];

/**
 * Definitions of Prometheus metrics whose values are read from a component at each scrape. Each key
 * gives a metric's name and labels, as in `metad_requests_total{kind}`. A name that ends in
 * `_total` defines a counter; any other name defines a gauge.
 */
export type MetricDefinitions = Readonly<
  Record<string, readonly [help: string, read: () => number | Iterable<Row>]>
>;

/**
 * Defines several metrics that each read one value from the same statistics object. `source` is
 * called once per metric at each scrape.
 */
export const defineMetricsFromStatistics = <Source>(
  source: () => Source,
  rows: Readonly<Record<string, readonly [string, (of: Source) => number | Iterable<Row>]>>,
): MetricDefinitions =>
  Object.fromEntries(
    Object.entries(rows).map(([name, [help, read]]) => [name, [help, () => read(source())]]),
  );

/** The labels that every metric of this node carries. */
interface DefaultLabels {
  readonly node: string;
  readonly cluster: string;
}

/** A request counts for at least this time, because its duration omits the wait for the event loop. */
const requestMsMin = 10;

/** Injection token for the `DefaultLabels`. */
export const DEFAULT_LABELS = Symbol('DefaultLabels');

/**
 * The registry of all metrics that `/metrics` serves. Names follow the Prometheus conventions: base
 * units, and `_total` for counters. Handling a request only updates plain counters; labels and text
 * are built at scrape time.
 */
@Injectable()
export class MetricsRegistry {
  readonly registry = new Registry();
  private readonly commands = new RequestOutcomeCounter();
  private readonly queries = new RequestOutcomeCounter();
  private readonly requestMs = new RecentSum();
  private readonly commandSeconds = new FixedBucketHistogram(
    'metad_command_duration_seconds',
    'Time from the arrival of a command at the leader to its reply.',
  );
  private readonly querySeconds = new FixedBucketHistogram(
    'metad_query_duration_seconds',
    'Time from the arrival of a query at this node to its reply.',
  );

  constructor(@Inject(DEFAULT_LABELS) { node, cluster }: DefaultLabels) {
    this.registry.setDefaultLabels({ node, cluster });
    registerDefaultMetrics(this.registry);
    this.expose({
      'metad_commands_total{command,outcome}': [
        'Commands that this node completed as leader, by outcome or error code. Those refused during a pause count as `paused`.',
        () => this.commands.rows(),
      ],
      'metad_queries_total{query,outcome}': [
        'Queries answered by this node, by `ok` or error code.',
        () => this.queries.rows(),
      ],
    });
    for (const histogram of [this.commandSeconds, this.querySeconds]) {
      // The cast is safe, because the Prometheus registry only reads `name` and calls `get`.
      this.registry.registerMetric(histogram as unknown as Metric);
    }
  }

  /** Counts a command and records its duration. `startedAt` is a `performance.now()` value. */
  commandAnswered(command: string, outcome: string, startedAt: number): void {
    this.commands.add(command, outcome);
    this.observe(this.commandSeconds, startedAt);
  }

  queryAnswered(query: string, outcome: string, startedAt: number): void {
    this.queries.add(query, outcome);
    this.observe(this.querySeconds, startedAt);
  }

  /** Sums up the durations of the commands and queries that ended in the last half to whole second. */
  recentRequestMs(): number {
    return this.requestMs.read(performance.now());
  }

  /** Registers metrics whose values a component keeps itself. */
  expose(definitions: MetricDefinitions): void {
    for (const [described, [help, read]] of Object.entries(definitions)) {
      const [name = '', ...labelNames] = described.split(/[{},]/).filter((word) => word !== '');
      const options = { name, help, labelNames, registers: [this.registry] };
      const eachRow = (record: (labels: Record<string, string>, value: number) => void): void => {
        const found = read();
        for (const row of typeof found === 'number' ? [[found] as const] : found) {
          const labels = labelNames.map((label, at) => [label, row[at]] as const);
          record(Object.fromEntries(labels) as Record<string, string>, row.at(-1) as number);
        }
      };
      if (name.endsWith('_total')) {
        const counter: Counter = new Counter({
          ...options,
          collect: () => {
            counter.reset();
            eachRow((labels, value) => counter.inc(labels, value));
          },
        });
        continue;
      }
      const gauge: Gauge = new Gauge({
        ...options,
        collect: () => {
          gauge.reset();
          // A reset sets a gauge without labels to 0, but a metric without rows must be absent.
          if (labelNames.length === 0) gauge.remove();
          eachRow((labels, value) => gauge.set(labels, value));
        },
      });
    }
  }

  private observe(durations: FixedBucketHistogram, startedAt: number): void {
    const now = performance.now();
    durations.observe((now - startedAt) / 1_000);
    this.requestMs.add(now, Math.max(now - startedAt, requestMsMin));
  }
}

import { Injectable, type OnModuleInit } from '@nestjs/common';
import type { ReadModelSummary } from '@metad/contract';
import { RegisteredModels } from '@metad/state-machine';
import { MetricsRegistry, type MetricDefinitions } from '../../telemetry/metrics-registry.js';

/** Clients choose the names, so the number of series needs a limit. */
const seriesMax = 256;
const STATES = ['building', 'following', 'rebuilding', 'failing', 'waiting', 'missing'] as const;

/** Several databases may have the same version. The one that is furthest behind then gives the series. */
function selectSeries(models: readonly ReadModelSummary[]): ReadModelSummary[] {
  const series = new Map<string, ReadModelSummary>();
  for (const model of models.toSorted((a, b) => b.behindMs - a.behindMs)) {
    const key = `${model.namespace}/${model.name}/${model.version}`;
    if (!series.has(key) && series.size < seriesMax) series.set(key, model);
  }
  return [...series.values()];
}

export const readModelMetrics = (models: () => readonly ReadModelSummary[]): MetricDefinitions => ({
  'metad_read_models{state}': [
    "Versions of applications' read models in the partitions that this node leads.",
    () => {
      const all = models();
      return STATES.map((state) => [state, all.filter((one) => one.state === state).length]);
    },
  ],
  'metad_read_model_behind_seconds{namespace,model,version}': [
    `Time since the tables of a running read model were current. Only the ${seriesMax} highest series.`,
    () =>
      selectSeries(models().filter(({ state }) => state !== 'missing')).map(
        ({ namespace, name, version, behindMs }) => [
          namespace,
          name,
          String(version),
          behindMs / 1_000,
        ],
      ),
  ],
  'metad_read_model_problem{namespace,model,version,problem}': [
    `1 while a read model has been \`failing\`, \`waiting\`, \`behind\` or \`missing\` for over a minute, or \`differs\` after a verification. At most ${seriesMax} series.`,
    () =>
      selectSeries(models().filter(({ problem }) => problem !== null)).map(
        ({ namespace, name, version, problem }) => [
          namespace,
          name,
          String(version),
          String(problem),
          1,
        ],
      ),
  ],
});

/** Registers the metrics of read models. Only the leader of a model's partition reports it. */
@Injectable()
export class ReadModelMetricsProvider implements OnModuleInit {
  constructor(
    private readonly metrics: MetricsRegistry,
    private readonly models: RegisteredModels,
  ) {}

  onModuleInit(): void {
    this.metrics.expose(readModelMetrics(() => this.models.describeLed()));
  }
}

export { MetadHealthIndicator } from './metad-health.indicator.js';
export type {
  CacheCheckOptions,
  MetadHealthResult,
  PingCheckOptions,
  ReadModelCheckOptions,
} from './metad-health.indicator.js';

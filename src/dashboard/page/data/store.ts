import type { ClusterStatusSnapshot } from '../../cluster/snapshot.js';
import type { EventSourceMessage } from 'eventsource-parser';
import { mergeRecentCommands } from './newest-commands.js';

/**
 * Maximum number of recent successful commands that the dashboard keeps in the browser. Rejected
 * commands are counted separately.
 */
const commandsMax = 400;
const refusalsMax = 200;
/** Number of commit rate samples (one per second) kept for the sparkline. */
export const commitRateSamplesMax = 90;

/** The current cluster state that the views render, assembled from the stream's events. */
export interface DashboardState extends ClusterStatusSnapshot {
  readonly rates: readonly number[];
}

/** Applies a `snapshot` or `delta` event to the cluster state, and returns the new state. */
export function applyEventToDashboardState(seen: DashboardState | null, { event, data }: EventSourceMessage): DashboardState {
  const news = JSON.parse(data) as ClusterStatusSnapshot;
  const { partitions = [], commands = [], rates = [] } = seen ?? {};
  const known = event === 'delta' ? partitions : [];
  const views = new Map([...known, ...news.partitions].map((view) => [view.partition, view]));
  for (const removed of news.removedPartitions ?? []) views.delete(removed);
  return {
    ...news,
    partitions: [...views.values()].sort((a, b) => a.partition - b.partition),
    commands: mergeRecentCommands([...commands, ...news.commands], commandsMax, refusalsMax),
    rates: [...rates, news.committedRate].filter((rate) => rate !== null).slice(-commitRateSamplesMax),
  };
}

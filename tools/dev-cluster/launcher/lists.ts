import { setTimeout as sleep } from 'node:timers/promises';
import { ALL_NAMESPACES, createNatsSubjectBuilders, type ErrorBody } from '@metad/contract';
import type { JsonRequestClient } from '@metad/terminal/service-requester.js';
import type { ProjectionStatus } from '../../../src/projection/projection-status.js';
import type { LocalCluster } from './local-cluster.js';

const requestMs = 10_000;
const pollMs = 100;
/**
 * How long the launcher waits for list queries to work before it tells the user why it is waiting.
 * A normal start takes less time.
 */
const firstNoticeMs = 3_000;
/**
 * Minimum interval between two messages that explain why the launcher is still waiting. An
 * identical message is not repeated.
 */
const noticeIntervalMs = 10_000;

/**
 * Projection states in which list queries work. The launcher does not wait for a paused or halted
 * projection, because it still serves its existing rows and only an operator can resume it.
 */
const SERVING: ReadonlySet<ProjectionStatus['state']> = new Set(['live', 'paused', 'halted']);

class PermanentDatabaseError extends Error {}

interface ListsOptions {
  /** The prefix of the cluster's NATS subjects. */
  readonly prefix: string;
  /**
   * True if the HTTP API requires a token. The launcher then sends no HTTP request, because it has
   * no token and the node would record a failed login in the audit log.
   */
  readonly requiresToken: boolean;
  readonly onNotice: (text: string) => void;
  /** Receives the reason why a node cannot serve lists yet, and may remove its cause. */
  readonly onObstacle?: (node: string, reason: string) => Promise<void>;
}

/**
 * Waits until every node can serve list queries, or until the cluster stops. There is no timeout,
 * because the nodes serve commands in the meantime and the database may recover at any time.
 * Throws if a node reports that the database cannot work as it is configured: it does not exist, has
 * an unsuitable encoding, lacks required TLS, rejects the login or denies a required privilege.
 */
export async function waitForListQueries(
  requester: JsonRequestClient,
  cluster: Pick<LocalCluster, 'names' | 'isStopping' | 'httpAddress'>,
  { prefix, requiresToken, onNotice, onObstacle }: ListsOptions,
): Promise<void> {
  const obstacleOf = async (node: string): Promise<string | null> => {
    try {
      const subject = createNatsSubjectBuilders(prefix).admin(node, 'projection', 'list');
      const reply = await requester.request(subject, {}, requestMs);
      const http = requiresToken ? null : cluster.httpAddress(node);
      await checkLists((reply as { items: ProjectionStatus[] }).items, http);
      return null;
    } catch (error) {
      if (error instanceof PermanentDatabaseError) throw error;
      return (error as Error).message;
    }
  };
  let noticeAt = Date.now() + firstNoticeMs;
  let lastNotice = '';
  for (;;) {
    const obstacles = await Promise.all(cluster.names.map(obstacleOf));
    const waiting = cluster.names.filter((_, at) => obstacles[at] !== null);
    if (waiting.length === 0 || cluster.isStopping) return;
    for (const [at, node] of cluster.names.entries()) {
      const obstacle = obstacles[at];
      if (obstacle) await onObstacle?.(node, obstacle);
    }
    const reason = obstacles.find((obstacle) => obstacle !== null);
    const notice = `waiting for ${waiting.join(', ')} to serve list queries: ${reason}`;
    if (notice !== lastNotice && Date.now() >= noticeAt) {
      onNotice(notice);
      lastNotice = notice;
      noticeAt = Date.now() + noticeIntervalMs;
    }
    await sleep(pollMs);
  }
}

/**
 * Throws an error that explains why a node cannot serve list queries yet. The query is sent over
 * HTTP, because NATS would deliver it to an arbitrary node. The launcher has no HTTP credentials,
 * so if a node requires a token or uses TLS, only the state of its projections is checked.
 */
async function checkLists(
  projections: readonly ProjectionStatus[],
  http: string | null,
): Promise<void> {
  const late = projections.find(({ state }) => !SERVING.has(state));
  const cause = late?.reason ? ` (${late.reason})` : '';
  if (late?.isMisconfigured) {
    throw new PermanentDatabaseError(`cannot use the database: ${late.reason}`);
  }
  if (late?.state === 'connecting') throw new Error(`the database is not open yet${cause}`);
  if (late) throw new Error(`the projection ${late.name} is ${late.state}${cause}`);
  if (!http?.startsWith('http:')) return;
  // If no projection is paused or halted, use a linearizable query, which also waits until the
  // tables have caught up with the Raft log.
  const isLive = projections.every(({ state }) => state === 'live');
  const response = await fetch(`${http}/api/v1/queries/${ALL_NAMESPACES}/ListResources`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ limit: 1, consistency: isLive ? 'linearizable' : undefined }),
    signal: AbortSignal.timeout(requestMs),
  });
  const body = await response.text();
  // Treat any status below 500 as ready. A 4xx status means that an application's guard rejected
  // the launcher or that the built-in record kinds are disabled. Waiting longer would not change
  // either.
  if (response.status < 500) return;
  throw new Error((JSON.parse(body) as ErrorBody).error.message);
}

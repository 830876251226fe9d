import { setTimeout as sleep } from 'node:timers/promises';
import { ALL_NAMESPACES, subjectsUnder, type ErrorBody } from '@metad/contract';
import type { Requester } from '../../../src/cli/service-requester.js';
import type { ProjectionStatus } from '../../../src/projection/projection-status.js';
import type { LocalCluster } from './cluster.js';

const requestMs = 10_000;
const pollMs = 100;
/** An ordinary start is over before the first notice. */
const firstNoticeMs = 3_000;
/** The shortest interval between two notices. An unchanged reason is not repeated. */
const noticeIntervalMs = 10_000;

/** A paused or halted projection serves its rows, and only an operator can make it continue. */
const SERVING: ReadonlySet<ProjectionStatus['state']> = new Set(['live', 'paused', 'halted']);

interface ListsOptions {
  /** The subject prefix of the cluster. */
  readonly prefix: string;
  /** True if HTTP requires a token. A request without one would be audited as a failed login. */
  readonly requiresToken: boolean;
  readonly onNotice: (text: string) => void;
}

/**
 * Waits until every node answers lists, or until the cluster stops. There is no time limit: the
 * nodes serve commands meanwhile, and a database may come back at any time.
 */
export async function untilListsAnswered(
  requester: Requester,
  cluster: Pick<LocalCluster, 'names' | 'isStopping' | 'httpAddress'>,
  { prefix, requiresToken, onNotice }: ListsOptions,
): Promise<void> {
  const obstacleOf = async (node: string): Promise<string | null> => {
    try {
      const subject = subjectsUnder(prefix).admin(node, 'projection', 'list');
      const reply = await requester.request(subject, {}, requestMs);
      const http = requiresToken ? null : cluster.httpAddress(node);
      await checkLists((reply as { items: ProjectionStatus[] }).items, http);
      return null;
    } catch (error) {
      return (error as Error).message;
    }
  };
  let noticeAt = Date.now() + firstNoticeMs;
  let lastNotice = '';
  for (;;) {
    const obstacles = await Promise.all(cluster.names.map(obstacleOf));
    const waiting = cluster.names.filter((_, at) => obstacles[at] !== null);
    if (waiting.length === 0 || cluster.isStopping) return;
    const reason = obstacles.find((obstacle) => obstacle !== null);
    const notice = `waiting for ${waiting.join(', ')} to answer lists: ${reason}`;
    if (notice !== lastNotice && Date.now() >= noticeAt) {
      onNotice(notice);
      lastNotice = notice;
      noticeAt = Date.now() + noticeIntervalMs;
    }
    await sleep(pollMs);
  }
}

/**
 * Throws the reason why a node does not answer lists yet. The list is requested over HTTP, because
 * NATS delivers a query to any node. The launcher has no credentials for HTTP, so where a node
 * requires a token or uses TLS, the state of its projections has to suffice.
 */
async function checkLists(
  projections: readonly ProjectionStatus[],
  http: string | null,
): Promise<void> {
  const late = projections.find(({ state }) => !SERVING.has(state));
  if (late?.state === 'connecting') {
    throw new Error(`the database is not open yet (${late.reason})`);
  }
  if (late) throw new Error(`the projection ${late.name} is ${late.state} (${late.reason})`);
  if (!http?.startsWith('http:')) return;
  // A linearizable list also waits until tables that are behind the log have caught up.
  const isLive = projections.every(({ state }) => state === 'live');
  const response = await fetch(`${http}/api/v1/queries/${ALL_NAMESPACES}/ListResources`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ limit: 1, consistency: isLive ? 'linearizable' : undefined }),
    signal: AbortSignal.timeout(requestMs),
  });
  const body = await response.text();
  // An application may reject the launcher in a guard, or run without the built-in kinds. Waiting
  // would change neither.
  if (response.status < 500) return;
  throw new Error((JSON.parse(body) as ErrorBody).error.message);
}

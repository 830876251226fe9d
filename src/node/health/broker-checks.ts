import type { NatsSettings } from '@metad/settings/configuration.js';
import { UNKNOWN_SUBJECT } from '../../transport/nats/denied-subscriptions.js';
import { NODE_INBOX_PREFIX } from '@metad/settings/broker/reply-subject-policy.js';
import type { NatsConnectionMonitor } from '../../transport/nats/nats-connection-monitor.js';
import type { HealthCheckResult } from './health-checks.js';

const loginRejectedMsMax = 60_000;
const listedSubjectsMax = 5;

/**
 * Fails while the node cannot hear its peers. Other denied subscriptions are only listed, because
 * an operator may deny subjects on purpose, such as those of service discovery.
 */
export function checkBroker(
  nats: Pick<NatsConnectionMonitor, 'connected' | 'loginRejectedMs' | 'deniedSubjects'>,
  subjectPrefix: string,
): HealthCheckResult {
  if (!nats.connected) {
    const state = nats.loginRejectedMs > 0 ? 'the broker rejects the login' : 'disconnected';
    return { ok: false, detail: `${state}; reconnecting` };
  }
  // The names of the node's inboxes are secret, and the probes need no authentication.
  const inboxes = `${NODE_INBOX_PREFIX}.>`;
  const denied = new Set(
    nats.deniedSubjects.map((name) => (name.startsWith(NODE_INBOX_PREFIX) ? inboxes : name)),
  );
  if (denied.size === 0) return { ok: true, detail: 'connected' };
  if (denied.has(UNKNOWN_SUBJECT)) {
    return { ok: false, detail: "connected, but the broker's limit on subscriptions is reached" };
  }
  const names = [...denied];
  const isDeaf = names.some(
    (name) => name === inboxes || name.startsWith(`${subjectPrefix}.raft.`),
  );
  const more = names.length > listedSubjectsMax ? ', …' : '';
  const listed = names.slice(0, listedSubjectsMax).join(', ');
  return { ok: !isDeaf, detail: `connected, but may not subscribe to ${listed}${more}` };
}

/**
 * Fails if the broker keeps rejecting credentials that only a restart can renew. Credentials in a
 * file are reread at every attempt, so a restart would gain nothing.
 */
export function checkLogin(
  { loginRejectedMs }: Pick<NatsConnectionMonitor, 'loginRejectedMs'>,
  { latest, credsFile, nkeyFile }: Pick<NatsSettings, 'latest' | 'credsFile' | 'nkeyFile'>,
): HealthCheckResult {
  if (loginRejectedMs === 0) return { ok: true, detail: 'not rejected' };
  const isRenewable = latest !== null || credsFile !== null || nkeyFile !== null;
  return {
    ok: isRenewable || loginRejectedMs < loginRejectedMsMax,
    detail: `the broker has rejected the login for ${Math.round(loginRejectedMs / 1_000)} s`,
  };
}

import type { Clock } from '@metad/foundation';
import {
  deriveFindings,
  fetchFindings,
  type ClusterReports,
} from '@metad/diagnosis/health/cluster-findings.js';
import {
  mergeFindings,
  type AdminRequester,
  type Findings,
} from '@metad/diagnosis/health/findings.js';
import type { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import type { ClusterStatusSnapshot } from './snapshot.js';

const pauseMs = 2_000;
const timeoutMs = 5_000;

/** Runs the health check. Its requests run in the background, so that they never delay a poll. */
export class FindingsCollector {
  private readonly requester: AdminRequester;
  private fetched: Findings | null = null;
  private dueAt = -Infinity;

  constructor(
    peers: Pick<PeerAdminClient, 'ask'>,
    private readonly clock: Clock,
  ) {
    this.requester = {
      isForReaders: true,
      admin: (node, noun, verb) => peers.ask(node, noun, verb, {}, timeoutMs),
    };
  }

  collect(cluster: ClusterReports): ClusterStatusSnapshot['findings'] {
    if (this.clock.monotonic() >= this.dueAt) void this.fetch(cluster);
    const derived = deriveFindings(cluster);
    if (this.fetched === null) return { ...derived, isComplete: false };
    return { ...mergeFindings(derived, this.fetched), isComplete: true };
  }

  private async fetch(cluster: ClusterReports): Promise<void> {
    this.dueAt = Infinity;
    this.fetched = await fetchFindings(this.requester, cluster).catch((error: Error) => ({
      faults: [],
      warnings: [`the health check failed: ${error.message}`],
    }));
    this.dueAt = this.clock.monotonic() + pauseMs;
  }
}

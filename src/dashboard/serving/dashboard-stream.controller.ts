import { Controller, Get, Inject, Res, type OnModuleDestroy } from '@nestjs/common';
import type * as express from 'express';
import { MetadError } from '@metad/contract';
import { delay, type Clock } from '@metad/foundation';
import { asMetadError } from '../../transport/incoming-request.js';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { sendJsonError } from '../../http/http-answer.js';
import { ClusterStatusCollector } from '../cluster/cluster-status-collector.js';
import {
  computeClusterStatusDelta,
  serializePartitionsAndCommands,
  type LastSentClusterStatus,
} from '../cluster/snapshot-delta.js';
import type { ClusterStatusSnapshot } from '../cluster/snapshot.js';

/**
 * Maximum number of dashboards that can be connected to one node, to limit the load on the node.
 * Further connections are rejected with OVERLOADED.
 */
export const dashboardConnectionsMax = 32;
const intervalMs = 1_000;
const closing = 'event: closing\ndata: {}\n\n';

const NOTHING: LastSentClusterStatus = new Map();

/**
 * Streams the cluster status to all open dashboards as server-sent events. A dashboard first
 * receives a full `snapshot` event and then `delta` events with the changes since its previous
 * event. A slow dashboard therefore skips intermediate states but still reaches the current state.
 *
 * While any dashboard is connected, the node polls the cluster once per second. The route is under
 * `admin` because the status includes records from every namespace.
 */
@Controller('api/v1/admin/dashboard')
export class DashboardStreamController implements OnModuleDestroy {
  private readonly viewers = new Map<express.Response, LastSentClusterStatus>();
  private last: {
    readonly snapshot: ClusterStatusSnapshot;
    readonly told: LastSentClusterStatus;
  } | null = null;
  private looking = false;
  private closed = false;

  constructor(
    @Inject(ClusterStatusCollector)
    private readonly watch: Pick<ClusterStatusCollector, 'look' | 'forget'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  @Get('stream')
  stream(@Res() response: express.Response): void {
    try {
      this.add(response);
    } catch (error) {
      sendJsonError(response, asMetadError(error));
    }
  }

  /**
   * Starts streaming the cluster status to a newly connected dashboard. Throws OVERLOADED if the
   * node is stopping or already serves the maximum number of dashboards.
   */
  add(response: express.Response): void {
    if (this.closed || this.viewers.size >= dashboardConnectionsMax) {
      const message = this.closed
        ? 'this node is stopping'
        : `${dashboardConnectionsMax} dashboards are already open on this node; use another node`;
      throw new MetadError('OVERLOADED', message, { retryAfterMs: 5_000 });
    }
    this.viewers.set(response, NOTHING);
    response.on('close', () => this.viewers.delete(response));
    response.status(200);
    response.setHeader('Content-Type', 'text/event-stream; charset=utf-8');
    response.setHeader('X-Accel-Buffering', 'no');
    response.flushHeaders();
    this.sendUpdates([response]);
    if (!this.looking) void this.look();
  }

  /** Ends all streams before the HTTP server starts waiting for its connections to close. */
  onModuleDestroy(): void {
    this.closed = true;
    for (const response of this.viewers.keys()) response.end(closing);
    this.viewers.clear();
  }

  private async look(): Promise<void> {
    this.looking = true;
    while (this.viewers.size > 0) {
      const startedAt = this.clock.monotonic();
      try {
        const snapshot = await this.watch.look();
        this.last = { snapshot, told: serializePartitionsAndCommands(snapshot) };
        this.sendUpdates(this.viewers.keys());
      } catch (error) {
        this.logger.warn({ err: error }, 'failed to collect the cluster status for the dashboard');
      }
      const left = Math.max(50, intervalMs - (this.clock.monotonic() - startedAt));
      await delay(this.clock, left);
    }
    this.looking = false;
    this.last = null;
    this.watch.forget();
  }

  private sendUpdates(responses: Iterable<express.Response>): void {
    if (this.last === null) return;
    const { snapshot, told } = this.last;
    /**
     * Caches the serialized status updates, keyed by the status that a dashboard received last.
     * Most dashboards last received the same status, so one serialized update serves them all.
     */
    const texts = new Map<LastSentClusterStatus, string>();
    for (const response of responses) {
      if (response.writableNeedDrain) continue;
      const before = this.viewers.get(response) ?? NOTHING;
      const event = before === NOTHING ? 'snapshot' : 'delta';
      const data =
        texts.get(before) ?? JSON.stringify(computeClusterStatusDelta(snapshot, told, before));
      texts.set(before, data);
      response.write(`event: ${event}\ndata: ${data}\n\n`);
      this.viewers.set(response, told);
    }
  }
}

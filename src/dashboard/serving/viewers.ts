import { Controller, Get, Inject, Res, type OnModuleDestroy } from '@nestjs/common';
import type { Response } from 'express';
import { MetadError } from '@metad/contract';
import { delay, type Clock } from '@metad/foundation';
import { asMetadError } from '../../transport/incoming-request.js';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { answerError } from '../../http/http-answer.js';
import { ClusterWatch } from '../cluster/cluster-watch.js';
import { deltaOf, toldBy, type Told } from '../cluster/snapshot-delta.js';
import type { ClusterSnapshot } from '../cluster/snapshot.js';

/** More are refused with OVERLOADED: a dashboard must not weigh on what it shows. */
export const viewersMax = 32;
const intervalMs = 1_000;
const closing = 'event: closing\ndata: {}\n\n';

const NOTHING: Told = new Map();

/**
 * Everybody who looks at the dashboard of this node: the cluster as this node sees it, as
 * server-sent events, one `snapshot` and then `delta`s. The cluster is asked once a second for all
 * of them together, and not at all while there is nobody. Each gets what is new since it was told
 * last, so whoever reads too slowly misses nothing but the steps between. It stands under
 * administration, since it shows records of every namespace.
 */
@Controller('api/v1/admin/dashboard')
export class Viewers implements OnModuleDestroy {
  private readonly viewers = new Map<Response, Told>();
  private last: { readonly snapshot: ClusterSnapshot; readonly told: Told } | null = null;
  private looking = false;
  private closed = false;

  constructor(
    @Inject(ClusterWatch) private readonly watch: Pick<ClusterWatch, 'look' | 'forget'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  @Get('stream')
  stream(@Res() response: Response): void {
    try {
      this.add(response);
    } catch (error) {
      answerError(response, asMetadError(error));
    }
  }

  /** Throws OVERLOADED. */
  add(response: Response): void {
    if (this.closed || this.viewers.size >= viewersMax) {
      const message = this.closed
        ? 'this node is stopping'
        : `${viewersMax} dashboards are open here; use another node's`;
      throw new MetadError('OVERLOADED', message, { retryAfterMs: 5_000 });
    }
    this.viewers.set(response, NOTHING);
    response.on('close', () => this.viewers.delete(response));
    response.status(200);
    response.setHeader('Content-Type', 'text/event-stream; charset=utf-8');
    response.setHeader('X-Accel-Buffering', 'no');
    response.flushHeaders();
    this.tell([response]);
    if (!this.looking) void this.look();
  }

  /** The streams end before the HTTP server waits for its connections. */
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
        this.last = { snapshot, told: toldBy(snapshot) };
        this.tell(this.viewers.keys());
      } catch (error) {
        this.logger.warn({ err: error }, 'the dashboard could not be brought up to date');
      }
      const left = Math.max(50, intervalMs - (this.clock.monotonic() - startedAt));
      await delay(this.clock, left);
    }
    this.looking = false;
    this.last = null;
    this.watch.forget();
  }

  private tell(responses: Iterable<Response>): void {
    if (this.last === null) return;
    const { snapshot, told } = this.last;
    /** Most were told the same before: they share one text. */
    const texts = new Map<Told, string>();
    for (const response of responses) {
      if (response.writableNeedDrain) continue;
      const before = this.viewers.get(response) ?? NOTHING;
      const event = before === NOTHING ? 'snapshot' : 'delta';
      const data = texts.get(before) ?? JSON.stringify(deltaOf(snapshot, told, before));
      texts.set(before, data);
      response.write(`event: ${event}\ndata: ${data}\n\n`);
      this.viewers.set(response, told);
    }
  }
}

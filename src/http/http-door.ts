import type { Server } from 'node:http';
import { MetadError } from '@metad/contract';
import type { CutOffs } from './open-connections.js';
import type { NextFunction, Request, Response } from 'express';
import { within } from '../common/within.js';
import { answerError } from './http-answer.js';

/** For what was written last to reach its readers, ms. */
const farewellMsMax = 300;
/** For a reader to take what is ready for him, at least; twice that at most. */
const unreadMsMax = 30_000;

/**
 * The way out of HTTP: clients keep connections and streams open for as long as they like, and none
 * of them may hold a node that leaves, or get an answer from one that has failed. Who does not
 * take his answer is cut off.
 */
export class HttpDoor {
  private readonly open = new Set<Response>();
  /** What waited for its reader already when `review` looked last. */
  private unread = new Set<Response>();
  private readonly reviewing: NodeJS.Timeout;
  private isLeaving = false;
  private isShut = false;
  private onAnswered: () => void = () => undefined;

  constructor(
    private readonly server: Server,
    private readonly cutOffs: CutOffs,
    reviewMs = unreadMsMax,
  ) {
    this.reviewing = setInterval(() => this.review(), reviewMs).unref();
  }

  /** Must come before whatever else handles requests. */
  readonly handle = (_request: Request, response: Response, next: NextFunction): void => {
    if (this.isLeaving) response.setHeader('Connection', 'close');
    if (this.isShut) {
      const message = 'this node has stopped; ask another';
      answerError(response, new MetadError('NO_LEADER', message, { retryAfterMs: 0 }));
      return;
    }
    this.open.add(response);
    response.once('close', () => {
      this.open.delete(response);
      this.unread.delete(response);
      if (!this.isLeaving) return;
      this.server.closeIdleConnections();
      this.onAnswered();
    });
    next();
  };

  /**
   * Takes no new connections; the others end with the answers that they wait for. Resolves when
   * those are given. Streams go on: their own stages end them.
   */
  async leave(timeoutMs: number): Promise<void> {
    this.refuseConnections();
    const answered = new Promise<void>((resolve) => {
      this.onAnswered = () => {
        if (!this.isAwaited()) resolve();
      };
      this.onAnswered();
    });
    await within(timeoutMs, answered);
  }

  /** From this turn on nothing is served any more. */
  shut(): void {
    this.isShut = true;
    this.refuseConnections();
  }

  /** Ends every connection, after a moment for what was written last. */
  async end(): Promise<void> {
    this.shut();
    const ended = new Promise<void>((resolve) => {
      this.onAnswered = () => {
        if (this.open.size === 0) resolve();
      };
      this.onAnswered();
    });
    await within(farewellMsMax, ended);
    this.server.closeAllConnections();
    clearInterval(this.reviewing);
  }

  private review(): void {
    for (const response of this.unread) {
      this.cutOffs.add('unread', response.req.socket.remoteAddress);
      response.destroy();
    }
    const waiting = [...this.open].filter((each) => each.writableEnded || each.writableNeedDrain);
    this.unread = new Set(waiting);
    for (const response of waiting) response.once('drain', () => this.unread.delete(response));
  }

  private refuseConnections(): void {
    if (this.isLeaving) return;
    this.isLeaving = true;
    for (const response of this.open) {
      if (!response.headersSent) response.setHeader('Connection', 'close');
    }
    this.server.close();
  }

  /** Whether somebody waits for an answer that has not begun: a stream has. */
  private isAwaited(): boolean {
    return [...this.open].some((response) => !isStream(response));
  }
}

const isStream = (response: Response): boolean =>
  String(response.getHeader('Content-Type') ?? '').startsWith('text/event-stream');

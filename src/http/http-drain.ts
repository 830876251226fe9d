import type { Server } from 'node:http';
import { Server as TcpServer } from 'node:net';
import { MetadError } from '@metad/contract';
import type { DroppedConnectionCounter } from './open-connections.js';
import type { NextFunction, Request, Response } from 'express';
import { waitForPromiseOrTimeout } from '../common/wait-at-most.js';
import { sendJsonError } from './http-answer.js';
import { OpenResponses } from './open-responses.js';

/** Time allowed at shutdown for the last responses to reach their clients, in milliseconds. */
const flushMsMax = 300;
/**
 * Interval between checks for clients that are not reading their responses. A client that is found
 * stalled in two consecutive checks is disconnected.
 */
const unreadMsMax = 30_000;

/**
 * Closes HTTP connections gracefully at shutdown, so that idle connections and open streams cannot
 * delay the shutdown. Once the node has stopped or failed, new requests are rejected. During normal
 * operation, this class also disconnects clients that do not read their responses.
 */
export class HttpDrain {
  private readonly open = new OpenResponses<Response>();
  /**
   * The responses that were blocked at the previous periodic check because the client was not
   * reading them.
   */
  private unread = new Set<Response>();
  private readonly reviewing: NodeJS.Timeout;
  private isLeaving = false;
  private isShut = false;
  private onAnswered: () => void = () => undefined;

  constructor(
    private readonly server: Server,
    private readonly droppedConnections: DroppedConnectionCounter,
    private readonly isInService: () => boolean,
    reviewMs = unreadMsMax,
  ) {
    this.reviewing = setInterval(() => this.review(), reviewMs).unref();
  }

  /** Middleware that tracks open responses. It must run before all other request handlers. */
  readonly handle = (_request: Request, response: Response, next: NextFunction): void => {
    // A load balancer moves only new connections to another node. An idle one stays open, because a
    // request may be on its way, whereas a client that has read this header sends no further one.
    if (this.isLeaving || !this.isInService()) response.setHeader('Connection', 'close');
    if (this.isShut) {
      const message = 'this node has stopped; send the request to another node';
      sendJsonError(response, new MetadError('NO_LEADER', message, { retryAfterMs: 0 }));
      return;
    }
    this.open.add(response, response, () => {
      this.unread.delete(response);
      if (!this.isLeaving) return;
      this.closeIdleConnections();
      this.onAnswered();
    });
    next();
  };

  /**
   * Stops accepting HTTP connections, and closes each existing connection after its pending
   * response is sent. Resolves when all those responses are sent, or after `timeoutMs`. This method
   * does not wait for server-sent event streams, which are closed later by the shutdown hooks of
   * their modules.
   */
  async drain(timeoutMs: number): Promise<void> {
    this.refuseConnections();
    const answered = new Promise<void>((resolve) => {
      this.onAnswered = () => {
        if (!this.isAwaited()) resolve();
      };
      this.onAnswered();
    });
    await waitForPromiseOrTimeout(timeoutMs, answered);
  }

  /** Rejects all further requests, effective immediately. */
  rejectRequests(): void {
    this.isShut = true;
    this.refuseConnections();
  }

  /** Closes all connections, after a short wait for the last responses to be delivered. */
  async end(): Promise<void> {
    this.rejectRequests();
    const ended = new Promise<void>((resolve) => {
      this.onAnswered = () => {
        if (this.open.size === 0) resolve();
      };
      this.onAnswered();
    });
    await waitForPromiseOrTimeout(flushMsMax, ended);
    this.server.closeAllConnections();
    clearInterval(this.reviewing);
  }

  private review(): void {
    for (const response of this.unread) {
      this.droppedConnections.add('unread', response.req.socket.remoteAddress);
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
    // The HTTP server's own `close` would also close the connections that it considers idle.
    TcpServer.prototype.close.call(this.server);
    this.closeIdleConnections();
  }

  /**
   * Node considers a connection idle once its response has ended, even if a part of the response is
   * not sent yet. While such a response exists, all connections therefore stay open.
   */
  private closeIdleConnections(): void {
    for (const response of this.open) if (response.writableEnded) return;
    this.server.closeIdleConnections();
  }

  /** Returns true if any response other than an event stream is still open. */
  private isAwaited(): boolean {
    return [...this.open].some((response) => !isStream(response));
  }
}

const isStream = (response: Response): boolean =>
  String(response.getHeader('Content-Type') ?? '').startsWith('text/event-stream');

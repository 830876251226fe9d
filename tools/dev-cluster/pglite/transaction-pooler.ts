import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { protocol, type PGlite } from '@electric-sql/pglite';
import { PGLiteSocketHandler, type PGLiteSocketHandlerOptions } from '@electric-sql/pglite-socket';
import { SerialQueue } from '@metad/foundation';
import { setCancelPending } from './backend.js';
import { execute } from './execute.js';
import {
  applicationNameOf,
  endsIdle,
  errorResponse,
  isCancelRequest,
  isWellFormed,
  needsResponse,
  PARSE,
  STARTUP,
  statementNameOf,
  TERMINATE,
  typeOf,
  withCancelReason,
  withoutCopyIn,
} from './messages.js';
import { UserSession } from './user-session.js';
import { shouldRepeat } from './wait-for.js';
import { Watchdog } from './watchdog.js';

type QueryQueue = PGLiteSocketHandlerOptions['queryQueue'];

interface Client {
  readonly socket: Socket;
  /** Undefined until the startup message. A maintainer is a user who has no time limit. */
  role?: 'node' | 'user' | 'maintainer';
  /** Undefined for a node, because nodes keep no state between transactions. */
  session?: UserSession;
  /** The messages of a request that is not complete yet. */
  readonly messages: Uint8Array[];
  /** True between two attempts of a request that `wait_for` interrupted. */
  isSleeping?: boolean;
  isClosed?: boolean;
}

/** The protocol messages of one client, up to one that asks for a response. */
interface Request {
  readonly client: Client;
  readonly messages: Uint8Array[];
  /** The time at which `wait_for` first interrupted the request. */
  waitingSince?: number;
  answer(response: Uint8Array): void;
}

const connectionsMax = 300;
/** The remaining connections are reserved for the nodes. */
const userConnectionsMax = 100;
const nodeIdleMsMax = 60_000;
/** If a statement ignores its cancellation for this long, the process exits and is restarted. */
const cancelMsMax = 10_000;
const ownerCheckMs = 100;
/** A longer request is executed in parts. */
const requestMessagesMax = 100;
const repeatMs = 50;
const walCheckMs = 1_000;
/** PGlite has no checkpointer process, and only a checkpoint removes WAL files. */
const CHECKPOINT_IF_DUE = `DO $$ BEGIN
  IF pg_current_wal_insert_lsn() - (pg_control_checkpoint()).redo_lsn > pg_size_bytes('32 MB')
  THEN CHECKPOINT; END IF; END $$`;
const NODE_APPLICATION = /^metad (projection|queries|schema|audit)$/;
const MAINTAINER_APPLICATION = 'metad maintenance';

/**
 * Shares PGlite's single session among many connections, as PgBouncer does in transaction mode. A
 * client has exclusive use of the session from its first message until the server reports that no
 * transaction is open. A user's transaction has a time limit, so that no node times out meanwhile.
 * PGlite handles neither connections nor timers during a statement, so a client's cancel request
 * and `statement_timeout` have no effect.
 *
 * The pglite-socket package splits each connection's bytes into protocol messages. This class
 * replaces that package's query queue, which reserves the session only between BEGIN and COMMIT.
 * With that queue, Parse and Bind messages of different clients can interleave outside
 * transactions. Also, if a client dies before sending Sync, the server can ignore the messages of
 * all other clients.
 */
export class TransactionPooler implements Pick<QueryQueue, keyof QueryQueue> {
  private readonly clients = new Map<number, Client>();
  private readonly watchdog = new Watchdog((overdueMs) => this.cancelStatement(overdueMs));
  private pending: Request[] = [];
  /** The client whose transaction is open. */
  private owner: Client | null = null;
  private isExecuting = false;
  private walCheckedAt = 0;
  private readonly drains = new SerialQueue();

  private constructor(
    private readonly database: PGlite,
    /** The response to a startup message, which is the same for every client. */
    private readonly greeting: Uint8Array,
    private readonly userTransactionMs: number,
    private readonly onFailure: (error: unknown) => void,
  ) {
    setInterval(() => void this.drain(), ownerCheckMs).unref();
  }

  /** `onFailure` is called when PGlite itself has failed and can no longer be used. */
  static async over(
    database: PGlite,
    userTransactionMs: number,
    onFailure: (error: unknown) => void,
  ): Promise<TransactionPooler> {
    const startup = protocol.serialize.startup({ user: 'postgres', database: 'postgres' });
    const greeting = await execute(database, startup);
    return new TransactionPooler(database, greeting, userTransactionMs, onFailure);
  }

  accept(socket: Socket): void {
    if (this.clients.size >= connectionsMax) {
      socket.destroy();
      return;
    }
    // The cast is needed because pglite-socket types this option as its own queue class, which it
    // does not export.
    const queryQueue = this as unknown as QueryQueue;
    const handler = new PGLiteSocketHandler({ queryQueue, closeOnDetach: true });
    const client: Client = { socket, messages: [] };
    this.clients.set(handler.handlerId, client);
    // pglite-socket ignores a cancel request, but psql waits until its connection is closed.
    socket.on('data', (data: Buffer) => {
      if (!client.role && isCancelRequest(data)) socket.end();
    });
    void handler.attach(socket);
  }

  /** Disconnects all clients and rolls back the open transaction. */
  async close(): Promise<void> {
    for (const client of this.clients.values())
      this.disconnect(client, '57P01', 'PGlite is shutting down');
    await this.drain();
  }

  async enqueue(
    id: number,
    message: Uint8Array,
    send: (data: Uint8Array) => void,
  ): Promise<number> {
    const client = this.clients.get(id);
    if (!client || client.isClosed) throw new Error('the connection is closed');
    if (!client.role && typeOf(message) === STARTUP) this.greet(client, applicationNameOf(message));
    else if (!client.role || !isWellFormed(message))
      this.disconnect(client, '08P01', 'invalid protocol message');
    else if (typeOf(message) === TERMINATE) client.socket.end();
    else {
      client.messages.push(withoutCopyIn(message));
      if (!needsResponse(message) && client.messages.length < requestMessagesMax) return 0;
      const response = await new Promise<Uint8Array>((answer) => {
        this.pending.push({ client, messages: client.messages.splice(0), answer });
        void this.drain();
      });
      send(response);
      return response.length;
    }
    return 0;
  }

  getQueueLength(): number {
    return this.pending.length;
  }

  /**
   * Discards the queued messages of a client that has disconnected. pglite-socket calls this method
   * and then `clearTransactionIfNeeded`.
   */
  clearQueueForHandler(id: number): void {
    const client = this.clients.get(id);
    if (client) this.markClosed(client);
  }

  clearTransactionIfNeeded(): Promise<void> {
    return this.drain();
  }

  /** Answers a startup message at once, even if another client's transaction is open. */
  private greet(client: Client, application: string): void {
    const users = [...this.clients.values()].filter((one) => one.session && !one.isClosed);
    if (NODE_APPLICATION.test(application)) client.role = 'node';
    else if (users.length < userConnectionsMax) {
      client.role = application === MAINTAINER_APPLICATION ? 'maintainer' : 'user';
      client.session = new UserSession(this.database);
    } else {
      this.disconnect(
        client,
        '53300',
        `PGlite accepts at most ${userConnectionsMax} connections of users`,
      );
      return;
    }
    client.socket.write(this.greeting);
  }

  private disconnect(client: Client, sqlState: string, reason: string): void {
    if (client.socket.writable) client.socket.write(errorResponse('FATAL', sqlState, reason));
    client.socket.destroySoon();
    this.markClosed(client);
  }

  private markClosed(client: Client): void {
    client.isClosed = true;
    this.pending = this.pending.filter((one) => one.client !== client);
  }

  /**
   * Executes the queued protocol messages, except those that must wait for another client's
   * transaction. Concurrent calls run one after another.
   */
  private drain(): Promise<void> {
    return this.drains.run(() => this.executePending().catch(this.onFailure));
  }

  private async executePending(): Promise<void> {
    for (;;) {
      this.disconnectOverdueOwner();
      if (this.owner?.isClosed) {
        await this.rollBack();
        await this.release(this.owner);
      }
      if (this.owner === null) await this.cleanUp();
      const at = this.pending.findIndex(({ client }) =>
        this.owner ? client === this.owner : !client.isSleeping,
      );
      const [next] = at < 0 ? [] : this.pending.splice(at, 1);
      if (next === undefined) return;
      await this.executeRequest(next);
    }
  }

  private async executeRequest(request: Request): Promise<void> {
    const { client, messages, waitingSince } = request;
    const beginsTransaction = this.owner === null;
    if (beginsTransaction) {
      this.owner = client;
      await client.session?.resume(waitingSince ? performance.now() - waitingSince : 0);
      if (client.role === 'user') this.watchdog.start(this.userTransactionMs);
    }
    const response = await this.executeCancellably(messages);
    if (client.role === 'node') this.watchdog.start(nodeIdleMsMax);
    if (beginsTransaction && shouldRepeat(messages, response)) {
      await this.repeatLater(request);
      await this.release(client);
      return;
    }
    client.session?.recordExecuted(messages);
    request.answer(response);
    if (endsIdle(response)) await this.release(client);
  }

  private async executeCancellably(messages: Uint8Array[]): Promise<Buffer> {
    // A transaction outlasts its limit only if nobody waits, and its next statement may then run.
    if (this.watchdog.isExpired) this.watchdog.start(this.userTransactionMs);
    this.isExecuting = true;
    const response = await execute(this.database, ...messages);
    this.isExecuting = false;
    if (!this.watchdog.isExpired) return response;
    // A cancellation that came too late must not hit the next statement.
    setCancelPending(this.database, false);
    return withCancelReason(response, `the statement was cancelled: ${this.describeUserLimit()}`);
  }

  private cancelStatement(overdueMs: number): void {
    if (!this.isExecuting || this.owner?.role !== 'user') return;
    if (overdueMs < cancelMsMax) setCancelPending(this.database, true);
    else this.onFailure(new Error("a user's statement could not be cancelled"));
  }

  private disconnectOverdueOwner(): void {
    const { owner } = this;
    if (!owner || !this.watchdog.isExpired) return;
    if (this.pending.every(({ client }) => client === owner)) return;
    const cause =
      owner.role === 'user' ? this.describeUserLimit() : 'it was idle while other clients waited';
    this.disconnect(owner, '25P04', `the transaction was rolled back: ${cause}`);
  }

  private describeUserLimit(): string {
    return `on PGlite, a transaction blocks the nodes and may last at most ${this.userTransactionMs / 1000} s`;
  }

  /** Frees the session after the owner's transaction has ended. */
  private async release({ session }: Client): Promise<void> {
    this.watchdog.stop();
    this.owner = null;
    if (!session) return;
    await session.suspend();
    // Serve the nodes next, so that the delays of several users do not add up. Their requests need
    // two turns of the event loop to get from the sockets into the queue.
    await nextTurn();
    await nextTurn();
    const rank = ({ client }: Request): number => (client.role === 'node' ? 0 : 1);
    this.pending.sort((a, b) => rank(a) - rank(b));
  }

  private async repeatLater(request: Request): Promise<void> {
    const { client, messages } = request;
    await this.rollBack();
    // A rollback keeps prepared statements, and the request will prepare its own again.
    for (const message of messages.filter((one) => typeOf(one) === PARSE)) {
      const close = protocol.serialize.close({ type: 'S', name: statementNameOf(message) });
      await execute(this.database, close, protocol.serialize.sync());
    }
    if (client.isClosed) return;
    request.waitingSince ??= performance.now();
    // The request goes behind those of other clients, and stays ahead of its own client's.
    const others = this.pending.filter((one) => one.client !== client);
    this.pending = [...others, request, ...this.pending.filter((one) => one.client === client)];
    client.isSleeping = true;
    setTimeout(() => {
      client.isSleeping = false;
      void this.drain();
    }, repeatMs);
  }

  /** Removes closed sessions and old WAL files. No transaction may be open. */
  private async cleanUp(): Promise<void> {
    for (const [id, { isClosed, session }] of this.clients) {
      if (!isClosed) continue;
      this.clients.delete(id);
      await session?.end();
      // Users share the remaining state, such as custom settings and temporary functions.
      if (session && ![...this.clients.values()].some((one) => one.session))
        await this.run('DISCARD ALL');
    }
    if (performance.now() - this.walCheckedAt < walCheckMs) return;
    await this.run(CHECKPOINT_IF_DUE);
    this.walCheckedAt = performance.now();
  }

  private async run(sql: string): Promise<void> {
    await execute(this.database, protocol.serialize.query(sql));
  }

  private async rollBack(): Promise<void> {
    // Send ROLLBACK, Sync, ROLLBACK. The first ROLLBACK discards pending statements that the Sync
    // would otherwise commit. After an error, PostgreSQL ignores all messages until the next Sync,
    // so the second ROLLBACK covers that case.
    const rollback = protocol.serialize.query('ROLLBACK');
    await execute(this.database, rollback, protocol.serialize.sync(), rollback);
  }
}

import type { Socket } from 'node:net';
import { protocol, type PGlite } from '@electric-sql/pglite';
import { PGLiteSocketHandler, type PGLiteSocketHandlerOptions } from '@electric-sql/pglite-socket';
import { execute } from './execute.js';
import { UserSession } from './user-session.js';
import { shouldRepeat, WAITED_SETTING } from './wait-for.js';

type QueryQueue = PGLiteSocketHandlerOptions['queryQueue'];

/** A queued request: the protocol messages up to one that asks for a response. */
interface Pending {
  readonly client: number;
  readonly messages: Uint8Array[];
  /** The time at which `wait_for` first interrupted the request. */
  waitingSince?: number;
  answer(response: Uint8Array): void;
}

const connectionsMax = 200;
/** A longer request is executed in parts. */
const requestMessagesMax = 100;
const repeatMs = 50;
const walCheckMs = 1_000;
/** PGlite has no checkpointer process, and only a checkpoint removes WAL files. */
const CHECKPOINT_IF_DUE = `DO $$ BEGIN
  IF pg_current_wal_insert_lsn() - (pg_control_checkpoint()).redo_lsn > pg_size_bytes('32 MB')
  THEN CHECKPOINT; END IF; END $$`;
/** Identifies the startup message of a node. Nodes keep no state between transactions. */
const NODE_APPLICATION = '\0application_name\0metad ';

/** First bytes of protocol messages. The startup message has no type and begins with its length. */
const STARTUP = 0;
const QUERY = 'Q'.charCodeAt(0);
const PARSE = 'P'.charCodeAt(0);
/** Parse, Bind, Describe, Execute and Close need no response before the next Sync or Flush. */
const DEFERRED = new Set(Buffer.from('PBDEC'));
const TERMINATE = 'X'.charCodeAt(0);
const READY_FOR_QUERY = 'Z'.charCodeAt(0);
/** The status in ReadyForQuery when no transaction is open. */
const IDLE = 'I'.charCodeAt(0);
const NOTHING = new Uint8Array();

/**
 * Matches `COPY … FROM STDIN`, which psql's `\copy` sends. The pooler rejects such statements,
 * because PGlite exits when a statement waits for data from the client.
 */
const COPY_IN = /(?:^|;)\s*COPY\b[^;]*\bFROM\s+STD(?:IN|OUT)\b/i;
const REJECT_COPY_IN = `DO $$ BEGIN RAISE feature_not_supported
  USING MESSAGE = 'PGlite does not support COPY FROM STDIN; use INSERT'; END $$`;
const COMMENT_OR_QUOTED = /--.*|\/\*[^]*?\*\/|\bE'(?:[^'\\]|\\[^])*'|'[^']*'|"[^"]*"/gi;

/**
 * Shares PGlite's single session among many connections, as PgBouncer does in transaction mode. A
 * client has exclusive use of the session from its first message until the server reports that no
 * transaction is open.
 *
 * The pglite-socket package splits each connection's bytes into protocol messages. This class
 * replaces that package's query queue, which reserves the session only between BEGIN and COMMIT.
 * With that queue, Parse and Bind messages of different clients can interleave outside
 * transactions. Also, if a client dies before sending Sync, the server can ignore the messages of
 * all other clients.
 */
export class TransactionPooler implements Pick<QueryQueue, keyof QueryQueue> {
  private readonly sockets = new Map<number, Socket>();
  private readonly userSessions = new Map<number, UserSession>();
  /** The user session whose state PGlite currently has. */
  private resumed: UserSession | undefined;
  private readonly deferred = new Map<number, Uint8Array[]>();
  private isWaitedSet = false;
  private walCheckedAt = 0;
  private pending: Pending[] = [];
  private owner: number | null = null;
  private ownerActiveAt = 0;
  private draining: Promise<void> = Promise.resolve();

  private constructor(
    private readonly database: PGlite,
    /** The response to a startup message, which is the same for every client. */
    private readonly greeting: Uint8Array,
    private readonly idleTransactionMs: number,
    private readonly onFailure: (error: unknown) => void,
  ) {
    setInterval(() => this.disconnectIdleOwner(), idleTransactionMs / 10).unref();
  }

  /** `onFailure` is called when PGlite itself has failed and can no longer be used. */
  static async over(
    database: PGlite,
    idleTransactionMs: number,
    onFailure: (error: unknown) => void,
  ): Promise<TransactionPooler> {
    const startup = protocol.serialize.startup({ user: 'postgres', database: 'postgres' });
    const greeting = await execute(database, startup);
    return new TransactionPooler(database, greeting, idleTransactionMs, onFailure);
  }

  accept(socket: Socket): void {
    if (this.sockets.size >= connectionsMax) {
      socket.destroy();
      return;
    }
    // The cast is needed because pglite-socket types this option as its own queue class, which it
    // does not export.
    const queryQueue = this as unknown as QueryQueue;
    const handler = new PGLiteSocketHandler({ queryQueue, closeOnDetach: true });
    this.sockets.set(handler.handlerId, socket);
    void handler.attach(socket);
  }

  /** Disconnects all clients and rolls back the open transaction. */
  async close(): Promise<void> {
    for (const [client, socket] of this.sockets) {
      socket.destroy();
      this.clearQueueForHandler(client);
    }
    await this.drain();
  }

  enqueue(client: number, message: Uint8Array, send: (data: Uint8Array) => void): Promise<number> {
    return new Promise((resolve) => {
      const answer = (response: Uint8Array): void => {
        send(response);
        resolve(response.length);
      };
      // Answer startup and termination messages immediately, so that a client can connect or
      // disconnect while another client's transaction is open.
      if (message[0] === STARTUP) {
        if (!Buffer.from(message).includes(NODE_APPLICATION) && !this.userSessions.has(client)) {
          this.userSessions.set(client, new UserSession(this.database));
        }
        answer(this.greeting);
      } else if (message[0] === TERMINATE || !this.sockets.has(client)) answer(NOTHING);
      else {
        const messages = [...(this.deferred.get(client) ?? []), withoutCopyIn(message)];
        if (DEFERRED.has(message[0] ?? 0) && messages.length < requestMessagesMax) {
          this.deferred.set(client, messages);
          resolve(0);
          return;
        }
        this.deferred.delete(client);
        this.pending.push({ client, messages, answer });
        void this.drain();
      }
    });
  }

  getQueueLength(): number {
    return this.pending.length;
  }

  /**
   * Discards the queued messages of a client that has disconnected. pglite-socket calls this method
   * and then `clearTransactionIfNeeded`.
   */
  clearQueueForHandler(client: number): void {
    this.sockets.delete(client);
    this.deferred.delete(client);
    this.pending = this.pending.filter((one) => one.client !== client);
  }

  clearTransactionIfNeeded(): Promise<void> {
    return this.drain();
  }

  /**
   * Executes the queued protocol messages, except those that must wait for another client's
   * transaction. Concurrent calls run one after another.
   */
  private drain(): Promise<void> {
    this.draining = this.draining.then(() => this.executePending()).catch(this.onFailure);
    return this.draining;
  }

  private async executePending(): Promise<void> {
    for (;;) {
      if (this.owner !== null && !this.sockets.has(this.owner)) await this.rollBack();
      if (this.owner === null) await this.endClosedSessions();
      const at = this.pending.findIndex(({ client }) => client === (this.owner ?? client));
      const [next] = at < 0 ? [] : this.pending.splice(at, 1);
      if (next === undefined) return;
      await this.executeRequest(next);
    }
  }

  private async executeRequest(request: Pending): Promise<void> {
    const { client, messages, waitingSince } = request;
    const beginsTransaction = this.owner === null;
    if (beginsTransaction) {
      if (this.isWaitedSet) await this.run(`RESET ${WAITED_SETTING}`);
      this.isWaitedSet = waitingSince !== undefined;
      await this.limitWal();
      await this.switchTo(this.userSessions.get(client));
    }
    if (waitingSince !== undefined) {
      await this.run(
        `SET ${WAITED_SETTING} = '${Math.floor(performance.now() - waitingSince)} ms'`,
      );
    }
    const response = await execute(this.database, ...messages);
    this.owner = endsIdle(response) ? null : client;
    this.ownerActiveAt = performance.now();
    if (beginsTransaction && shouldRepeat(messages.map(sqlOf).join(';'), response)) {
      await this.repeatLater(request);
    } else request.answer(response);
  }

  private async repeatLater(request: Pending): Promise<void> {
    await this.rollBack();
    // A rollback keeps prepared statements, and the request will prepare its own again.
    for (const message of request.messages.filter(([type]) => type === PARSE)) {
      const close = protocol.serialize.close({ type: 'S', name: stringsOf(message)[0] ?? '' });
      await execute(this.database, close, protocol.serialize.sync());
    }
    request.waitingSince ??= performance.now();
    setTimeout(() => {
      if (!this.sockets.has(request.client)) return;
      this.pending.unshift(request);
      void this.drain();
    }, repeatMs);
  }

  /** Gives PGlite the state of a user's session, or the default state that the nodes expect. */
  private async switchTo(session: UserSession | undefined): Promise<void> {
    if (session === this.resumed) return;
    await this.resumed?.suspend();
    await session?.resume();
    this.resumed = session;
  }

  private async endClosedSessions(): Promise<void> {
    for (const [client, session] of this.userSessions) {
      if (this.sockets.has(client)) continue;
      await this.switchTo(undefined);
      await session.end();
      this.userSessions.delete(client);
      // Users share the remaining state, such as advisory locks and held cursors.
      if (this.userSessions.size === 0) await this.run('DISCARD ALL');
    }
  }

  private async limitWal(): Promise<void> {
    if (performance.now() - this.walCheckedAt < walCheckMs) return;
    await this.switchTo(undefined);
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
    for (const message of [rollback, protocol.serialize.sync(), rollback]) {
      await execute(this.database, message);
    }
    this.owner = null;
  }

  /**
   * Disconnects a client that has been idle in a transaction for too long while other clients wait.
   * This replaces `idle_in_transaction_session_timeout`, which has no effect in PGlite.
   */
  private disconnectIdleOwner(): void {
    if (this.owner === null || this.pending.length === 0) return;
    if (performance.now() - this.ownerActiveAt < this.idleTransactionMs) return;
    process.stdout.write('disconnecting a client that is idle in a transaction\n');
    this.sockets.get(this.owner)?.destroy();
  }
}

const stringsOf = (message: Uint8Array): string[] =>
  Buffer.from(message).toString('utf8', 5).split('\0', 2);

/** Returns the SQL of a Query or Parse message, without comments and quoted text. */
function sqlOf(message: Uint8Array): string {
  if (message[0] !== QUERY && message[0] !== PARSE) return '';
  return (stringsOf(message)[message[0] === QUERY ? 0 : 1] ?? '').replace(COMMENT_OR_QUOTED, ' ');
}

function withoutCopyIn(message: Uint8Array): Uint8Array {
  if (!COPY_IN.test(sqlOf(message))) return message;
  return message[0] === QUERY
    ? protocol.serialize.query(REJECT_COPY_IN)
    : protocol.serialize.parse({ name: stringsOf(message)[0] ?? '', text: REJECT_COPY_IN });
}

/**
 * True if a PostgreSQL response ends with a ReadyForQuery message whose status says that no
 * transaction is open.
 */
function endsIdle(response: Buffer): boolean {
  const at = response.length - 6;
  return (
    at >= 0 &&
    response[at] === READY_FOR_QUERY &&
    response.readInt32BE(at + 1) === 5 &&
    response[at + 5] === IDLE
  );
}

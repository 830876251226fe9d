import type { EntityManager } from 'typeorm';
import { makeOpaque } from '../../opaque.js';
import type { EntityType, RowToPut, TableBuffer, Tables } from '../tables/index.js';

export const handlerTimeoutMsDefault = 5_000;

export class HandlerTimeout extends Error {
  constructor(readonly timeoutMs: number) {
    super(`the handler has not returned within ${timeoutMs} ms (handlerTimeoutMs)`);
  }
}

/** The tables of one call. The buffer goes on to serve others, so a call that wakes up late must not reach it. */
export class RevocableTables implements Tables {
  private isRevoked = false;

  constructor(private readonly buffer: Tables) {}

  revoke(): void {
    this.isRevoked = true;
  }

  get<Row extends object>(entity: EntityType<Row>, key: Partial<Row>): Promise<Row | null> {
    return this.isRevoked ? Promise.reject(revokedError()) : this.buffer.get(entity, key);
  }

  put<Row extends object>(entity: EntityType<Row>, row: RowToPut<Row>): void {
    if (this.isRevoked) throw revokedError();
    this.buffer.put(entity, row);
  }

  delete<Row extends object>(entity: EntityType<Row>, key: Partial<Row>): void {
    if (this.isRevoked) throw revokedError();
    this.buffer.delete(entity, key);
  }

  manager(): Promise<EntityManager> {
    return this.isRevoked ? Promise.reject(revokedError()) : this.buffer.manager();
  }
}

makeOpaque(RevocableTables);

const revokedError = (): Error =>
  new Error('this call has exceeded handlerTimeoutMs, so it can no longer use the tables');

interface Call {
  readonly tables: RevocableTables;
  /** True if the call was waiting for the database when its time last ran out. */
  wasBlocked: boolean;
  reject(error: Error): void;
}

/**
 * Gives up on the calls that take too long, which run one at a time. Nothing can end such a call, but it
 * loses its tables, and its running statement is cancelled. The transaction can then return to a savepoint.
 */
export class CallTimeout {
  private current: Call | null = null;
  /** All calls share one timer, because a build makes tens of thousands per second. */
  private timer: NodeJS.Timeout | null = null;

  constructor(
    private readonly buffer: TableBuffer,
    private readonly timeoutMs: number,
  ) {}

  /** Returns the result of `call`, or rejects with `HandlerTimeout`. */
  run(call: (tables: Tables) => Promise<void> | void): Promise<void> | void {
    const tables = new RevocableTables(this.buffer);
    const result = call(tables);
    if (result === undefined) return;
    this.timer ??= setTimeout(() => void this.expire(), this.timeoutMs).unref();
    this.timer.refresh();
    return new Promise((resolve, reject) => {
      const current = (this.current = { tables, wasBlocked: false, reject });
      Promise.resolve(result).then(
        () => this.end(current) && resolve(),
        (error: Error) => this.end(current) && reject(error),
      );
    });
  }

  /** Returns false if the call has ended before. */
  private end(call: Call): boolean {
    if (this.current !== call) return false;
    this.current = null;
    return true;
  }

  private async expire(): Promise<void> {
    const { current, buffer } = this;
    if (current === null) return;
    const isBlocked = (await buffer.runningStatement?.isBlocked()) ?? false;
    if (this.current !== current) return;
    // A wait for a lock or for a silent database is not the handler's fault, so a whole timeout follows it.
    if (isBlocked || current.wasBlocked) {
      current.wasBlocked = isBlocked;
      return void this.timer?.refresh();
    }
    const { runningStatement } = buffer;
    this.end(current);
    current.tables.revoke();
    // This also ends the use of a manager that the call already has.
    buffer.end();
    await runningStatement?.cancel();
    current.reject(new HandlerTimeout(this.timeoutMs));
  }
}

import { Client } from 'pg';
import { DataSource } from 'typeorm';

/**
 * `reject` aborts the transaction instead of running the statement. `disconnect` closes the connection
 * after the statement has taken effect, and `kill` does so with all connections of the pool, for good.
 */
export type Fault = 'reject' | 'disconnect' | 'kill';

export interface PoolHooks {
  /** `earlier` has the previous statements of the same transaction. */
  faultOf(statement: string, earlier: readonly string[]): Fault | null;
  /** Runs after a transaction that has changed the model's state, before its sender receives the reply. */
  onCommitted(): Promise<unknown>;
  onKilled(): void;
}

export const INJECTED = 'injected failure';
export const WRITES_STATE = /^UPDATE \S+metad_state/;
const REJECTION = `DO $$ BEGIN RAISE '${INJECTED}' USING ERRCODE = '40001'; END $$`;

/** The connections of one instance, which fail where the hooks say. */
export class FaultyPool {
  isKilled = false;
  private isDown = false;
  readonly dataSource: DataSource;
  /** The statements of each connection's latest transaction. */
  private readonly transactions = new Map<Client, string[]>();

  constructor(
    url: string,
    private readonly hooks: PoolHooks,
  ) {
    const intercept = this.intercept.bind(this);
    class FaultyClient extends Client {
      override query(text, values?): any {
        return intercept(this, text, (sent) => super.query(sent, sent === text ? values : []));
      }
    }
    const extra = { Client: FaultyClient, options: '-c synchronous_commit=off' };
    this.dataSource = new DataSource({ type: 'postgres', url, extra });
  }

  kill(): void {
    if (this.isKilled) return;
    this.isKilled = true;
    for (const client of this.transactions.keys()) void client.end();
    this.hooks.onKilled();
  }

  /** Closes all connections, and fails every statement until the returned function is called. */
  interrupt(): () => void {
    this.isDown = true;
    for (const client of this.transactions.keys()) void client.end();
    return () => void (this.isDown = false);
  }

  private async intercept(client: Client, text: string, send: (text: string) => Promise<unknown>) {
    if (this.isKilled || this.isDown) throw new Error(INJECTED);
    const earlier = text === 'START TRANSACTION' ? [] : (this.transactions.get(client) ?? []);
    this.transactions.set(client, [...earlier, text]);
    const mayFail = this.dataSource.isInitialized && text !== 'ROLLBACK';
    const fault = mayFail ? this.hooks.faultOf(text, earlier) : null;
    if (fault === 'reject') return send(text === 'COMMIT' ? `ROLLBACK; ${REJECTION}` : REJECTION);
    const result = await send(text);
    if (text === 'COMMIT' && earlier.some((one) => WRITES_STATE.test(one)))
      await this.hooks.onCommitted();
    if (fault === null) return result;
    if (fault === 'kill') this.kill();
    else void client.end();
    throw new Error(INJECTED);
  }
}

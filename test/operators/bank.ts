/** Accounts in both partitions, the transfers between them, and the checks of their total. */
import assert from 'node:assert/strict';
import { randomInt, randomUUID } from 'node:crypto';
import { expect } from '@jest/globals';
import { pause } from '../fixtures/eventually.js';
import { execute } from '../fixtures/test-database.js';
import type { Deployment } from './deployment.js';

/** No step erases this namespace. */
const NAMESPACE = 'bank';
const KIND = {
  kind: 'account',
  about: 'An amount of money',
  key: ['name'],
  fields: { balance: { type: 'integer' } },
};
/** One account in each partition. */
const NAMES = ['ann', 'bob'];
const initialBalance = 1_000;
const requestMs = 10_000;

interface Account {
  readonly version: number;
  readonly data: { readonly name: string; readonly balance: number };
}

/**
 * Each transfer expects the versions that it has read, so it preserves the total whether it
 * succeeds, fails or arrives late. The model therefore need not know its outcome.
 */
export class Bank {
  /** The most transfers that accompany one action. The step `transfer` sets it until a check. */
  transfersPerAction = 0;

  constructor(private readonly deployment: Deployment) {}

  async open(): Promise<void> {
    const { deployment } = this;
    await deployment.until('the kind is applied', () =>
      deployment.admin('kind.apply', { written: KIND }),
    );
    const client = deployment.cluster.client.in(NAMESPACE);
    const partitions = new Set();
    for (const name of NAMES) {
      const commandId = randomUUID();
      const { position } = await deployment.until('the account is created', () =>
        client.command('PutAccount', { name, balance: initialBalance }, { commandId }),
      );
      partitions.add(position.split('.')[2]);
    }
    assert.equal(partitions.size, deployment.isGathered ? 1 : 2, 'the partitions of the accounts');
  }

  /** Makes one attempt at a transfer, and throws unless it is accepted. */
  async transfer(onSent = () => {}): Promise<void> {
    const accounts = await Promise.all(NAMES.map((name) => this.read(name)));
    // With equal amounts, the halves of two transfers could cancel out.
    const amount = randomInt(1, 10_000);
    const commands = accounts.map(({ version, data: { name, balance } }, at) => ({
      command: 'PutAccount',
      data: { name, balance: balance + (at === 0 ? amount : -amount) },
      expect: { version },
    }));
    const reply = this.transaction(commands);
    onSent();
    await reply;
  }

  /** Starts an action in the middle of a transfer, and sends further transfers until it has ended. */
  async during<T>(action: () => Promise<T>, pauseMs = 0): Promise<T> {
    const count = this.transfersPerAction;
    if (count === 0) return action();
    let hasEnded = false;
    const sendTransfers = async (onSent: () => void) => {
      for (let sent = 0; sent < count && !hasEnded; sent += 1) {
        await this.transfer(onSent).catch(onSent);
        await pause(pauseMs);
      }
    };
    // The last transfer is not awaited, because the action may have killed its node.
    await new Promise<void>((resolve) => void sendTransfers(resolve));
    await pause(randomInt(20));
    return action().finally(() => (hasEnded = true));
  }

  /** The transaction of reads also shows that no account has stayed locked. */
  async checkTotal(): Promise<void> {
    const steps = NAMES.map((id) => ({ command: 'get', data: { kind: 'account', id } }));
    const { reads } = await this.transaction(steps);
    const accounts = reads.map(({ data }) => data);
    expectTotal('a transaction', accounts);
    const sql = 'SELECT name, balance::int FROM metad.account ORDER BY name';
    expect(await execute(this.deployment.postgresServer.url, sql)).toEqual(accounts);
  }

  private async read(name: string): Promise<Account> {
    const query = { params: { name }, consistency: 'linearizable' };
    return (await this.request('query', 'GetAccount', query)).item;
  }

  private transaction(commands: object[]) {
    return this.request('cmd', 'Transaction', { commandId: randomUUID(), data: { commands } });
  }

  private async request(type: string, name: string, body: object) {
    const subject = `${type}.${NAMESPACE}.${name}`;
    const reply = await this.deployment.cluster.requestOnce(subject, body, requestMs);
    if (reply.error) throw new Error(`${reply.error.code}: ${reply.error.message}`);
    return reply;
  }
}

function expectTotal(source: string, accounts: Account['data'][]): void {
  const total = accounts.reduce((sum, { balance }) => sum + balance, 0);
  assert(total === 2 * initialBalance, `${source} has the accounts ${JSON.stringify(accounts)}`);
}

export function checkRestoredTotal(source: string, partitions): void {
  const accounts = partitions.flatMap(({ records }) => [...records.records('account')]);
  expectTotal(
    source,
    accounts.map(({ value }) => value),
  );
}

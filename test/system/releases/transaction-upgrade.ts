import { expect } from '@jest/globals';
import type { Lock, MetadClient } from '@metad/client';
import { parseLogPosition } from '@metad/contract';
import type { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';

const accountKind = {
  kind: 'account',
  about: 'Transactions write the balance, and the released client writes the visits',
  key: ['name'],
  fields: { balance: { type: 'integer' }, visits: { type: 'integer' } },
};
const siteKind = {
  kind: 'site',
  about: 'A site with a unique domain',
  key: ['name'],
  fields: { domain: { type: 'text' } },
  uniqueInNamespace: ['domain'],
};
const names = ['ann', 'bob', 'cy', 'dee'];
const rounds = 10;
/** Long enough to outlast a restart, and short enough to wait for if a release times out. */
const lockOptions = { ttlMs: 180_000 };
const violation = (rule: string) => ({ code: 'RULE_VIOLATED', details: { rule } });

/**
 * An application that keeps the client of a release, a watch and a lock while its cluster is
 * upgraded, beside one that uses transactions.
 */
export class TransactionUpgrade {
  /** The changes that the released client's watch has delivered, and any interruption of it. */
  private readonly watched: {
    kind: string;
    id?: string;
    data?: Record<string, unknown> | undefined;
  }[] = [];

  private constructor(
    private readonly cluster: TestCluster,
    private readonly released: MetadClient,
    private readonly lock: Lock,
  ) {}

  static async start(cluster: TestCluster, releasedClient: MetadClient) {
    const released = releasedClient.in('bank');
    await cluster.admin('_any', 'kind.apply', { written: accountKind });
    const upgrade = new TransactionUpgrade(
      cluster,
      released,
      await released.lock('books', lockOptions),
    );
    await upgrade.watch();
    for (const name of names) {
      await eventually(`the account ${name}`, () =>
        released.command('PutAccount', { name, balance: 0, visits: 0 }),
      );
    }
    return upgrade;
  }

  /**
   * Each write is sent just behind a transaction that locks its key. If a write passed the lock, the
   * commit would overwrite it.
   */
  async writeBesideTransactions() {
    const { position } = await this.transfer(0);
    expect(parseLogPosition(position).indexes.size).toBe(2);
    for (let round = 1; round <= rounds; round += 1) {
      await Promise.all([
        this.transfer(round),
        ...names.map((name) => this.released.command('PatchAccount', { name, visits: round })),
      ]);
      const replies = await Promise.all(
        names.map((name) => this.released.query('GetAccount', { name })),
      );
      expect(replies).toMatchObject(
        balances(round).map((data) => ({ item: { data: { ...data, visits: round } } })),
      );
    }
  }

  async expectUniqueValues() {
    const { cluster, released } = this;
    expect(await cluster.admin('_any', 'kind.apply', { written: siteKind })).not.toHaveProperty(
      'error',
    );
    await cluster.settled();
    const site = (name: string) => ({ name, domain: 'example.org' });
    const results = await Promise.allSettled(
      names.map((name) => released.command('PutSite', site(name))),
    );
    const taken = violation('unique');
    expect(results.filter(({ status }) => status === 'rejected')).toMatchObject(
      names.slice(1).map(() => ({ reason: taken })),
    );
    const batch = () => released.batch([{ command: 'PutSite', data: site('last') }]);
    await expect(batch()).rejects.toMatchObject(taken);
    await released.command('DeleteSite', {
      name: names[results.findIndex(({ status }) => status === 'fulfilled')],
    });
    expect(parseLogPosition((await batch()).position).indexes.size).toBe(1);
  }

  /** Hands the lock from before the upgrade to the current client, and back. */
  async expectLockHandovers() {
    let held = this.lock;
    for (const client of [this.cluster.client.in('bank'), this.released]) {
      const waiting = client.lock('books', lockOptions);
      expect(await this.released.tryLock('books')).toBeNull();
      expect(held.signal.aborted).toBe(false);
      await held.release();
      const next = await waiting;
      expect(next.fence).toBeGreaterThan(held.fence);
      held = next;
    }
    await expect(this.transfer(-1)).rejects.toMatchObject({ code: 'PRECONDITION_FAILED' });
  }

  /** The watch must deliver each committed change once, and neither aborted changes nor claims. */
  async expectWatchedChanges() {
    const { watched } = this;
    const changesPerAccount = 1 + 2 * rounds;
    const sites = ['site', 'site', 'site'];
    await eventually(
      'the watch has caught up',
      () => watched.length >= names.length * changesPerAccount + sites.length,
    );
    expect(watched.map(({ kind }) => kind).filter((kind) => kind !== 'account')).toEqual(sites);
    for (const name of names) {
      const counts = watched
        .filter(({ kind, id }) => kind === 'account' && id === name)
        .map(({ data }) => Math.abs(Number(data?.['balance'])) + Number(data?.['visits']));
      expect(counts).toEqual(Array.from({ length: changesPerAccount }, (_, at) => at));
    }
  }

  /** Sets all balances, provided that the released client still holds its first lock. */
  private transfer(amount: number) {
    const commands = [
      ...balances(amount).map((data) => ({ command: 'PatchAccount', data })),
      {
        command: 'check',
        data: { kind: '_lock', id: 'books/lock' },
        expect: { fence: this.lock.fence },
      },
    ];
    return this.cluster.client.in('bank').command('Transaction', { commands });
  }

  private async watch() {
    const watch = this.released.watch();
    const record = async () => {
      for await (const message of watch) {
        if (message.event === 'restart') this.watched.push({ kind: message.reason });
        if (message.event !== 'change') continue;
        this.watched.push({ kind: message.kind, id: message.id, data: message.record?.data });
      }
    };
    record().catch((error: unknown) => this.watched.push({ kind: String(error) }));
    await eventually('the watch is open', () => watch.standing().live);
  }
}

const balances = (amount: number) =>
  names.map((name, at) => ({ name, balance: at % 2 === 0 ? amount : -amount }));

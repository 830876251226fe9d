import { expect } from '@jest/globals';
import type { MetadClient } from '@metad/client';
import { parseLogPosition } from '@metad/contract';
import type { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import type { LoadPace } from '../../fixtures/load-pace.js';
import { execute } from '../../fixtures/test-database.js';

const plan = { kind: 'plan', about: 'The target of a reference', key: ['name'] };
const project = {
  kind: 'project',
  about: 'A kind that gains rules after the upgrade',
  key: ['project'],
  fields: { plan: { type: 'id' }, round: { type: 'integer' } },
};
const disk = {
  kind: 'disk',
  about: 'A child of a project',
  key: ['project', 'name'],
  parent: { kind: 'project', by: ['project'], required: true },
};
const reference = { references: [{ kind: 'plan', by: ['plan'] }] };
const check = { checks: { counted: { rule: 'self.round >= 0', message: 'negative round' } } };
const cascade = { cascade: true };

const projects = Array.from({ length: 24 }, (_, at) => `p${at}`);
/** The load writes only these projects, so the others stay as the release stored them. */
const busyProjects = projects.slice(0, 6);
const pauseMs = 50;
const violation = (rule: string, more = {}) => ({ details: { rule, ...more } });

/**
 * Kinds that a release has filled, and that gain a reference, a check and a cascade after the
 * upgrade. All the while, the release's client and the current one send and watch transactions.
 * They also list the records.
 */
export class RelationsUpgrade {
  private readonly clients: readonly MetadClient[];
  /** For each client, the messages that its watch has delivered. */
  private readonly watched = [[], []];
  /** The number of acknowledged transactions. */
  private round = 0;
  private isStopped = false;
  private load: Promise<void>;

  private constructor(
    private readonly cluster: TestCluster,
    private readonly released: MetadClient,
  ) {
    this.clients = [released, cluster.client.in('hosting')];
  }

  static async start(cluster: TestCluster, releasedClient: MetadClient, pace: LoadPace) {
    const upgrade = new RelationsUpgrade(cluster, releasedClient.in('hosting'));
    for (const kind of [plan, project, disk])
      expect(await upgrade.apply(kind)).not.toHaveProperty('error');
    await cluster.settled();
    await upgrade.watch();
    await upgrade.fill();
    upgrade.load = upgrade.transact(pace);
    // `awaitProgress` reports a failure of the load.
    upgrade.load.catch(() => upgrade.stop());
    await upgrade.awaitProgress();
    return upgrade;
  }

  stop() {
    this.isStopped = true;
  }

  /** Waits until each client has committed another transaction, and checks that lists include it. */
  async awaitProgress() {
    const round = this.round + this.clients.length;
    await eventually('transactions commit', () => this.isStopped || this.round > round);
    if (this.isStopped) await this.load;
    for (const client of this.clients) {
      const acknowledged = this.round;
      const { items } = await client.query('ListProjects', {});
      const current = items.filter(
        ({ id, data }) => busyProjects.includes(id) && data.round >= acknowledged,
      );
      expect(current.map(({ id }) => id)).toEqual(busyProjects);
    }
  }

  /** The tables that the release has created show only whole transactions. */
  async expectWholeReads() {
    const statement = `SELECT metad.is_whole('project') AS whole, array_agg(DISTINCT round) AS rounds
      FROM metad.project WHERE namespace = 'hosting' AND round > 0`;
    const seen = new Set();
    const parts = [];
    await eventually('SQL shows several transactions', async () => {
      const [{ whole, rounds }] = await execute(this.cluster.database.url, statement);
      if (whole && rounds.length > 1) parts.push(rounds);
      if (whole) seen.add(rounds[0]);
      return seen.size >= 10;
    });
    expect(parts).toEqual([]);
  }

  /** The rows that both releases have written must equal the state of the replicas. */
  async expectTablesVerified() {
    await this.cluster.settled();
    for (const name of ['project', 'history']) {
      const { out } = await this.cluster.metactl([
        'projection',
        'verify',
        name,
        '--node=n1',
        '-o',
        'json',
      ]);
      expect(JSON.parse(out)).toMatchObject({ report: { verification: { equal: true } } });
    }
  }

  /** Adds the rules, after correcting the two records of the release that violate them. */
  async addRules() {
    const written = { ...project, ...reference, ...check, ...cascade };
    await this.cluster.settled();
    expect(await this.change(written)).toMatchObject({ refused: { count: 2 } });
    await this.released.command('PatchProject', { project: 'dangling', plan: 'free' });
    await this.released.command('PatchProject', { project: 'negative', round: 0 });
    expect(await this.change(written)).not.toHaveProperty('refused');
    await this.awaitProgress();
  }

  async expectRulesEnforced() {
    for (const client of this.clients) {
      const patch = (data) => client.command('PatchProject', { project: projects.at(-1), ...data });
      await expect(patch({ plan: 'none' })).rejects.toMatchObject(violation('reference-exists'));
      await expect(patch({ round: -1 })).rejects.toThrow('negative round');
      await expect(client.command('DeletePlan', { name: 'paid' })).rejects.toMatchObject(
        violation('in-use', { referrers: { project: projects.length } }),
      );
    }
  }

  /** Ends the load. Each watch must have delivered every transaction once, whole and in order. */
  async expectEveryTransactionOnce() {
    this.stop();
    await this.load;
    const rounds = Array.from({ length: this.round + 1 }, (_, at) => at);
    for (const messages of this.watched) {
      for (const name of busyProjects) {
        const delivered = () =>
          messages.filter(({ id }) => id === name).map(({ record }) => record.data.round);
        const interruptions = () => messages.filter(({ event }) => event !== 'change');
        await eventually(
          'the watch has caught up',
          () => delivered().includes(this.round) || interruptions().length > 0,
        );
        expect(interruptions()).toEqual([]);
        expect(delivered()).toEqual(rounds);
      }
    }
  }

  /** Deleting the projects deletes their disks, and releases their plan. */
  async expectCascades() {
    const { released } = this;
    await Promise.all(projects.map((name) => released.command('DeleteProject', { project: name })));
    for (const messages of this.watched) {
      const deleted = () => messages.filter(({ record }) => record === null).map(({ id }) => id);
      await eventually('the cascades end', () => projects.every((id) => deleted().includes(id)));
      for (const name of projects)
        expect(deleted().filter((id) => id.split('/')[0] === name)).toEqual([`${name}/a`, name]);
    }
    expect(await released.command('DeletePlan', { name: 'paid' })).toMatchObject({ record: null });
  }

  private apply(written: object) {
    return this.cluster.admin('_any', 'kind.apply', { written });
  }

  /** Returns the kind's status once the change has taken effect or was refused. */
  private async change(written: object) {
    await this.apply(written);
    return eventually('the change has ended', async () => {
      const status = await this.cluster.admin('_any', 'kind.show', { kind: 'project' });
      return status.state === 'ready' && status;
    });
  }

  private async fill() {
    const { released } = this;
    for (const name of ['free', 'paid']) await released.command('PutPlan', { name });
    await released.command('PutProject', { project: 'dangling', plan: 'none', round: 0 });
    await released.command('PutProject', { project: 'negative', plan: 'free', round: -1 });
    await Promise.all(
      projects.map(async (name) => {
        await released.command('PutProject', { project: name, plan: 'paid', round: 0 });
        await released.command('PutDisk', { project: name, name: 'a' });
      }),
    );
  }

  /** Each transaction expects the values of the previous one, so a lost part fails the load. */
  private async transact(pace: LoadPace) {
    while (!this.isStopped) {
      const { round, clients } = this;
      const commands = busyProjects.map((name) => ({
        command: 'PatchProject',
        data: { project: name, round: round + 1 },
        expect: { round },
      }));
      const reply = await clients[round % clients.length].command('Transaction', { commands });
      if (reply.outcome === 'applied')
        expect(parseLogPosition(reply.position).indexes.size).toBe(2);
      this.round += 1;
      await pause(pauseMs);
      await pace.next();
    }
  }

  private async watch() {
    for (const [at, messages] of this.watched.entries()) {
      const watch = this.clients[at].watch();
      const record = async () => {
        for await (const message of watch)
          if (['change', 'restart'].includes(message.event)) messages.push(message);
      };
      record().catch((error: unknown) => messages.push({ event: String(error) }));
      await eventually('the watch is open', () => watch.standing().live);
    }
  }
}

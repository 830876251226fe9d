import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient, type Watch } from '@metad/client';
import type { NatsConnection } from '@nats-io/transport-node';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually, patienceMs, pause } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { TenantBroker } from '../../fixtures/secured/tenant-broker.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

// Two tenants share a cluster, each with the documented permissions. One misbehaves, and the other
// must keep working unaffected. For the effect on speed, run `npm run bench -- tenants`.

const MEMBERS = ['n1', 'n2', 'n3'];
const asked = { timeout: patienceMs };

interface Answer {
  readonly outcome?: string;
  readonly error?: { readonly code: string; readonly details?: Readonly<Record<string, unknown>> };
}

/** The well-behaved tenant, acme. It repeatedly updates a record and watches the changes. */
class Service {
  readonly done: string[] = [];
  readonly seen: string[] = [];
  private isOver = false;
  private readonly work: Promise<void>;
  private readonly watching: Promise<void>;

  private constructor(
    readonly client: MetadClient,
    /** Error codes that caused the client to retry. */
    readonly retries: readonly string[],
  ) {
    const changes = client.watch({ kind: 'tenant' }, { from: 'snapshot' });
    this.watching = this.follow(changes);
    this.work = this.go();
  }

  static async start(connection: NatsConnection): Promise<Service> {
    const retries: string[] = [];
    const client = await MetadClient.over(connection, {
      namespace: 'acme',
      timeoutMs: patienceMs,
      onRetry: ({ error }) => retries.push(error.code),
    });
    return new Service(client, retries);
  }

  /** Waits until 20 more commands have succeeded. */
  async goesOn(): Promise<void> {
    const before = this.done.length;
    await eventually('acme goes on', () => this.done.length >= before + 20);
  }

  async end(): Promise<void> {
    this.isOver = true;
    await this.work;
    await eventually('all is seen', () => this.seen.includes(this.done.at(-1) ?? ''));
    await this.client.close();
    await this.watching;
  }

  private async go(): Promise<void> {
    for (let at = 0; !this.isOver; at += 1) {
      const cell = `cell-${at}`;
      const { position } = await this.client.command('PlaceTenant', { tenantId: 'a', cell });
      this.done.push(position);
      const { item } = await this.client.query('GetTenant', { tenantId: 'a' });
      expect(item.data.cell).toBe(cell);
      await pause(20);
    }
  }

  private async follow(changes: Watch): Promise<void> {
    for await (const change of changes) {
      if (change.event === 'change') this.seen.push(change.position.split(',')[0]);
    }
  }
}

let folder: string;
let broker: TenantBroker;
let database: TestDatabase;
let nodes: TestNode[];
let acme: Service;
let bolt: NatsConnection;
let ops: NatsConnection;

async function start(): Promise<void> {
  folder = mkdtempSync(join(tmpdir(), 'metad-tenants-'));
  broker = await TenantBroker.start(folder);
  database = await openTestDatabase();
  nodes = MEMBERS.map(
    (name) =>
      new TestNode(folder, {
        METAD_NODE: name,
        METAD_MEMBERS: MEMBERS.join(','),
        DATABASE_URL: database.url,
        METAD_DATA_DIR: join(folder, name),
        METAD_NODE_SECRET: 'a secret of this test',
        ...SPREAD,
        ...broker.env,
      }),
  );
  await Promise.all(nodes.map((node) => node.ready()));
  [bolt, ops] = [await broker.connect('bolt'), await broker.connect('ops')];
  acme = await Service.start(await broker.connect('acme'));
}

async function stop(): Promise<void> {
  for (const node of nodes) await node.stop();
  await broker.stop();
  await database.close();
  rmSync(folder, { recursive: true, force: true });
}

const answer = async (subject: string, body: unknown): Promise<Answer> =>
  (await bolt.request(subject, JSON.stringify(body), asked)).json();
const send = (command: string, data: object, more: object = {}): Promise<Answer> =>
  answer(`metad.v1.cmd.bolt.${command}`, { commandId: randomUUID(), data, ...more });
const place = (tenantId: string, more: object = {}): Promise<Answer> =>
  send('PlaceTenant', { tenantId, cell: 'b' }, more);
const codesOf = (answers: readonly Answer[]): string[] => [
  ...new Set(answers.map(({ outcome, error }) => error?.code ?? outcome ?? 'answered')),
];
const times = <Made>(count: number, make: (at: number) => Made): Made[] =>
  Array.from({ length: count }, (_, at) => make(at));

/** Labels of about 15 KB in total. */
const labels = Object.fromEntries(times(60, (at) => [`l${at}`, 'x'.repeat(240)]));

/** Sets a quota for bolt. Low limits exercise the same checks and keep the test small. */
async function allow(limits: object): Promise<void> {
  for (const quota of [null, limits]) {
    const body = JSON.stringify({ namespace: 'bolt', quota });
    const reply = await ops.request('metad.v1.admin._any.quota.set', body, asked);
    expect(reply.json()).not.toHaveProperty('error');
  }
}

/** Sends commands in waves, because commands in flight do not yet count towards a quota. */
async function inWaves(make: (at: number) => Promise<Answer>): Promise<string[]> {
  const answers: Answer[] = [];
  for (let wave = 0; wave < 5; wave += 1) {
    answers.push(...(await Promise.all(times(40, (at) => make(wave * 40 + at)))));
  }
  return codesOf(answers);
}

describeWith(missingNatsServer(), 'a hostile tenant', () => {
  beforeAll(start);
  afterAll(stop);

  it('cannot use up the command ids of another tenant', async () => {
    const ids = times(20, () => randomUUID());
    await Promise.all(ids.map((commandId) => place('a', { commandId })));
    for (const [at, commandId] of ids.entries()) {
      const data = { tenantId: 'b', cell: `c${at}` };
      // The outcome is also `duplicate` if a move of the leader makes the client send it twice.
      await acme.client.command('PlaceTenant', data, { commandId });
      const { item } = await acme.client.query('GetTenant', { tenantId: 'b' });
      expect(item.data.cell).toBe(data.cell);
    }
  });

  it('is limited in its number of commands in flight', async () => {
    await allow({ commands: 16 });
    const answers = await Promise.all(times(2_000, (at) => place(`t${at % 10}`)));
    expect(codesOf(answers)).toEqual(expect.arrayContaining(['OVERLOADED']));
    await acme.goesOn();
  });

  it('is limited in its commands per second', async () => {
    await allow({ commandsPerSecond: 10 });
    const answers = await Promise.all(times(500, (at) => place(`t${at % 10}`)));
    expect(codesOf(answers)).toEqual(expect.arrayContaining(['RATE_LIMITED']));
    await acme.goesOn();
  });

  it('is limited in its watches, and cannot starve others with lists and replays', async () => {
    await allow({ watches: 8 });
    const watches = times(60, (at) =>
      answer('metad.v1.watch.bolt', {
        watchId: `w${at}`,
        inbox: `_INBOX.bolt.w${at}`,
        from: 'snapshot',
      }),
    );
    expect(codesOf(await Promise.all(watches))).toContain('OVERLOADED');
    const lists = times(300, () => answer('metad.v1.query.bolt.ListTenants', { params: {} }));
    const catchups = times(100, () =>
      answer('metad.v1.query.bolt.Catchup', { params: { filter: { kind: 'tenant' } } }),
    );
    const [listed] = await Promise.all([
      acme.client.query('ListTenants', {}),
      ...lists,
      ...catchups,
    ]);
    expect(listed.items.length).toBeGreaterThan(0);
    await acme.client.watch({}, { from: 'snapshot' })[Symbol.asyncIterator]().next();
    await acme.goesOn();
  });

  it('cannot exceed its quotas for records and bytes', async () => {
    await allow({ records: 20 });
    expect(await inWaves((at) => place(`more-${at}`))).toContain('QUOTA_EXCEEDED');
    await allow({ records: 1_000, recordBytes: 100_000 });
    const large = (at: number) =>
      send('PlaceTenant', { tenantId: `large-${at}`, cell: 'b', labels });
    expect(await inWaves(large)).toContain('QUOTA_EXCEEDED');
    await acme.goesOn();
  });

  it('cannot overload a node with small requests that cause much work', async () => {
    await allow({ records: 1_000 });
    const owned = { tenantId: 'fat', resourceId: 'r', labels, node: 'n' };
    await send('AssignResource', owned);
    const verbs = ['ClaimOwnership', 'ReleaseOwnership'];
    const steps = times(128, (at) => ({
      command: verbs[at % 2],
      data: { tenantId: 'fat', resourceId: 'r', owner: 'bolt' },
    }));
    // On a busy machine, the last batches can outlast the node's time limit.
    const sendUntilDecided = async (): Promise<Answer> => {
      const answer = await send('Batch', { commands: steps });
      return answer.error?.code === 'OUTCOME_UNKNOWN' ? sendUntilDecided() : answer;
    };
    const answers = await Promise.all(times(50, sendUntilDecided));
    expect(codesOf(answers)).toEqual(['TOO_LARGE']);
    await acme.goesOn();
  });

  it('cannot impersonate another identity or namespace', async () => {
    for (const actor of ['token:ops', 'person:ann@example.com', 'certificate:ops']) {
      const { error } = await place('a', { meta: { actor } });
      expect(error?.code).toBe('INVALID_ARGUMENT');
    }
    const { error } = await place('a', { namespace: 'acme' });
    expect(error).toBeDefined();
  });

  it('cannot direct replies to the inboxes of others', async () => {
    const witness = await broker.connect('witness');
    const heard: string[] = [];
    witness.subscribe('_INBOX.>', { callback: (_e, { subject }) => void heard.push(subject) });
    await witness.flush();
    for (const reply of ['_INBOX.acme.x', '_INBOX.$node.x', '_INBOX._all.x']) {
      const body = JSON.stringify({ commandId: randomUUID(), data: { tenantId: 'x', cell: 'x' } });
      bolt.publish('metad.v1.cmd.bolt.PlaceTenant', body, { reply });
    }
    await place('a');
    await witness.flush();
    expect(heard.filter((subject) => subject.endsWith('.x'))).toEqual([]);
  });

  it('has not affected the other tenant, which was never throttled and saw its changes in order', async () => {
    await acme.goesOn();
    await acme.end();
    expect(acme.retries.filter((code) => /OVERLOADED|QUOTA|LIMITED/.test(code))).toEqual([]);
    expect(acme.seen.filter((position) => acme.done.includes(position))).toEqual(acme.done);
  });
});

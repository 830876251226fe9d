import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import {
  loadKeyHashFunction,
  MetadError,
  parseGatheredNamespaces,
  PartitionMap,
} from '@metad/contract';
import type { ClientOptions } from './client-options.js';
import { MetadClient } from './metad-client.js';
import {
  ManualClock,
  MemoryBroker,
  type JsonMessageBody,
  type MemoryConnection,
} from './testing/index.js';

const APPLIED = { outcome: 'applied', version: 1, events: [], record: null };
const applied = (index = 5) => ({ ...APPLIED, position: `m1.aa.1.${index}` });
const refusal = (code: MetadError['code'], details = {}) =>
  new MetadError(code, 'as scripted', details).toBody();
const assign = { tenantId: 'acme', resourceId: 'db-1', node: 'n1' };

let clock: ManualClock;
let broker: MemoryBroker;
let connection: MemoryConnection;

async function clientWith(options: Partial<ClientOptions> = {}): Promise<MetadClient> {
  connection = broker.connect();
  return MetadClient.over(connection, {
    namespace: 'prod',
    clock,
    random: { fraction: () => 0.5, below: () => 0 },
    routing: 'any',
    ...options,
  });
}

/** Answers commands from a script, one step per attempt. A null step sends no reply. */
function scripted(...script: (object | null)[]): JsonMessageBody[] {
  const heard: JsonMessageBody[] = [];
  broker.answer('metad.v1.cmd.*.*', (body) => {
    heard.push(body);
    return script[Math.min(heard.length, script.length) - 1] ?? null;
  });
  return heard;
}

const failure = (promise: Promise<unknown>): Promise<MetadError> =>
  promise.then(
    () => Promise.reject(new Error('did not fail')),
    (error: unknown) => error as MetadError,
  );

beforeEach(async () => {
  await loadKeyHashFunction();
  clock = new ManualClock();
  broker = new MemoryBroker();
});
afterEach(() => connection.close());

describe('a command', () => {
  it('is answered', async () => {
    const heard = scripted(applied());
    const client = await clientWith({ actor: 'scheduler' });
    const reply = await client.command('AssignResource', assign, { expect: { absent: true } });
    expect(reply).toEqual(applied());
    expect(heard[0]).toEqual({
      commandId: expect.stringMatching(/^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab]/),
      namespace: 'prod',
      command: 'AssignResource',
      data: assign,
      expect: { absent: true },
      meta: { actor: 'scheduler' },
    });
  });

  it('is sent again, byte for byte, while there is no leader', async () => {
    scripted(refusal('NO_LEADER'), refusal('NO_LEADER'), applied());
    const client = await clientWith();
    const reply = client.command('AssignResource', assign);
    await clock.advance(200);
    expect(await reply).toEqual(applied());
    const sent = broker.published.filter(({ subject }) => subject.startsWith('metad.v1.cmd'));
    expect(sent).toHaveLength(3);
    expect(new Set(sent.map(({ text }) => text)).size).toBe(1);
  });

  it('reports every retry', async () => {
    scripted(refusal('NO_LEADER', { retryAfterMs: 100 }), refusal('OVERLOADED'), applied());
    const told: unknown[] = [];
    const client = await clientWith({
      onRetry: ({ name, attempts, waitMs, error }) =>
        told.push([name, attempts, waitMs, error.code]),
    });
    const reply = client.command('AssignResource', assign);
    await clock.advance(1_000);
    await reply;
    expect(told).toEqual([
      ['AssignResource', 1, 110, 'NO_LEADER'],
      ['AssignResource', 2, 20, 'OVERLOADED'],
    ]);
  });

  it('is resent after a timeout, and returns the duplicate reply', async () => {
    const heard = scripted(null, { ...applied(), outcome: 'duplicate' });
    const client = await clientWith({ attemptTimeoutMs: 500 });
    const reply = client.command('AssignResource', assign);
    await clock.advance(1_000);
    expect(await reply).toMatchObject({ outcome: 'duplicate', resent: true });
    expect(heard[0]?.['commandId']).toBe(heard[1]?.['commandId']);
  });

  it('is not marked as resent if its earlier attempts certainly had no effect', async () => {
    scripted(refusal('NO_LEADER'), { ...applied(), outcome: 'duplicate' });
    const reply = (await clientWith()).command('AssignResource', assign);
    await clock.advance(1_000);
    expect(await reply).not.toHaveProperty('resent');
  });

  it.each(['VERSION_CONFLICT', 'RULE_VIOLATED', 'INVALID_ARGUMENT', 'FORBIDDEN'] as const)(
    'is not sent again after %s',
    async (code) => {
      const heard = scripted(refusal(code, { version: 8 }), applied());
      const client = await clientWith();
      const error = await failure(client.command('AssignResource', assign));
      expect(error).toMatchObject({ code, message: 'as scripted', details: { version: 8 } });
      expect(heard).toHaveLength(1);
    },
  );

  it('fails with the last error on timeout if no attempt had an unknown outcome', async () => {
    scripted(refusal('NO_LEADER'));
    const client = await clientWith();
    const error = failure(client.command('AssignResource', assign, { timeoutMs: 1_000 }));
    await clock.advance(2_000);
    expect(await error).toMatchObject({ code: 'NO_LEADER', definite: true });
  });

  it('has an unknown outcome if one attempt got no reply, whatever later attempts return', async () => {
    scripted(null, refusal('NO_LEADER'));
    const client = await clientWith({ attemptTimeoutMs: 300 });
    const error = failure(client.command('AssignResource', assign, { timeoutMs: 1_000 }));
    await clock.advance(2_000);
    expect(await error).toMatchObject({ code: 'OUTCOME_UNKNOWN', definite: false });
  });

  it('keeps that code in a dry run, but says that nothing has changed', async () => {
    scripted(null);
    const client = await clientWith({ attemptTimeoutMs: 300 });
    const options = { timeoutMs: 1_000, dryRun: true };
    const error = failure(client.command('AssignResource', assign, options));
    await clock.advance(2_000);
    expect(await error).toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      message: 'the dry run returned no result; it changed nothing, and can be repeated',
    });
  });

  it('has an unknown outcome if it is rejected before the log after an unanswered attempt', async () => {
    scripted(null, refusal('FORBIDDEN'));
    const client = await clientWith({ attemptTimeoutMs: 300 });
    const error = failure(client.command('AssignResource', assign));
    await clock.advance(1_000);
    expect(await error).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  });

  it('is not retried when an operator must first free capacity', async () => {
    const heard = scripted(refusal('QUOTA_EXCEEDED', { retryAfterMs: 10 }), applied());
    const client = await clientWith();
    const error = await failure(client.command('AssignResource', assign));
    expect([error.code, heard.length]).toEqual(['QUOTA_EXCEEDED', 1]);
  });

  it('is definitely refused when the refusal is about the command itself', async () => {
    scripted(null, refusal('VERSION_CONFLICT'));
    const client = await clientWith({ attemptTimeoutMs: 300 });
    const error = failure(client.command('AssignResource', assign));
    await clock.advance(1_000);
    expect(await error).toMatchObject({ code: 'VERSION_CONFLICT' });
  });

  it('waits as long as the server asks, and not at all when that is too long', async () => {
    const heard = scripted(refusal('RATE_LIMITED', { retryAfterMs: 5_000 }), applied());
    const client = await clientWith();
    const error = await failure(client.command('AssignResource', assign, { timeoutMs: 3_000 }));
    expect(error.code).toBe('RATE_LIMITED');
    const patient = client.command('AssignResource', assign, { timeoutMs: 9_000 });
    await clock.advance(6_000);
    await expect(patient).resolves.toEqual(applied());
    expect(heard).toHaveLength(2);
  });

  it('fails definitely with NO_LEADER if no node is subscribed', async () => {
    const client = await clientWith();
    const error = failure(client.command('AssignResource', assign, { timeoutMs: 500 }));
    await clock.advance(1_000);
    expect(await error).toMatchObject({ code: 'NO_LEADER', details: { reason: 'nobody' } });
  });

  it('ends when it is aborted', async () => {
    scripted(null);
    const client = await clientWith();
    const controller = new AbortController();
    const error = failure(client.command('AssignResource', assign, { signal: controller.signal }));
    controller.abort(new Error('enough'));
    expect(await error).toMatchObject({ message: 'enough' });
  });

  it('waits for the connection to come back', async () => {
    const heard = scripted(applied());
    const client = await clientWith();
    connection.cut();
    await clock.advance(1);
    const reply = client.command('AssignResource', assign);
    await clock.advance(1_000);
    expect(heard).toHaveLength(0);
    connection.restore();
    await clock.advance(10);
    expect(await reply).toEqual(applied());
  });

  it('is resent if the connection broke while it was in flight', async () => {
    const heard = scripted(null, { ...applied(), outcome: 'duplicate' });
    const client = await clientWith();
    const reply = client.command('AssignResource', assign);
    await clock.advance(1);
    connection.cut();
    await clock.advance(100);
    connection.restore();
    await clock.advance(100);
    expect(await reply).toMatchObject({ outcome: 'duplicate' });
    expect(heard).toHaveLength(2);
  });

  it('is sent even if this library does not know its name', async () => {
    const heard = scripted(applied());
    const client = await clientWith();
    await client.command('PaintFence', { colour: 'green' });
    expect(heard[0]).toMatchObject({ command: 'PaintFence', data: { colour: 'green' } });
  });
});

describe('routing', () => {
  const map = (generation: number) => ({
    incarnation: 'aa',
    map: { ...PartitionMap.withEqualRanges(4).data, generation },
  });
  const subjects = () =>
    broker.published.map(({ subject }) => subject).filter((s) => !s.startsWith('_INBOX'));

  beforeEach(() => void broker.answer('metad.v1.admin._any.cluster.map', () => map(1)));

  async function primed(): Promise<MetadClient> {
    const client = await clientWith({ routing: 'leader' });
    broker.answer('metad.v1.cmd.*.*', () => applied());
    await client.command('AssignResource', assign);
    await clock.advance(10);
    broker.published.length = 0;
    return client;
  }

  it('finds the leader of a gathered namespace without the declaration of any kind', async () => {
    const { data } = PartitionMap.fromLayout({
      partitions: 4,
      gathered: parseGatheredNamespaces('*'),
    });
    const other = new MemoryBroker();
    other.answer('metad.v1.admin._any.cluster.map', () => ({ incarnation: 'aa', map: data }));
    other.answer('metad.v1.cmd.*.*', () => applied(5));
    other.answer('metad.v1.p.*.cmd', () => applied(6));
    const client = await MetadClient.over(other.connect(), { namespace: 'prod', clock });
    expect(await client.command('PutCell', { cell: 'a' })).toEqual(applied(5));
    await clock.advance(10);
    expect(await client.command('PutCell', { cell: 'a' })).toEqual(applied(6));
  });

  it('goes to any node first and to the leader once the map is known', async () => {
    const client = await primed();
    broker.answer('metad.v1.p.*.cmd', () => applied(6));
    expect(await client.command('AssignResource', assign)).toEqual(applied(6));
    expect(subjects()).toEqual([expect.stringMatching(/^metad\.v1\.p\.\d\.cmd$/)]);
  });

  it('falls back to any node at once when the leader is unreachable', async () => {
    const client = await primed();
    expect(await client.command('AssignResource', assign)).toEqual(applied());
    expect(subjects()).toEqual([
      expect.stringMatching(/^metad\.v1\.p\.\d\.cmd$/),
      'metad.v1.cmd.prod.AssignResource',
    ]);
  });

  it('gives up if the connection closes while it waits to call the leader again', async () => {
    const client = await primed();
    broker.answer('metad.v1.p.*.cmd', () => refusal('OVERLOADED', { retryAfterMs: 100 }));
    // The manual clock stands still, so only the signal could end a loop of immediate retries.
    const stop = new AbortController();
    const signal = Object.defineProperty(stop.signal, 'aborted', {
      get: () => client.statistics().retries > 10,
    });
    const call = failure(client.command('AssignResource', assign, { signal }));
    await clock.advance(10);
    connection.close();
    await clock.advance(1_000);
    expect(await call).toMatchObject({ code: 'NO_LEADER', details: { reason: 'closed' } });
  });

  it('asks for the map again when a partition has moved', async () => {
    const client = await primed();
    broker.answer('metad.v1.p.*.cmd', () => refusal('PARTITION_MOVED'));
    await client.command('AssignResource', assign);
    expect(subjects()).toContain('metad.v1.admin._any.cluster.map');
    await clock.advance(10);
    expect(client.statistics().mapRefreshes).toBe(2);
  });

  it('does not ask for the map if it sends to any node, even when a partition has moved', async () => {
    const client = await clientWith({ routing: 'any' });
    let moves = 1;
    broker.answer('metad.v1.cmd.*.*', () =>
      (moves -= 1) >= 0 ? refusal('PARTITION_MOVED') : applied(),
    );
    const call = client.command('AssignResource', assign);
    await clock.advance(1_000);
    await call;
    expect(subjects()).toEqual(Array(2).fill('metad.v1.cmd.prod.AssignResource'));
  });

  it('retries a lookup of a moved key, and then sends it to the new leader', async () => {
    const client = await primed();
    const found = { item: { node: 'n1' }, position: 'm1.aa.1.9', lagMs: 0 };
    let moves = 1;
    broker.answer('metad.v1.p.*.query', () =>
      (moves -= 1) >= 0 ? refusal('PARTITION_MOVED', { partition: 4, retryAfterMs: 0 }) : found,
    );
    broker.answer('metad.v1.query.*.*', () => found);
    const look = () => client.query('GetResource', assign);
    expect(await look()).toEqual(found);
    await clock.advance(10);
    expect(client.statistics().mapRefreshes).toBe(2);
    expect(await look()).toEqual(found);
    expect(subjects().filter((subject) => subject !== 'metad.v1.admin._any.cluster.map')).toEqual([
      expect.stringMatching(/^metad\.v1\.p\.\d\.query$/),
      'metad.v1.query.prod.GetResource',
      expect.stringMatching(/^metad\.v1\.p\.\d\.query$/),
    ]);
  });

  it('stops calling leaders directly when the broker denies it', async () => {
    const client = await primed();
    for (let id = 0; id <= 4; id += 1) connection.forbidden.add(`metad.v1.p.${id}.cmd`);
    const first = client.command('AssignResource', assign);
    await clock.advance(10);
    expect(await first).toEqual(applied());
    await client.command('AssignResource', assign);
    expect(subjects()).toEqual([
      'metad.v1.cmd.prod.AssignResource',
      'metad.v1.cmd.prod.AssignResource',
    ]);
  });
});

describe('a session', () => {
  let asked: JsonMessageBody[];
  /** Overrides the nodes' normal reply to queries. */
  let says: object | null;

  beforeEach(() => {
    asked = [];
    says = null;
    let index = 5;
    broker.answer('metad.v1.cmd.*.*', () => applied((index += 1)));
    broker.answer('metad.v1.query.*.*', (body) => {
      asked.push(body);
      return says ?? { item: null, position: 'm1.aa.1.99', lagMs: 0 };
    });
  });

  it('reads what it wrote', async () => {
    const client = await clientWith();
    await client.query('GetTenant', { tenantId: 'acme' }, { consistency: 'session' });
    await client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    await client.query('GetTenant', { tenantId: 'acme' }, { consistency: 'session' });
    await client.query('GetTenant', { tenantId: 'acme' });
    expect(asked.map((body) => body['position'])).toEqual([undefined, 'm1.aa.1.6', undefined]);
  });

  it('is not advanced by a dry run', async () => {
    const client = await clientWith();
    await client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' }, { dryRun: true });
    expect(client.position()).toBeUndefined();
  });

  it('is shared across namespaces, but not with other sessions', async () => {
    const client = await clientWith();
    await client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    await client.in('test').query('GetTenant', { tenantId: 'acme' }, { consistency: 'session' });
    await client.newSession().query('GetTenant', { tenantId: 'acme' }, { consistency: 'session' });
    expect(asked.map((body) => body['position'])).toEqual(['m1.aa.1.6', undefined]);
    expect(asked.map((body) => body['namespace'])).toEqual(['test', 'prod']);
  });

  it('never reads older data than before if monotonicReads is set', async () => {
    const client = await clientWith({ monotonicReads: true });
    await client.query('GetTenant', { tenantId: 'acme' });
    expect(client.position()).toBe('m1.aa.1.99');
  });

  it('survives an explicit position from another incarnation', async () => {
    const client = await clientWith();
    await client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    says = refusal('INCARNATION_CHANGED', { incarnation: 'aa' });
    const stale = client.query('GetTenant', { tenantId: 'acme' }, { position: 'm1.zz.1.4' });
    expect(await failure(stale)).toMatchObject({ code: 'INCARNATION_CHANGED' });
    expect(client.position()).toBe('m1.aa.1.6');
  });

  it('fails once when the incarnation changes, and then reads its own writes again', async () => {
    const client = await clientWith();
    client.continueFrom('m1.old.1.9');
    says = refusal('INCARNATION_CHANGED', { incarnation: 'aa' });
    const query = client.query('GetTenant', { tenantId: 'acme' });
    expect(await failure(query)).toMatchObject({ code: 'INCARNATION_CHANGED' });
    expect(client.position()).toBeUndefined();
    await client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    expect(client.position()).toBe('m1.aa.1.6');
  });

  it('retries when a node still reports a replaced incarnation', async () => {
    const client = await clientWith({ monotonicReads: true });
    says = { item: null, position: 'm1.old.1.9', lagMs: 0 };
    await client.query('GetTenant', { tenantId: 'acme' });
    await client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    says = refusal('INCARNATION_CHANGED', { incarnation: 'old' });
    const late = client.query('GetTenant', { tenantId: 'acme' });
    await clock.advance(5);
    says = null;
    await clock.advance(1_000);
    expect(await late).toMatchObject({ position: 'm1.aa.1.99' });
    expect(client.position()).toBe('m1.aa.1.99');
  });

  it('switches to an incarnation that the cluster keeps reporting', async () => {
    const client = await clientWith({ monotonicReads: true });
    says = { item: null, position: 'm1.old.1.9', lagMs: 0 };
    await client.query('GetTenant', { tenantId: 'acme' });
    await client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    says = refusal('INCARNATION_CHANGED', { incarnation: 'old' });
    const query = failure(client.query('GetTenant', { tenantId: 'acme' }));
    await clock.advance(11_000);
    expect(await query).toMatchObject({ code: 'INCARNATION_CHANGED' });
    says = { item: null, position: 'm1.old.1.10', lagMs: 0 };
    await client.query('GetTenant', { tenantId: 'acme' });
    expect(client.position()).toBe('m1.old.1.10');
  });

  it('pages through a list', async () => {
    const pages = [
      { items: [1, 2], cursor: 'c1', position: 'm1.aa.1.9', lagMs: 0 },
      { items: [3], position: 'm1.aa.1.9', lagMs: 0 },
    ];
    const other = new MemoryBroker();
    const cursors: unknown[] = [];
    other.answer('metad.v1.query.*.*', (body) => {
      cursors.push(body['cursor']);
      return pages.shift() ?? null;
    });
    connection = other.connect();
    const client = await MetadClient.over(connection, { namespace: 'prod', clock });
    const seen: unknown[] = [];
    for await (const item of client.each('ListTenants', {})) seen.push(item);
    expect(seen.concat(cursors)).toEqual([1, 2, 3, undefined, 'c1']);
  });
});

describe('waitForJob', () => {
  const job = (state, rest = {}) => ({
    node: 'n2',
    kind: 'rebuild',
    projection: 'tenant',
    state,
    ...rest,
  });

  /** Only n2 knows the job, and answers from the script. Returns the result or the error. */
  async function wait(script: (object | null)[], options = {}) {
    const admin = 'metad.v1.admin';
    broker.answer(`${admin}._any.member.list`, () => ({ items: [{ node: 'n1' }, { node: 'n2' }] }));
    for (const node of ['_any', 'n1'])
      broker.answer(`${admin}.${node}.job.show`, () => refusal('NOT_FOUND'));
    broker.answer(`${admin}.n2.job.show`, () => script.shift() ?? null);
    const result = (await clientWith()).waitForJob('j', options).catch((error) => error);
    await clock.advance(100_000);
    return result;
  }

  it.each(['done', 'ready'])('follows a job across an outage until it is %s', async (end) => {
    const states: string[] = [];
    const script = [job('running'), null, refusal('RESTORING'), job('paused'), job(end)];
    expect(await wait(script, { onProgress: ({ state }) => states.push(state) })).toEqual(job(end));
    expect(states).toEqual(['running', 'paused', end]);
  });

  it.each([
    [
      job('failed', { reason: 'rows differ' }),
      { message: 'job j (rebuild tenant) failed: rows differ' },
    ],
    [job('cancelled'), { cause: job('cancelled') }],
    [refusal('NOT_FOUND'), { code: 'NOT_FOUND' }],
    [null, { code: 'OUTCOME_UNKNOWN' }],
  ])('throws after the reply %j', async (reply, error) => {
    expect(await wait([reply])).toMatchObject(error);
  });

  it('ends when its signal aborts', async () => {
    const controller = new AbortController();
    const options = {
      signal: controller.signal,
      onProgress: () => controller.abort(new Error('enough')),
    };
    expect(await wait([job('running'), job('done')], options)).toMatchObject({ message: 'enough' });
  });
});

describe('a client that is being refused', () => {
  const backlog = refusal('OVERLOADED', { limit: 'backlog', retryAfterMs: 250 });
  const many = (client: MetadClient, count: number) =>
    Array.from({ length: count }, (_, at) =>
      client.command('AssignResource', { ...assign, resourceId: `r${at}` }),
    );

  /** Returns a client whose first command was refused once. Later attempts get no reply. */
  async function refusedClient(first = backlog, options = {}) {
    const heard = scripted(first, applied(), null);
    const client = await clientWith(options);
    const call = client.command('AssignResource', assign);
    await clock.advance(300);
    await call;
    heard.length = 2;
    return { client, sent: () => heard.length - 2 };
  }

  it("sends only a window of the namespace's commands, and those of others as before", async () => {
    const { client, sent } = await refusedClient();
    void Promise.allSettled(many(client, 200));
    await clock.advance(0);
    expect([sent(), client.statistics().pending]).toEqual([64, 200]);
    void Promise.allSettled(many(client.in('other'), 100));
    void failure(client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' }));
    await clock.advance(0);
    expect(sent()).toBe(164);
  });

  it('limits a large burst before any refusal', async () => {
    const heard = scripted(null);
    const client = await clientWith();
    void Promise.allSettled(many(client, 5_000));
    await clock.advance(0);
    expect([heard.length, client.statistics().pending]).toEqual([1_536, 5_000]);
  });

  it('does not send its waiting calls as fast as they are refused', async () => {
    const heard = scripted(refusal('OVERLOADED', { limit: 'backlog', retryAfterMs: 5_000 }));
    const client = await clientWith();
    void failure(client.command('AssignResource', assign));
    await clock.advance(0);
    void Promise.allSettled(many(client, 1_000));
    await clock.advance(600);
    expect(heard).toHaveLength(1 + 3 * 64);
  });

  it('opens a watch again only after the delay that the refusal asks for', async () => {
    let requests = 0;
    broker.answer('metad.v1.watch.*', (body) => {
      if ('watchId' in body) requests += 1;
      return refusal('OVERLOADED', { limit: 'watches', retryAfterMs: 9_000 });
    });
    const client = await clientWith();
    const watch = client.watch({ kind: 'tenant' }, { from: 'snapshot' });
    void watch[Symbol.asyncIterator]().next();
    await clock.advance(8_900);
    expect(requests).toBe(1);
    await clock.advance(200);
    expect(requests).toBe(2);
    await client.close();
  });

  it('opens only a window of new watches after a refusal, and none that was closed meanwhile', async () => {
    let requests = 0;
    broker.answer('metad.v1.watch.*', (body) => {
      if ('watchId' in body) requests += 1;
      return refusal('OVERLOADED', { limit: 'watches', retryAfterMs: 9_000 });
    });
    const client = await clientWith();
    const open = () => {
      const watch = client.watch({ kind: 'tenant' }, { from: 'snapshot' });
      void watch[Symbol.asyncIterator]().next();
      return watch;
    };
    open();
    await clock.advance(0);
    const watches = Array.from({ length: 1_000 }, open);
    await clock.advance(300);
    expect(requests).toBe(1 + 2 * 64);
    for (const watch of watches) watch.close();
    await clock.advance(1_000);
    expect(requests).toBe(1 + 2 * 64);
    await client.close();
  });

  it('sends only a part of a burst of new watches before any is answered', async () => {
    let requests = 0;
    broker.answer('metad.v1.watch.*', (body) => {
      if ('watchId' in body) requests += 1;
      return null;
    });
    const client = await clientWith();
    for (let nth = 0; nth < 5_000; nth += 1) client.watch({ kind: 'tenant' }, { from: 'snapshot' });
    await clock.advance(100);
    expect(requests).toBe(1_024 + 512);
    await client.close();
  });

  it('completes every call in order', async () => {
    const heard = scripted(backlog, applied());
    const client = await clientWith();
    void client.command('AssignResource', assign);
    await clock.advance(300);
    await Promise.all(many(client, 1_000));
    const ids = heard.slice(2).map(({ data }) => data.resourceId);
    expect(ids).toEqual(Array.from({ length: 1_000 }, (_, at) => `r${at}`));
  });

  it('sends freely again ten seconds after the last refusal', async () => {
    const { client, sent } = await refusedClient();
    await clock.advance(10_000);
    void Promise.allSettled(many(client, 200));
    await clock.advance(0);
    expect(sent()).toBe(200);
  });

  it.each(['transactionWait', 'writesPaused'])('holds back no calls after %s', async (limit) => {
    const { client, sent } = await refusedClient(refusal('OVERLOADED', { limit }));
    void Promise.allSettled(many(client, 200));
    await clock.advance(0);
    expect(sent()).toBe(200);
  });

  it('fails a call that was never sent with an error that says so', async () => {
    const { client, sent } = await refusedClient();
    void Promise.allSettled(many(client, 64));
    const stop = new AbortController();
    const [late, aborted] = [{ timeoutMs: 500 }, { signal: stop.signal }].map((options, at) =>
      failure(client.command('AssignResource', { ...assign, resourceId: `s${at}` }, options)),
    );
    await clock.advance(500);
    stop.abort(new Error('stopped'));
    expect(await late).toMatchObject({ code: 'OVERLOADED', definite: true });
    expect(await aborted).toMatchObject({ message: 'stopped' });
    expect([sent(), client.statistics().pending]).toEqual([64, 64]);
  });

  it('sends a renewal although its limit on calls is reached', async () => {
    const { client, sent } = await refusedClient(backlog, { pendingMax: 10 });
    void Promise.allSettled(many(client, 20));
    await clock.advance(0);
    expect(sent()).toBe(10);
    void failure(client.command('RenewInstances', { service: 'api', instanceIds: ['a'] }));
    await clock.advance(0);
    expect(sent()).toBe(11);
  });
});

import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { createNatsSubjectBuilders } from '@metad/contract';
import type { NatsConnection } from '@nats-io/transport-node';
import { generateApiToken, hashToken } from '@metad/settings/tokens-file.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { TenantBroker } from '../../fixtures/secured/tenant-broker.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

// The router of deploy/nats/metad.conf and a token with a list of kinds try every subject and route.
// The subjects come from the protocol page and the contract, and the names of the commands, queries
// and operations from the running node. No request contains the marker.

const MARKER = 'marker-4f1c@example.com';
const KINDS = [
  {
    kind: 'placement',
    about: 'Where a customer is',
    key: ['name'],
    fields: { cell: { type: 'id' } },
    indexes: ['cell'],
  },
  {
    kind: 'customer',
    about: 'Contact data',
    key: ['name'],
    // One partition lets a single log entry change both kinds.
    parent: { kind: 'placement', by: ['name'] },
    fields: { email: { type: 'text' } },
    indexes: ['email'],
  },
];
const OWN = 'metad.v1.watch.acme.placement';
const tokens = { router: generateApiToken(), ops: generateApiToken() };
const since = new Date(Date.now() - 60_000).toISOString();
const storedBy = randomUUID();

let folder: string;
let broker: TenantBroker;
let database: TestDatabase;
let node: TestNode;
let writer: MetadClient<any>;
let start: string;
let paths: Record<string, object>;
let names: { commands: string[]; queries: string[]; operations: string[] };

/** Returns the status and body of a response. A stream is read up to the end of its snapshot. */
async function http(who: keyof typeof tokens, path: string, body?: object) {
  const response = await fetch(node.http + path, {
    method: body ? 'POST' : 'GET',
    headers: { authorization: `Bearer ${tokens[who]}`, 'content-type': 'application/json' },
    ...(body && { body: JSON.stringify(body) }),
  });
  let text = '';
  for await (const chunk of response.body ?? []) {
    text += Buffer.from(chunk).toString();
    if (response.headers.get('content-type')?.includes('event-stream') && /snapshot-end/.test(text))
      break;
  }
  return { status: response.status, text };
}

const store = (cell: string, commandId = randomUUID()) => {
  const commands = [
    { command: 'PutPlacement', data: { name: 'a', cell } },
    { command: 'PutCustomer', data: { name: 'a', email: `${cell}.${MARKER}` } },
  ];
  return writer.command('Batch', { commands }, { commandId });
};

async function open(): Promise<void> {
  folder = mkdtempSync(join(tmpdir(), 'metad-one-kind-'));
  [broker, database] = await Promise.all([TenantBroker.start(folder), openTestDatabase()]);
  const sha256 = (token) => hashToken(token).toString('hex');
  const entries = [
    { name: 'router', role: 'reader', kinds: ['placement'], sha256: sha256(tokens.router) },
    { name: 'ops', role: 'operator', sha256: sha256(tokens.ops) },
  ];
  writeFileSync(join(folder, 'tokens.json'), JSON.stringify({ tokens: entries }));
  node = await TestNode.start(folder, {
    ...broker.env,
    DATABASE_URL: database.url,
    METAD_WATCH_KINDS: 'on',
    METAD_AUDIT_FEED: 'on',
    METAD_HTTP_TOKENS_FILE: join(folder, 'tokens.json'),
  });
  for (const written of KINDS) {
    const applied = await http('ops', '/api/v1/admin/_any/kind/apply', { written });
    expect(applied.text).not.toContain('"error"');
  }
  const options = { namespace: 'acme', timeoutMs: patienceMs };
  writer = await MetadClient.over(await broker.connect('acme'), options);
  const { position } = await store('c1', storedBy);
  start = position.replace(/\d+$/, '0');
  await store('c2');
  for (const query of ['ListCustomers', 'ListPlacements']) await writer.query(query, {});

  paths = JSON.parse((await http('ops', '/openapi.json')).text).paths;
  const below = (area) =>
    Object.keys(paths).flatMap(
      (path) => new RegExp(`/${area}/[^/]+/(\\w+)$`).exec(path)?.[1] ?? [],
    );
  const operations = JSON.parse((await http('ops', '/api/v1/admin')).text).items;
  names = { commands: below('commands'), queries: below('queries'), operations };
}

async function close(): Promise<void> {
  await writer?.close();
  await node?.stop();
  await broker?.stop();
  await database?.close();
  rmSync(folder, { recursive: true, force: true });
}

/** Parameters that ask for the customer, or for the placement in the hope of getting both. */
const queryBodies = () =>
  [
    {},
    { name: 'a' },
    { commandId: storedBy },
    { since },
    { after: start },
    ...['customer', 'placement'].flatMap((kind) => [
      { kind },
      { kind, id: 'a' },
      { kind, id: 'a', at: '2999-01-01T00:00:00Z' },
      { kind, since },
      { kind, field: kind === 'customer' ? 'email' : 'cell' },
      { after: start, filter: { kind } },
    ]),
  ].map((params) => ({ params }));

const commandBodies = () =>
  [
    { name: 'a' },
    { commands: [{ command: 'get', data: { kind: 'customer', id: 'a' } }] },
    { commands: [{ command: 'DeleteCustomer', data: { name: 'a' } }] },
  ].map((data) => ({ commandId: randomUUID(), dryRun: true, data }));

const FILTERS = [
  undefined,
  {},
  { id: 'a' },
  { kind: 'customer' },
  { kind: null },
  { kind: '' },
  { kind: ['placement', 'customer'] },
  { kind: 'placement' },
];

const watchBodies = () =>
  FILTERS.flatMap((filter) =>
    ['snapshot', start].map((from) => {
      const watchId = randomUUID();
      return { watchId, inbox: `_INBOX.acme.router.${watchId}`, from, filter };
    }),
  );

/** Returns every subject of the protocol page and of the contract, with all names filled in. */
function allSubjects(): string[] {
  const page = readFileSync(
    new URL('../../../docs/reference/protocol.md', import.meta.url),
    'utf8',
  );
  const [table = ''] = /\| Purpose[^]*?\n\n/.exec(page) ?? [];
  const listed = [...table.matchAll(/^\|[^|]+\| `([^`]+)`/gm)].map(([, one]) => `metad.v1.${one}`);
  expect(listed).toContain('metad.v1.watch.<namespace>.<kind>');
  const values = {
    '<namespace>': ['acme', '_all'],
    '<kind>': ['placement', 'customer', '*', '>'],
    '<Command>': names.commands,
    '<Query>': names.queries,
    '<noun>.<verb>': names.operations,
    '<node>': ['_any', 'n1'],
    '<user>': ['router'],
    '<id>': ['a'],
  };
  const fill = (subject: string): string[] => {
    const name = Object.keys(values).find((one) => subject.includes(one));
    if (name !== undefined) return values[name].flatMap((one) => fill(subject.replace(name, one)));
    expect(subject).not.toContain('<');
    return [subject];
  };
  const built = Object.values<any>(createNatsSubjectBuilders('metad.v1')).flatMap((one) =>
    typeof one === 'string' ? [one] : ['acme', 'n1', 1].map((first) => one(first, 'customer', 'a')),
  );
  return [...new Set([...listed.flatMap(fill), ...built])];
}

/** Connects as the router, and records what it receives and what the broker denies. */
async function connectRouter() {
  const connection = await broker.connect('router');
  const received: string[] = [];
  const denied = new Set<string>();
  void (async () => {
    for await (const status of connection.status()) {
      const { error } = status as { error?: { operation?: string; subject?: string } };
      if (error) denied.add(`${error.operation} ${error.subject}`);
    }
  })();
  const listen = (subject: string) =>
    connection.subscribe(subject, {
      callback: (error, message) => {
        if (error) return;
        received.push(message.string());
        message.respond();
      },
    });
  const settle = async () => {
    await connection.flush();
    await new Promise((resolve) => setImmediate(resolve));
  };
  return { connection, received, denied, listen, settle };
}

const ask = (connection: NatsConnection, subject: string, body: object) =>
  connection.request(subject, JSON.stringify(body), { timeout: patienceMs });

describeWith(missingNatsServer(), 'a reader of one kind', () => {
  beforeAll(open);
  afterAll(close);

  it('never sees another kind over NATS', async () => {
    const { connection, received, denied, listen, settle } = await connectRouter();
    const subjects = allSubjects();
    const inboxes = ['>', '_INBOX.>', '_INBOX.acme.>', '_INBOX.acme.*', '_INBOX.acme.*.*'];
    const feeds = ['metad.v1.>', 'metad.v1.evt.acme.>', 'metad.v1.audit.>'];
    const listened = [...subjects.filter((one) => !/>\./.test(one)), ...inboxes, ...feeds];
    for (const subject of [...listened, '_INBOX.acme.router.>']) listen(subject);
    for (const subject of subjects) connection.publish(subject, '{}');
    await settle();
    expect(listened.filter((subject) => !denied.has(`subscription ${subject}`))).toEqual([]);
    const allowed = subjects.filter((subject) => !denied.has(`publish ${subject}`));
    expect(allowed.sort()).toEqual([
      'metad.v1.query.acme.GetPlacement',
      'metad.v1.query.acme.ListPlacements',
      OWN,
    ]);

    let watches = 0;
    const disguised = names.queries.map((query) => ({ query, params: { name: 'a' } }));
    for (const subject of allowed) {
      for (const body of [...queryBodies(), ...disguised, ...commandBodies(), ...watchBodies()]) {
        const reply = await ask(connection, subject, body);
        if (reply.json<any>().watchId !== undefined) watches += 1;
      }
    }
    expect(watches).toBe(8);
    await store('live');
    await store('last');
    await eventually('every watch has the last change', () => {
      return received.filter((text) => /^{"event":"change".*"last"/.test(text)).length === watches;
    });
    expect(received.filter((text) => text.includes(MARKER))).toEqual([]);
    await connection.close();
  });

  it('never sees another kind over HTTP, where an operator does with the same requests', async () => {
    const requests: { name: string; path: string; body?: object }[] = [];
    for (const name of names.queries) {
      const path = `/api/v1/queries/acme/${name}`;
      requests.push(...queryBodies().map((body) => ({ name, path, body })));
    }
    for (const namespace of ['acme', '_all']) {
      for (const filter of FILTERS) {
        const query = filter ? `&filter=${encodeURIComponent(JSON.stringify(filter))}` : '';
        for (const more of ['', '&kind=placement', '&kind=placement&kind=customer']) {
          const path = `/api/v1/watch/${namespace}?from=snapshot${query}${more}`;
          requests.push({ name: 'watch', path });
        }
      }
    }
    for (const name of names.commands) {
      const path = `/api/v1/commands/acme/${name}`;
      requests.push(...commandBodies().map((body) => ({ name, path, body })));
    }
    const answered = new Set<string>();
    const revealing = new Set<string>();
    for (const { name, path, body } of requests) {
      const { status, text } = await http('router', path, body);
      expect(`${path} ${text}`).not.toContain(MARKER);
      if (status === 200) answered.add(name);
      if (revealing.has(name) || path.includes('_all')) continue;
      if ((await http('ops', path, body)).text.includes(MARKER)) revealing.add(name);
    }
    const ofAnyKind = [
      'Browse',
      'Catchup',
      'ChangedSince',
      'CountBy',
      'GetAsOf',
      'GetHistory',
      'watch',
    ];
    expect([...answered].sort()).toEqual(
      [...ofAnyKind, 'Facets', 'GetPlacement', 'ListPlacements'].sort(),
    );
    expect([...revealing]).toEqual(
      expect.arrayContaining([...ofAnyKind, 'GetCommandOutcome', 'GetCustomer', 'DeleteCustomer']),
    );

    for (const operation of names.operations) {
      const path = `/api/v1/admin/_any/${operation.replace('.', '/')}`;
      expect([path, (await http('router', path, {})).status]).toEqual([path, 403]);
    }
    for (const path of ['/api/v1/admin', '/api/v1/admin/dashboard/stream'])
      expect([path, (await http('router', path)).status]).toEqual([path, 403]);
    const others = Object.keys(paths).filter((path) => !path.includes('{'));
    for (const path of [...others, '/metrics', '/openapi.json', '/api/v1/access'])
      expect((await http('router', path)).text).not.toContain(MARKER);
  });

  it('keeps a cache, pings, names a node and closes without a denied request', async () => {
    const { connection, denied, settle } = await connectRouter();
    const options = { namespace: 'acme', watchKinds: true, inboxPrefix: '_INBOX.acme.router' };
    const client = await MetadClient.over<any>(connection, options);
    const cache: any = client.cache('placement' as never, { maxStaleMs: patienceMs });
    await cache.ready();
    await store('moved');
    await eventually('the cache has the move', () => cache.get('a').data.cell === 'moved');
    await client.close();

    expect((await ask(connection, OWN, { ping: true })).json()).toEqual({ node: 'n1' });
    const named = { watchId: 'named', inbox: '_INBOX.acme.router.named', node: 'n1' };
    expect((await ask(connection, OWN, named)).json()).toMatchObject({ node: 'n1' });
    const foreign = await ask(connection, OWN, { ping: true, filter: { kind: 'customer' } });
    expect(foreign.json()).toMatchObject({ error: { code: 'FORBIDDEN' } });
    await settle();
    expect([...denied]).toEqual([]);
    await connection.close();
  });

  it('closes its own watch, but neither closes nor replaces that of another kind', async () => {
    const [router, service] = [await broker.connect('router'), await broker.connect('acme')];
    const cells = { whole: '', customer: '', own: '' };
    const subjects = {
      whole: 'metad.v1.watch.acme',
      customer: 'metad.v1.watch.acme.customer',
      own: OWN,
    };
    for (const [watchId, subject] of Object.entries(subjects)) {
      const inbox = `_INBOX.acme.${watchId}`;
      service.subscribe(inbox, {
        callback: (_error, message) => void (cells[watchId] += message.string()),
      });
      await ask(service, subject, { watchId, inbox });
      await ask(router, OWN, { watchId, inbox });
      await ask(router, OWN, { close: watchId, inbox });
      await ask(router, OWN, { close: watchId });
    }
    await store('after');
    await eventually('the other watches go on', () =>
      [cells.whole, cells.customer].every((text) => text.includes(`after.${MARKER}`)),
    );
    expect(cells.own).not.toContain('after');
  });
});

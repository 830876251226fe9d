import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { ADMIN_REPLY_SCHEMAS } from '../../../src/admin/reply-schemas.js';
import { generateApiToken, hashToken } from '@metad/settings/tokens-file.js';
import { startBroker } from '../../../tools/dev-cluster/index.js';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { whileStopped } from '../../fixtures/process-under-test.js';
import { TenantBroker } from '../../fixtures/secured/tenant-broker.js';
import { buildGoReader, GuideReader, missingGo } from './guide-readers.js';
import { JetStreamBrokers } from './jetstream-brokers.js';

// The operations on buckets, with one node. The buckets are on another broker than the node's own.

const SITE = {
  kind: 'site',
  about: 'Where a site runs',
  key: ['org', 'name'],
  fields: { cell: { type: 'text' }, tier: { type: 'text', optional: true } },
};
const tokens = { reader: generateApiToken(), operator: generateApiToken() };

let brokers: JetStreamBrokers;
let cluster: TestCluster;

async function metactl(line: string, code = 0): Promise<string> {
  const run = await cluster.metactl(line.split(' '));
  expect(run).toMatchObject({ code });
  return run.out + run.err;
}

const put = (name: string, cell: string, tier = 'gold') =>
  cluster.client.command('PutSite', { org: 'acme', name, cell, tier });

const http = (role: keyof typeof tokens, path: string, body?: object) =>
  fetch(cluster.httpOf('n1') + path, {
    method: body ? 'POST' : 'GET',
    headers: { authorization: `Bearer ${tokens[role]}`, 'content-type': 'application/json' },
    ...(body && { body: JSON.stringify(body) }),
  });

describeWith(missingNatsServer(), 'the operations on buckets', () => {
  beforeAll(async () => {
    brokers = await JetStreamBrokers.start();
    const entries = Object.entries(tokens).map(([role, token]) => ({
      name: role,
      role,
      sha256: hashToken(token).toString('hex'),
    }));
    const METAD_HTTP_TOKENS_FILE = join(brokers.folder, 'tokens.json');
    writeFileSync(METAD_HTTP_TOKENS_FILE, JSON.stringify({ tokens: entries }));
    const env = { METAD_BUCKET_NATS_URL: brokers.url, METAD_HTTP_TOKENS_FILE };
    cluster = await TestCluster.start({ env });
    await cluster.admin('_any', 'kind.apply', { written: SITE });
    await Promise.all([put('db.1', 'eu-1'), put('web', 'eu-2'), put('test', 'eu-3', 'free')]);
  });

  afterAll(async () => {
    await cluster?.close();
    await brokers.close();
  });

  it.each([
    ['--fields cel', /fields names cel, which is not a field of site; did you mean cell\?/],
    ['--where teir=gold', /where.teir is not a field of .*; did you mean tier\?/],
    ['--key {org}', /key must name each key field of site once, and no other: \{org\}, \{name\}/],
    ['--key {org}-{name}', /key must consist of parts that are separated by \. or \//],
    ['--replicas 3', /replicas > 1 not supported/],
  ])('reject %s, and declare nothing', async (flags, message) => {
    expect(await metactl(`bucket set bad --kind site -n prod ${flags}`, 4)).toMatch(message);
    expect(await cluster.admin('_any', 'bucket.list')).toEqual({ items: [] });
  });

  it('reject reserved names and unknown buckets', async () => {
    expect(await metactl('bucket set metad_status --kind site -n prod', 4)).toMatch(/reserved/);
    expect(await metactl('bucket set all --kind site -n _all', 4)).toMatch(/single namespace/);
    for (const operation of ['verify', 'rebuild', 'remove'])
      expect(await metactl(`bucket ${operation} nothing`, 4)).toMatch(/there is no bucket nothing/);
  });

  it("take another program's bucket over only when asked to", async () => {
    await new Kvm(brokers.nats).create('gold');
    await brokers.put('gold', 'site.acme/web', '{ "cell": "eu-2" }');
    await brokers.put('gold', 'site.acme/old', '{}');
    const before = await brokers.entries('gold');
    const set =
      'bucket set gold --kind site -n prod --key site.{org}/{name} --fields cell --where tier=gold';
    expect(await metactl(set, 4)).toMatch(/it already has keys.*--take-over/);
    const preview = await metactl(`${set} --dry-run`);
    expect(preview).toContain(
      'Keys to add: 1, to change: 0, to delete: 1, to leave as they are: 1.',
    );
    expect(preview).toContain('needs --take-over');
    expect(await brokers.entries('gold')).toEqual(before);

    expect(await metactl(`${set} --take-over`)).toMatch(/^gold +prod +site +n1 +live +2 /m);
    expect(await brokers.entries('gold')).toMatchObject([
      before[0],
      { key: 'site.acme/db=2E1', value: { cell: 'eu-1' } },
      { key: 'site.acme/old', value: null },
    ]);
    expect(JSON.parse(await metactl(`${set} -o json`))).toMatchObject({ outcome: 'unchanged' });
    const entries = await brokers.entries('gold');
    const question = await metactl('bucket set gold --kind site -n prod --where cell=eu-1', 1);
    expect(question).toMatch(/Without --fields cell, .* exposes .*tier/);
    expect(question).toMatch(/Without the condition tier="gold".*\nWithout --key .*\n.*--yes/);
    expect(await brokers.entries('gold')).toEqual(entries);
    expect(await metactl('bucket set gold --kind site -n test --yes', 4)).toMatch(/namespace prod/);
  });

  it('reject a change to the kind that a bucket depends on', async () => {
    const apply = (fields: object, dropped: string[], dryRun = false) =>
      cluster.admin('_any', 'kind.apply', { written: { ...SITE, fields, dropped }, dryRun });
    const replies = [
      await apply({ tier: SITE.fields.tier }, ['cell']),
      await apply({ cell: SITE.fields.cell }, ['tier'], true),
      await cluster.admin('_any', 'kind.remove', { kind: 'site', withRecords: true }),
    ];
    const details = { rule: 'kind-fits-buckets', bucket: 'gold' };
    expect(replies).toMatchObject(Array(3).fill({ error: { code: 'RULE_VIOLATED', details } }));
  });

  it('write a built-in kind in the nested form, without the ends of leases', async () => {
    const key = { tenantId: 'acme', resourceId: 'db' };
    await cluster.client.command('AssignResource', { ...key, node: 'a' });
    await metactl('bucket set resources --kind resource -n prod');
    // The second claim only prolongs the lease.
    for (let claims = 0; claims < 2; claims += 1)
      await cluster.client.command('ClaimOwnership', { ...key, owner: 'me', ttlMs: 600_000 });
    await metactl('bucket verify resources');
    const value = (await brokers.values('resources'))['acme.db'];
    expect(value).toMatchObject({ kind: 'resource', id: 'acme/db', owner: 'me', data: key });
    const names = 'createdAt data fence id kind namespace owner updatedAt version';
    expect(Object.keys(value).join(' ')).toBe(names);
    await metactl('bucket remove resources');
    expect(await brokers.values('resources')).toEqual({ 'acme.db': value });
  });

  it('need the operator role over HTTP, reply as documented, and are audited', async () => {
    const name = 'sites';
    const bodies = {
      set: { name, namespace: 'prod', kind: 'site' },
      rebuild: { name },
      verify: { name },
      list: {},
      remove: { name },
    };
    for (const [operation, body] of Object.entries(bodies)) {
      const path = `/api/v1/admin/_any/bucket/${operation}`;
      expect((await http('reader', path, body)).status).toBe(403);
      const reply = await (await http('operator', path, body)).json();
      expect(ADMIN_REPLY_SCHEMAS[`bucket.${operation}`].parse(reply)).toEqual(reply);
    }
    await eventually('the changes are audited', async () => {
      const { items } = await cluster.admin<any>('n1', 'audit.list', { kind: 'administration' });
      const actions = items.filter(({ via }) => via === 'http').map(({ action }) => action);
      expect(actions).toEqual(['bucket.remove', 'bucket.rebuild', 'bucket.set']);
      return true;
    });
  });

  it('name the bucket after an erasure', async () => {
    await cluster.client.command('DeleteSite', { org: 'acme', name: 'web' });
    expect(await metactl('erase -n prod site acme/web --yes')).toMatch(
      /The bucket gold shows deleted keys .* JetStream's files/,
    );
  });

  it('purge the delete markers in a rebuild only when asked to', async () => {
    const markers = async () => (await brokers.entries('gold')).filter(({ value }) => !value);
    await metactl('bucket rebuild gold');
    expect(await markers()).toHaveLength(2);
    await put('db.1', 'eu-4');
    await metactl('bucket verify gold');
    await metactl('bucket rebuild gold --purge-markers');
    expect(await markers()).toEqual([]);
  });

  it('repeat the declaration of a held bucket as a shell command, and show a change', async () => {
    const set = 'bucket set held --kind site -n prod';
    await metactl(`${set} --fields cell,tier --key s.{org}.{name} --where tier=gold cell!=it's,$x`);
    await brokers.put('metad_status', 'held', 'of another owner');
    const [, hint] = await eventually('the bucket is held', async () =>
      /^held: .* run metactl (.*)$/m.exec(await metactl('bucket list')),
    );
    expect(await metactl(`${set} --yes`, 4)).toContain(
      `to keep the declaration, run metactl ${hint}`,
    );
    const words = execFileSync('sh', ['-c', `printf '%s ' ${hint}`], { encoding: 'utf8' });
    const reply = JSON.parse(await metactl(`${words}-o json`));
    expect([reply.outcome, reply.state, reply.changes]).toEqual(['unchanged', 'live', undefined]);

    const change = 'from --fields cell,tier to whole records.';
    expect(await metactl(`${set} --dry-run`)).toContain(`The declaration would change ${change}`);
    expect(await metactl(`${set} --take-over --yes`)).toContain(
      `The declaration has changed ${change}`,
    );
    await metactl('bucket remove held');
  });

  it('do not delay commands while JetStream is frozen, which the health check reports', async () => {
    await whileStopped([brokers.servers[0].pid], async () => {
      await Promise.all(Array.from({ length: 600 }, (_, at) => put(`s${at}`, 'eu-1')));
      const { out } = await eventually('the health check fails', async () => {
        const run = await cluster.metactl(['check', 'health']);
        return run.code === 7 && run;
      });
      expect(out).toMatch(
        /^degraded: bucket gold has not been confirmed for .* failing: JetStream/,
      );
      expect((await http('reader', '/readyz')).status).toBe(200);
    });
    await eventually('the bucket is live', async () =>
      (await metactl('bucket list')).includes(' live '),
    );
    expect(await metactl('bucket verify gold')).toContain(
      'equals its records. Keys compared: 601.',
    );
    expect(await metactl('check health')).toBe('ok: health\n');
    const metrics = await (await http('reader', '/metrics')).text();
    expect(metrics).toMatch(/^metad_bucket_keys\{bucket="gold".* 601$/m);
    expect(metrics).toMatch(/^metad_bucket_confirmed_age_seconds\{bucket="gold".* [\d.]+$/m);
    expect(metrics).toMatch(/^metad_bucket_passes_total\{bucket="gold",reason="timeout"/m);
  });
});

describeWith(missingNatsServer() ?? missingGo(), 'the roles of deploy/nats/metad.conf', () => {
  it("let the nodes write only the listed bucket, and the guide's readers read it", async () => {
    const embedded = await startBroker();
    const broker = { url: embedded.url, ...DEFAULT_NAMES, close: () => embedded.close() };
    cluster = await TestCluster.open({ broker });
    const secured = await TenantBroker.start(cluster.folder, { jetstream: true });
    const readers: GuideReader[] = [];
    try {
      await cluster.start('n1');
      await cluster.admin('_any', 'kind.apply', { written: SITE });
      await put('web', 'eu-1');
      expect(await metactl('bucket set sites --kind site -n prod', 4)).toMatch(
        /install nats-server/,
      );

      await cluster.stop('n1');
      await cluster.launch('n1', { env: secured.env }).ready();
      const operator = await secured.connect('ops');
      const set = (name: string) =>
        eventually('the node answers', async () => {
          const body = JSON.stringify({ name, namespace: 'prod', kind: 'site' });
          const subject = 'metad.v1.admin.n1.bucket.set';
          const reply = (await operator.request(subject, body, { timeout: 30_000 })).json<any>();
          return !reply.error?.retryable && reply;
        });
      expect((await set('other')).error.message).toMatch(/denies .* \$JS.API.STREAM.INFO.KV_other/);
      expect(await set('sites')).toEqual({ name: 'sites', outcome: 'created' });

      const { program } = await buildGoReader(cluster.folder);
      const url = secured.env['NATS_URL'].replace('//', '//sites:sites-password@');
      readers.push(GuideReader.go(program, url), GuideReader.javaScript(url));
      for (const reader of readers) {
        await reader.says(/current: true/);
        expect(reader.cells).toEqual({ 'acme.web': 'eu-1' });
      }
      const bucket = await new Kvm(await secured.connect('sites')).open('sites');
      await expect(bucket.put('acme.web', '{}')).rejects.toThrow(/Permissions Violation/);
      const log = readFileSync(join(cluster.folder, 'nats.log'), 'utf8');
      const denied = Array.from(
        log.matchAll(/Violation.*Subject "(.*?)"/g),
        ([, subject]) => subject,
      );
      expect(new Set(denied)).toEqual(
        new Set(['$JS.API.STREAM.INFO.KV_other', '$KV.sites.acme.web']),
      );
    } finally {
      await Promise.all(readers.map((reader) => reader.kill()));
      await cluster.kill('n1');
      await secured.stop();
      await cluster.close();
    }
  });
});

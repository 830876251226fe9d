import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Shell } from '../../fixtures/cli/console-session.js';
import { expectGuideOutput } from '../../fixtures/cli/typed-guide.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { Operator } from './verbs/operator.js';

// Runs metactl apply, edit, delete and wait against three real nodes.

let operator: Operator;
const program = resolve('dist/libs/metactl/src/main.js');

beforeAll(async () => {
  operator = await Operator.start();
});
afterAll(() => operator.stop());

const environment = () => ({
  METAD_SUBJECT_PREFIX: operator.cluster.broker.prefix,
  METAD_NAMESPACE: 'prod',
  TMPDIR: operator.folder,
});
const run = (args: string[], env = {}) =>
  operator.cluster.metactl(args, { ...environment(), ...env });
const metactl = (...args: string[]) => run(args);

function file(name: string, text: string, mode = 0o600): string {
  const path = join(operator.folder, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode });
  return path;
}
const apply = (text: string, ...flags: string[]) =>
  metactl('apply', '-f', file('input.yaml', text), ...flags);
const dataOf = async (kind: string, id: string) =>
  JSON.parse((await metactl('get', kind, id, '-o', 'json')).out).item.data;
const outcomes = ({ out, err }) =>
  out === ''
    ? err
    : out
        .replace(/, version \d+/g, '')
        .trimEnd()
        .split('\n');

it('prints what the guide shows', async () => {
  const launcher = file(
    'bin/metactl',
    `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"`,
    0o700,
  );
  const shell = new Shell(operator.folder, {
    ...process.env,
    ...environment(),
    NATS_URL: operator.cluster.broker.url,
    PATH: [dirname(launcher), process.env['PATH']].join(delimiter),
  });
  await expectGuideOutput('docs/guides/declarative.md', shell, 'http://127.0.0.1:8080');
});

it('reads the declarations of a folder once, and those of its subfolders with -R', async () => {
  const declaration = (kind: string) =>
    `{ kind: ${kind}, about: Furniture, key: [name], fields: { size: { type: integer } } }`;
  const shelf = file('furniture/shelf.yaml', declaration('shelf'));
  file('furniture/small/stool.yml', declaration('stool'));
  const folder = dirname(shelf);
  expect(outcomes(await metactl('kind', 'diff', '-f', folder, shelf))).toEqual([
    'shelf would be created',
  ]);
  expect(outcomes(await metactl('kind', 'apply', '-R', '--dry-run', '-f', folder))).toEqual([
    'shelf would be created',
    'stool would be created',
  ]);
});

const SITE = `kind: site
about: Web sites
key: [name]
fields:
  issuer: { type: object, fields: { name: { type: text }, group: { type: text, default: internal } } }
  notAfter: { type: time, optional: true }
  rules: { type: list, max: 8, of: { type: object, fields: { host: { type: text, pattern: '^[a-z.]+$' } } } }
`;
const PAGE = `kind: page
about: Pages of a site
key: [site, name]
parent: { kind: site, by: [site], required: true }
fields: { path: { type: text } }
unique: [[path]]
`;
const page = (id: string, path: string) => `{ kind: page, id: ${id}, data: { path: ${path} } }`;
const SHOP = `kind: site
id: shop
data: { issuer: { name: ca }, notAfter: 2027-01-01T01:00:00+01:00, rules: [{ host: a.org }] }
`;

describe('apply', () => {
  it('previews and applies a folder with children before parents and records before kinds', async () => {
    const folder = dirname(file('config/a.yml', `${page('shop/home', '/')}\n---\n${SHOP}`));
    file('config/kinds/b.yaml', `${PAGE}---\n${SITE}`);
    file('config/notes.txt', 'not: [yaml');
    symlinkSync(folder, join(folder, 'loop'));

    const preview = await metactl('apply', '-R', '-f', folder, '--dry-run');
    expect(preview).toMatchObject({ code: 0, err: '' });
    expect(preview.out).toContain('+ notAfter: "2027-01-01T00:00:00.000Z"');
    expect(preview.out).toContain('+   group: internal');
    expect((await metactl('kind', 'show', 'site')).code).toBe(4);

    const names = ['kind site', 'kind page', 'site prod/shop', 'page prod/shop/home'];
    for (const outcome of ['created', 'unchanged']) {
      const result = await metactl('apply', '-R', '-f', folder);
      expect(outcomes(result)).toEqual(names.map((name) => `${name} ${outcome}`));
    }
  });

  it('lists the errors of all documents and changes nothing', async () => {
    const result = await apply(
      [
        '{ kind: tenant, id: valid, data: { cell: eu } }',
        'kind: site\nid: bad\ndata:\n  issuer: { name: ca }\n  rules:\n    - host: ok\n    - host: NO',
        page('missing/home', '/'),
        '{ kind: tenant, id: valid, data: { cell: us } }',
        '{ kind: tenant, id: a, data: { tenantId: b, cell: us } }',
      ].join('\n---\n'),
    );
    expect(result).toMatchObject({ code: 4, out: '' });
    expect(result.err).toMatch(/input.yaml:9:7 {2}data.rules\[1\].host/);
    expect(result.err).toContain('there is no site missing');
    expect(result.err).toContain('tenant prod/valid also appears at');
    expect(result.err).toContain('data.tenantId  must be "a", as in the id');
    expect((await metactl('get', 'tenant', 'valid')).code).toBe(4);
    const misplaced = await apply('{ kind: tenant, id: a, tier: gold, data: { cell: eu } }');
    expect(misplaced).toMatchObject({ code: 1, err: expect.stringContaining('belong under data') });
  });

  it('accepts records that depend on earlier documents', async () => {
    const blog = '{ kind: site, id: blog, data: { issuer: { name: ca } } }';
    const result = await apply(
      `[${page('blog/home', '/')}, ${blog}, ${page('shop/home', '/old')}, ${page('shop/new', '/')}]`,
    );
    expect(outcomes(result)).toEqual([
      'site prod/blog created',
      'page prod/blog/home created',
      'page prod/shop/home changed',
      'page prod/shop/new created',
    ]);
    const field = await apply(
      `${SITE}  note: { type: text, optional: true }\n---\n${blog.replace('issuer', 'note: hi, issuer')}`,
    );
    expect(outcomes(field)).toContain('site prod/blog changed');
  });

  it('removes the fields and labels that the file omits, and keeps the owner', async () => {
    const resource = (data: string) => `{ kind: resource, id: acme/db, data: { ${data} } }`;
    await apply(resource('node: a, type: db, labels: { x: a, y: b }'));
    const key = { tenantId: 'acme', resourceId: 'db' };
    await operator.cluster.client.command('ClaimOwnership', { ...key, owner: 'ann' });
    expect(outcomes(await apply(resource('node: a, labels: { y: b }')))).toEqual([
      'resource prod/acme/db changed',
    ]);
    expect(await dataOf('resource', 'acme/db')).toEqual({ ...key, node: 'a', labels: { y: 'b' } });
    expect((await metactl('wait', 'resource', 'acme/db', '--for', 'owner=ann')).code).toBe(0);
  });

  it('takes the output of get and list, and rejects a stale version', async () => {
    const listed = await metactl('list', 'sites', '-o', 'json');
    expect(outcomes(await apply(listed.out))).toEqual([
      'site prod/blog unchanged',
      'site prod/shop unchanged',
    ]);
    const { out: old } = await metactl('get', 'site', 'shop', '-o', 'yaml');
    expect(outcomes(await apply(old.replace('a.org', 'b.org')))).toEqual([
      'site prod/shop changed',
    ]);
    expect(await apply(old)).toMatchObject({
      code: 4,
      err: expect.stringContaining('VERSION_CONFLICT'),
    });
    expect((await apply(old, '-n', 'other')).err).toContain('is prod, but --namespace is other');
    expect(outcomes(await apply(old, '--ignore-versions'))).toEqual(['site prod/shop changed']);
  });

  it('changes and deletes routing tables and shard maps', async () => {
    const route = (id: string, host: string) =>
      `{ routeId: ${id}, match: { host: ${host} }, targets: [{ backend: b, weight: 1 }] }`;
    const input = (routes: string[], node: string, bound = 'm') => `
- { kind: routing-table, id: web, data: { routes: [${routes.join()}] } }
- kind: shard-map
  id: users
  data:
    keyspace: range
    shards:
      - { shardId: s1, start: '', end: ${bound}, node: a }
      - { shardId: s2, start: ${bound}, end: '', node: ${node} }`;
    const both = (outcome: string) => [
      `routing-table prod/web ${outcome}`,
      `shard-map prod/users ${outcome}`,
    ];
    const first = input([route('a', 'a.org'), route('b', 'b.org')], 'a');
    const second = input([route('c', 'a.org'), route('d', 'D.org')], 'b');
    expect(outcomes(await apply(first))).toEqual(both('created'));
    expect(outcomes(await apply(second))).toEqual(both('changed'));
    expect(outcomes(await apply(second))).toEqual(both('unchanged'));
    const { routes } = await dataOf('routing-table', 'web');
    expect(routes.map(({ routeId }) => routeId)).toEqual(['c', 'd']);
    expect((await apply(input([route('a', 'a.org')], 'b', 'n'))).err).toContain('split, merge');

    expect((await metactl('delete', 'route', 'web')).code).toBe(1);
    expect((await metactl('delete', 'routing-table', 'web')).code).toBe(0);
    expect((await metactl('delete', 'shard-map', 'users')).code).toBe(0);
    expect((await metactl('get', 'routing-table', 'web')).code).toBe(4);
  });
});

describe('edit', () => {
  const edit = (script: string) =>
    run(['edit', 'tenant', 'edited'], { VISUAL: '', EDITOR: `sh ${file('editor.sh', script)}` });
  const replace = (from: string, to: string) =>
    `sed 's/${from}/${to}/' "$1" > "$1.new" && mv "$1.new" "$1"`;
  const savedFile = ({ err }) => /saved in (.*)/.exec(err)?.[1] ?? '';

  it('writes the change and removes the file', async () => {
    await apply('{ kind: tenant, id: edited, data: { cell: eu } }');
    expect((await edit('true')).err).toContain('cancelled');
    const result = await edit(`${replace('cell: eu', 'cell: us')}; echo "$1" > "$TMPDIR/path"`);
    expect(outcomes(result)).toEqual(['tenant prod/edited changed']);
    expect(existsSync(readFileSync(join(operator.folder, 'path'), 'utf8').trim())).toBe(false);
  });

  it.each([
    ['cell: [', 'cannot be read'],
    ['cel: x', 'data.cel'],
  ])('keeps a file with %s', async (line, message) => {
    const result = await edit(replace('cell: us', line));
    expect(result.err).toContain(message);
    expect(readFileSync(savedFile(result), 'utf8')).toContain(line);
  });

  it('keeps the file and the other change after a conflict', async () => {
    const other = `'${process.execPath}' '${program}' cmd PlaceTenant --set tenantId=edited cell=ap`;
    const result = await edit(`${replace('cell: us', 'cell: sa')}; ${other}`);
    expect(result).toMatchObject({ code: 4, err: expect.stringContaining('VERSION_CONFLICT') });
    expect(await dataOf('tenant', 'edited')).toMatchObject({ cell: 'ap' });
    await metactl('apply', '-f', savedFile(result), '--ignore-versions');
    expect(await dataOf('tenant', 'edited')).toMatchObject({ cell: 'sa' });
  });
});

describe('delete and wait', () => {
  it('deletes only what the rules and preconditions allow', async () => {
    const remove = (...args: string[]) => metactl('delete', 'resource', 'acme/db', ...args);
    expect((await remove()).err).toContain('ann owns');
    expect((await remove('--expect', 'owner=ann', '--dry-run')).out).toContain('would be deleted');
    expect((await remove('--expect', 'owner=ann')).out).toBe('resource prod/acme/db deleted\n');
    expect((await remove()).code).toBe(4);
    expect((await remove('--ignore-not-found')).code).toBe(0);
  });

  it('waits for a nested field, a creation and a deletion', async () => {
    const wait = (kind: string, id: string, condition: string) =>
      operator.start(
        'wait',
        kind,
        id,
        '-n',
        'prod',
        '--for',
        condition,
        '--timeout',
        `${patienceMs}`,
      );
    const waits = [
      wait('site', 'blog', 'issuer.name=other'),
      wait('tenant', 'late', 'cell=eu'),
      wait('page', 'blog/home', 'delete'),
    ];
    const unmet = await metactl('wait', 'site', 'blog', '--for', 'delete', '--timeout', '1500');
    expect(unmet).toMatchObject({ code: 7, err: expect.stringContaining('the record exists') });
    await apply(`[{ kind: site, id: blog, data: { issuer: { name: other } } },
      { kind: tenant, id: late, data: { cell: eu } }]`);
    await metactl('delete', 'page', 'blog/home');
    for (const { ended } of waits) expect(await ended).toMatchObject({ code: 0, err: '' });
  });
});

describe('cmd', () => {
  it('lists the fields of built-in commands without a broker', async () => {
    const { code, out } = await run(['cmd', 'PutRoute', '--help'], { NATS_URL: 'not a url' });
    expect(code).toBe(0);
    expect(out).toMatch(/targets\[\]\.weight +integer +required; min 0; max 10000/);
  });

  it('lists nested fields, and suggests a command', async () => {
    expect((await metactl('cmd', 'PutSite', '--help')).out).toMatch(/rules\[\]\.host +string/);
    expect((await metactl('cmd', 'PutSit', '--help')).err).toContain('PutSite');
  });

  it('prints the warning of a batch that spans partition keys', async () => {
    const place = (tenantId: string) => ({
      command: 'PlaceTenant',
      data: { tenantId, cell: 'eu' },
    });
    let tenant = 0;
    const { err } = await eventually('two tenants that share a partition', async () => {
      const commands = [place('first'), place(`other-${(tenant += 1)}`)];
      const result = await metactl(
        'cmd',
        'Batch',
        '-f',
        file('b.json', JSON.stringify({ commands })),
      );
      return result.code === 0 && result;
    });
    expect(err.match(/^warning: /gm)).toHaveLength(1);
  });
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { startMetactl } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster, type SharedCluster } from '../../fixtures/cluster/test-cluster.js';

// metactl and the client send control characters and oversized commands to one real node.

const CONTROL = /[^\n\P{Cc}]|\u202e/u;
const tricky = '\u001b]0;title\u0007\u009b2J\u202e\t\nversion  7';
const body = { [tricky]: tricky, list: [tricky] };
const about = 'Memos\twith a body';

let cluster: SharedCluster;

const metactl = (...args: string[]) =>
  cluster.metactl(args, { METAD_NAMESPACE: cluster.namespace });

function jsonFile(name: string, value: unknown) {
  writeFileSync(join(cluster.folder, name), JSON.stringify(value));
  return join(cluster.folder, name);
}

beforeAll(async () => {
  cluster = await TestCluster.shared();
  const kind = { kind: 'memo', about, key: ['name'], fields: { body: { type: 'json' } } };
  expect(await metactl('kind', 'apply', '-f', jsonFile('memo.json', kind))).toMatchObject({
    code: 0,
  });
  await cluster.client.command('PutMemo', { name: 'm1', body });
});
afterAll(() => cluster.close());

describe('control characters', () => {
  it('are shown as escapes by get', async () => {
    const { out } = await metactl('get', 'memo', 'm1');
    expect(out).not.toMatch(CONTROL);
    expect(out).toContain('\\u001b]0;title\\u0007\\u009b2J\\u202e\\t\\nversion  7');
    expect(out.match(/^version/gm)).toHaveLength(1);
  });

  it.each([
    ['json', (output: string): unknown => JSON.parse(output)],
    ['yaml', (output: string): unknown => parse(output)],
  ])('keep their value in %s', async (format, read) => {
    const { out } = await metactl('get', 'memo', 'm1', '-o', format);
    expect(out).not.toMatch(CONTROL);
    expect(read(out)).toHaveProperty('item.data.body', body);
  });

  it('keep their value in a declaration', async () => {
    const { out } = await metactl('kind', 'show', 'memo');
    expect(out).not.toMatch(CONTROL);
    expect(parse(out).about).toBe(about);
  });

  it.each(['table', 'json', 'yaml'])('are escaped by watch -o %s', async (format) => {
    const args = ['watch', '-n', cluster.namespace, '--from', 'snapshot', '-o', format];
    const watch = startMetactl(cluster.broker.url, args);
    await eventually('the record is printed', () => watch.text.out.includes('title'));
    watch.signal('SIGTERM');
    expect((await watch.ended).out).not.toMatch(CONTROL);
  });

  it.each([
    [
      'a field name',
      () => ['cmd', 'PutMemo', '-f', jsonFile('key.json', { name: 'm2', [tricky]: 1 })],
    ],
    ['a kind', () => ['get', tricky, 'm1']],
    ['a subcommand', () => [tricky]],
  ])('are escaped in an error about %s', async (_what, args) => {
    const { code, err } = await metactl(...args());
    expect(code).not.toBe(0);
    expect(err).toContain('\\u001b]0;title');
    expect(err).not.toMatch(CONTROL);
  });
});

describe('an oversized command', () => {
  const memoOf = (length: number) => ({ name: 'large', body: 'x'.repeat(length) });

  it.each([300_000, 2_000_000])('of %d bytes gets TOO_LARGE in the client', async (length) => {
    const sending = cluster.client.command('PutMemo', memoOf(length));
    await expect(sending).rejects.toMatchObject({ code: 'TOO_LARGE', definite: true });
    expect((await cluster.client.command('PutMemo', memoOf(1))).record).toMatchObject({
      id: 'large',
    });
  });

  it.each([300_000, 2_000_000])('of %d bytes gets TOO_LARGE in metactl', async (length) => {
    const run = await metactl('cmd', 'PutMemo', '-f', jsonFile('large.json', memoOf(length)));
    expect(run).toMatchObject({ code: 4, err: expect.stringContaining('TOO_LARGE') });
  });
});

// A version that is older than a field shows the field's first default. The tests share one node, and run in order.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';

const pages = { type: 'integer' };
const integer = (value: number) => ({ type: 'integer', default: value });
const priced = (value: number) => ({
  pages,
  price: integer(value),
  tls: { type: 'object', default: {}, fields: { port: integer(442 + value) } },
});
const FIRST = { name: 'a', pages: 10, price: 1, tls: { port: 443 } };

let cluster: TestCluster;
let client: MetadClient<any>;
let start: string;
/** A time at which the sites stored no price. */
let at: string;

async function apply(kind: string, fields: object): Promise<void> {
  const written = { kind, about: 'Examples', key: ['name'], fields };
  expect(await cluster.admin('_any', 'kind.apply', { written })).not.toHaveProperty('error');
  await eventually('the change has ended', async () => {
    const shown = await cluster.admin<any>('_any', 'kind.show', { kind });
    return shown.next === undefined;
  });
}

async function moment(): Promise<string> {
  const now = Date.now();
  await eventually('the clock has advanced', () => Date.now() > now);
  return new Date(now).toISOString();
}

const undo = (kind: string, since: string, flags = '') =>
  cluster.metactl(`undo -n prod --kind ${kind} --since ${since} --apply --yes${flags}`.split(' '));
const read = async (query: string, name: string) => (await client.find(query, { name })).item?.data;
const expectRows = (sql: string, rows: object[]) =>
  eventually(sql, async () => {
    expect(await cluster.rows('n1', sql)).toEqual(rows);
    return true;
  });

beforeAll(async () => {
  cluster = await TestCluster.start({ database: true });
  const options = { namespace: 'prod', subjectPrefix: cluster.broker.prefix };
  client = await MetadClient.over(cluster.nats, { ...options, timeoutMs: patienceMs });
  await apply('site', { pages });
  await client.command('PutSite', { name: 'a', pages: 10 });
  await client.command('PutSite', { name: 'b', pages: 10 });
  await apply('site', priced(1));
  at = await moment();
  ({ position: start } = await client.query('ListSites', {}));
  await client.command('DeleteSite', { name: 'b' });
  await apply('site', priced(5));
});

afterAll(async () => {
  await client?.close();
  await cluster?.close();
});

it('shows the first default in the history and in events', async () => {
  const { item } = await client.find('GetAsOf', { kind: 'site', id: 'a', at });
  expect(item.data).toEqual(FIRST);
  const { items } = await client.query('GetHistory', { kind: 'site', id: 'a' });
  expect(items.map(({ record }) => record.data)).toEqual([FIRST, FIRST]);
  for await (const message of client.watch({ kind: 'site', id: 'b', price: 1 }, { from: start })) {
    expect(message).toMatchObject({ before: { data: { ...FIRST, name: 'b' } } });
    break;
  }
});

it('shows the first default in SQL', () =>
  expectRows(`SELECT price::integer, tls FROM site_as_of('${at}') WHERE name = 'b'`, [
    { price: 1, tls: { port: 443 } },
  ]));

it('leaves an untouched record alone in an undo, and restores a deleted one', async () => {
  expect(await undo('site', at)).toMatchObject({ code: 0 });
  expect(await read('GetSite', 'a')).toEqual(FIRST);
  expect(await read('GetSite', 'b')).toEqual({ ...FIRST, name: 'b' });
});

it('keeps a default that the field has lost, until the field becomes optional', async () => {
  await apply('shop', { pages });
  await client.command('PutShop', { name: 'old', pages: 1 });
  await client.command('PutShop', { name: 'edited', pages: 1 });
  await apply('shop', { pages, price: integer(1) });
  const since = await moment();
  await client.command('PatchShop', { name: 'edited', pages: 2 });
  await apply('shop', { pages, price: { type: 'integer' } });
  const prices = (time: string, name: string) =>
    `SELECT price::integer FROM shop_as_of('${time}') WHERE name = '${name}'`;
  await expectRows(prices(since, 'old'), [{ price: 1 }]);

  await apply('shop', { pages, price: { type: 'integer', optional: true } });
  await client.command('PutShop', { name: 'new', pages: 1 });
  const later = await moment();
  await expectRows(prices(later, 'new'), [{ price: null }]);
  await client.command('PatchShop', { name: 'new', price: 7 });
  expect(await undo('shop', later)).toMatchObject({ code: 4 });
  expect(await undo('shop', later, ' --bypass')).toMatchObject({ code: 0 });
  expect(await read('GetShop', 'new')).toEqual({ name: 'new', pages: 1 });

  const { out, err } = await undo('shop', since);
  expect(out + err).toMatch(/edited.*its earlier value of price is not known/);
  expect(await read('GetShop', 'old')).toEqual({ name: 'old', pages: 1, price: 1 });
  expect(await read('GetShop', 'edited')).toEqual({ name: 'edited', pages: 2, price: 1 });
});

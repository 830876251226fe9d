// JavaScript programs pass such options, as in `get(key, isFresh && { consistency })`.
// `ids.map(handle.get, handle)` passes each index as the options.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { TenantKind } from './index.js';
import { MemoryMetad } from './testing/index.js';

let memory, client, tenants, warnings;
beforeEach(async () => {
  warnings = [];
  memory = new MemoryMetad();
  client = await memory.client({ namespace: 'prod', onWarning: (one) => warnings.push(one) });
  tenants = client.kind(TenantKind);
  await tenants.put({ tenantId: 'acme', cell: 'a' });
});
afterEach(() => memory.close());

const acme = { id: 'acme' };

it.each([false, 0, 1, ''])('reads, writes and watches ignore the options %j', async (options) => {
  const watch = tenants.watch({}, options);
  expect(await tenants.get('acme', options)).toMatchObject(acme);
  expect(await tenants.find('acme', options)).toMatchObject(acme);
  expect(await tenants.page({}, options)).toMatchObject({ items: [acme] });
  expect(await tenants.list({}, options)).toMatchObject([acme]);
  const reply = await tenants.put({ tenantId: 'acme', cell: 'b' }, options);
  expect(reply).toMatchObject({ outcome: 'applied' });
  watch.close();
  expect(warnings).toEqual([]);
});

it.each([false, null])('each ignores the options %j', async (options) => {
  const items = [];
  for await (const item of client.each('ListTenants', {}, options)) items.push(item);
  expect(items).toMatchObject([acme]);
});

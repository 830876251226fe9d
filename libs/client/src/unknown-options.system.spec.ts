import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { EventSubscription } from './cqrs/event-subscription.js';
import { MetadataCqrsModule } from './cqrs/metadata-cqrs.module.js';
import { TenantKind } from './index.js';
import { MetadataClientModule } from './nest/metadata-client.module.js';
import { MemoryMetad } from './testing/index.js';

const acme = { tenantId: 'acme', cell: 'a' };
let metad, client, tenants;

beforeEach(async () => {
  metad = new MemoryMetad();
  client = await metad.client('prod');
  tenants = client.kind(TenantKind);
  await tenants.put(acme);
});
afterEach(() => metad.close());

const expectRefusal = (call, message) =>
  expect(Promise.resolve().then(call)).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: expect.stringMatching(message),
  });
const moved = (data) => ({ ...data, cell: 'b' });

it.each([
  ['cache', 'maxStale', 'maxStaleMs', (options) => client.cache('tenant', options)],
  ['cache', 'persists', 'persist', (options) => tenants.cache(options)],
  ['watch', 'form', 'from', (options) => tenants.watch({}, options)],
  ['command', 'dryrun', 'dryRun', (options) => tenants.delete('acme', options)],
  ['command', 'expects', 'expect', (options) => tenants.put(moved(acme), options)],
  ['update', 'dryrun', 'dryRun', (options) => tenants.update('acme', moved, options)],
  ['step', 'expects', 'expect', (options) => client.batch([tenants.steps.delete('acme', options)])],
  [
    'transaction',
    'timeout',
    'timeoutMs',
    (options) => client.transaction([tenants.steps.delete('acme')], options),
  ],
  ['query', 'consistancy', 'consistency', (options) => tenants.list({}, options)],
  ['admin', 'nodes', 'node', (options) => client.admin('kind.list', {}, options)],
])('%s rejects %s, and changes nothing', async (method, name, meant, call) => {
  const message = `${method}: ${name} is not an option; did you mean ${meant}?`;
  await expectRefusal(() => call({ [name]: true }), message);
  expect((await tenants.get('acme')).data).toMatchObject(acme);
});

it.each([
  ['update: expect', () => tenants.update('acme', moved, { expect: { cell: 'other' } })],
  ['step: dryRun', () => client.batch([tenants.steps.delete('acme', { dryRun: true })])],
  ['command: namespace', () => tenants.delete('acme', { namespace: 'test' })],
  ['query: namespace', () => tenants.get('acme', { namespace: undefined })],
])('rejects an option of other methods, and lists its own: %s', async (start, call) => {
  await expectRefusal(call, `${start} is not an option; the options are `);
  expect((await tenants.get('acme')).data).toMatchObject(acme);
});

it('rejects only the similar names among inherited options and the members of a class', async () => {
  class Options {
    readonly logger = console;
  }
  class Misspelt extends Options {
    readonly dryrun = true;
  }
  await expectRefusal(() => tenants.delete('acme', new Misspelt()), 'did you mean dryRun?');
  const inherited = Object.create({ maxStale: 2_000 });
  await expectRefusal(() => client.cache('tenant', inherited), 'did you mean maxStaleMs?');
  for (const options of [new Options(), Object.create({ region: 'eu' })])
    expect(await tenants.get('acme', options)).toMatchObject({ id: 'acme' });
});

it("rejects an unknown option of the Nest module, and not the module's own", async () => {
  const options = { ...metad.wire, namespace: 'prod', global: true, watchKind: true };
  const imports = [MetadataClientModule.forRoot(options)];
  await expectRefusal(
    () => Test.createTestingModule({ imports }).compile(),
    /MetadClient: watchKind .* watchKinds\?/,
  );
});

it.each([
  ['batchsize', (options) => new EventSubscription({} as never, { name: 'a', ...options })],
  ['kind', (options) => MetadataCqrsModule.forRoot(options)],
  ['isGlobal', (options) => MetadataClientModule.forRootAsync(options)],
  ['strictBatch', (options) => new MemoryMetad(options)],
])('rejects %s, which is not an option of a client', async (name, create) => {
  await expectRefusal(() => create({ [name]: 1 }), `${name} is not an option`);
});

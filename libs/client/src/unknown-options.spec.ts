import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { EventSubscription } from './cqrs/event-subscription.js';
import { MetadataCqrsModule } from './cqrs/metadata-cqrs.module.js';
import { TenantKind } from './index.js';
import { MetadataClientModule } from './nest/metadata-client.module.js';
import { MemoryMetad } from './testing/index.js';

const acme = { tenantId: 'acme', cell: 'a' };
let metad, client, tenants, warnings: string[];
const onWarning = ({ code, message }) => warnings.push(`${code} ${message}`);

beforeEach(async () => {
  warnings = [];
  metad = new MemoryMetad();
  client = await metad.client({ namespace: 'prod', onWarning });
  tenants = client.kind(TenantKind);
  await tenants.put(acme);
});
afterEach(async () => {
  jest.restoreAllMocks();
  await metad.close();
});

const ignored = () => undefined;

it.each([
  ['cache', 'maxStale', 'maxStaleMs', (options) => client.cache('tenant', options).ready()],
  ['cache', 'persists', 'persist', (options) => tenants.cache(options).ready()],
  ['watch', 'form', 'from', (options) => tenants.watch({}, options)],
  ['command', 'expects', 'expect', (options) => tenants.put(acme, options)],
  ['command', 'dryrun', 'dryRun', (options) => tenants.update('acme', (data) => data, options)],
  [
    'command',
    'timeout',
    'timeoutMs',
    (options) => client.transaction([tenants.steps.put(acme)], options),
  ],
  ['query', 'consistancy', 'consistency', (options) => tenants.list({}, options)],
  ['admin', 'nodes', 'node', (options) => client.admin('kind.list', {}, options).catch(ignored)],
])('%s warns once of %s, and works as without it', async (method, name, meant, call) => {
  await call({ [name]: 1 });
  await call({ [name]: 1 });
  expect(warnings).toEqual([
    `UNKNOWN_OPTION ${method}: ${name} is not an option and is ignored; did you mean ${meant}?`,
  ]);
});

it('lists the options if none is similar, and accepts only the namespace that a call has', async () => {
  await tenants.get('acme', { namespace: 'prod' });
  await tenants.get('acme', { namespace: undefined });
  expect(warnings).toEqual([]);
  await tenants.get('acme', { namespace: 'test' });
  expect(warnings).toEqual([
    expect.stringMatching(/query: namespace .* options are consistency, /),
  ]);
});

it('warns only of the similar names among inherited options and the members of a class', () => {
  class Options {
    readonly logger = console;
    readonly onchange = ignored;
  }
  client.cache('tenant', new Options());
  client.cache('tenant', Object.create({ maxStale: 2_000, region: 'eu' }));
  expect(warnings).toEqual([
    expect.stringContaining('did you mean onChange?'),
    expect.stringContaining('did you mean maxStaleMs?'),
  ]);
});

it("warns of an unknown option of the Nest module, and not of the module's own", async () => {
  const options = { ...metad.wire, namespace: 'prod', global: true, onWarning, watchKind: true };
  const imports = [MetadataClientModule.forRoot(options)];
  await (await Test.createTestingModule({ imports }).compile()).close();
  expect(warnings).toEqual([expect.stringMatching(/MetadClient: watchKind .* watchKinds\?/)]);
});

it.each([
  ['batchsize', (options) => new EventSubscription({} as never, { name: 'a', ...options })],
  ['kind', (options) => MetadataCqrsModule.forRoot(options)],
  ['strictBatch', (options) => new MemoryMetad(options).close()],
])('emits a process warning for %s, which is not an option of a client', async (name, create) => {
  const emitWarning = jest.spyOn(process, 'emitWarning').mockImplementation(ignored);
  await create({ [name]: 1 });
  expect(emitWarning.mock.calls).toEqual([
    [
      expect.stringContaining(`${name} is not an option`),
      { type: 'MetadWarning', code: 'UNKNOWN_OPTION' },
    ],
  ]);
});

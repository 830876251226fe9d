import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { MemoryMetad } from '@metad/client/testing';
import { ann, CUSTOMER, DECLARATIONS, describeSecretFields } from './secret-fields.suite.js';

const memory = new MemoryMetad({ kinds: [CUSTOMER], gathered: 'none' });
const onWarning = jest.fn();
let metad;

beforeAll(async () => {
  metad = await memory.client({ namespace: 'prod', timeoutMs: 600_000, onWarning });
});
afterAll(() => memory.close());

describeSecretFields('in MemoryMetad', () => metad);

it.each(DECLARATIONS)('does not warn of the secrets that an update keeps: %s', async (_, kind) => {
  await metad.kind(CUSTOMER).put(ann);
  await metad.kind(kind).update('ann', (data) => ({ ...data, plan: 'pro' }));
  expect(onWarning).not.toHaveBeenCalled();
});

it('sends a plain field whose value looks like a sealed text', async () => {
  const customers = metad.kind(CUSTOMER);
  const { record } = await customers.put(ann);
  const plan = record.data.email;
  await customers.patch({ name: 'ann', plan });
  const command = jest.spyOn(metad, 'command');
  await metad.update('customer', 'ann', (data) => data);
  expect(command.mock.lastCall[1]).toEqual({ name: 'ann', plan });
  command.mockRestore();
});

it('gives each MemoryMetad its own key, also for a kind that is applied later', async () => {
  const other = new MemoryMetad({ gathered: 'none' });
  await other.applyKind(CUSTOMER);
  const customers = (await other.client('prod')).kind(CUSTOMER);
  const { record } = await metad.kind(CUSTOMER).put(ann);
  await expect(customers.put(record.data)).rejects.toThrow('which this node lacks');
  await customers.put(ann);
  expect((await customers.reveal('ann')).data).toEqual(ann);
  await other.close();
});

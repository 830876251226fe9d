import { expect, it } from '@jest/globals';
import { eventually } from '../../../../test/fixtures/eventually.js';
import { MetadClient } from '../metad-client.js';
import { MemoryMetad } from '../testing/index.js';

const site = (fields: object, more = {}) => ({
  kind: 'site',
  about: 'A site',
  key: ['name'],
  fields,
  ...more,
});
const PAIRED = site({
  team: { type: 'text', from: 'self.crew' },
  crew: { type: 'text', from: 'self.team' },
});

it('a cache keeps its records when a rename drops the field of its filter', async () => {
  const metad = new MemoryMetad({ kinds: [site({ team: { type: 'text' } })], gathered: 'none' });
  const { connection, ...wire } = metad.wire;
  const [warnings, errors]: string[][] = [[], []];
  const onWarning = ({ code, message }) => warnings.push(`${code} ${message}`);
  const client = await MetadClient.over(connection, { ...wire, namespace: 'prod', onWarning });
  await client.command('PutSite', { name: 'a', team: 'red' });
  const onError = ({ message }) => errors.push(message);
  const cache = client.cache('site' as never, { filter: { team: 'red' }, onError });
  await cache.ready();
  await metad.applyKind(PAIRED);
  await metad.applyKind(site({ crew: { type: 'text' } }, { dropped: ['team'] }));
  await eventually('the watch is rejected', () => warnings.length > 0);
  expect([errors, warnings]).toEqual([
    [],
    [expect.stringMatching(/^WATCH_REJECTED .*team is not a field of site/)],
  ]);
  expect([cache.size, cache.standing().live]).toEqual([1, false]);
  await client.close();
  await metad.close();
});

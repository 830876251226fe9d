import { expect, it } from '@jest/globals';
import { ChangingSites, text } from '../fixtures/changing-constraints.js';
import { readGoldenJson } from './released-files.js';

it('keeps the entries that rewrite several records, and their results', async () => {
  const sites = new ChangingSites();
  const { log } = sites;
  sites.useLevel(9);
  const fields = { domain: text, host: text };
  sites.declare({ uniqueInNamespace: ['domain'] });
  await sites.put({ a: 'x', b: 'y', c: 'z' });
  const upper = { ...text, from: 'self.name + "!"' };
  await sites.change({ fields: { ...fields, upper }, uniqueInNamespace: ['domain'] });
  await sites.change({ fields: { host: text, upper }, dropped: ['domain'] });
  const recorded = {
    entries: log.entries.map(({ data }) => Buffer.from(data).toString('base64')),
    results: log.applied.map(({ command, rejected, changes }) => [
      command,
      rejected,
      changes.map(({ kind, version, commandId }) => [kind, version, commandId].join(' ').trim()),
    ]),
    digest: log.replay().digest(),
  };
  expect(recorded.results).toContainEqual(['PatchSite', null, Array(3).fill(expect.any(String))]);
  expect(recorded).toEqual(await readGoldenJson('shared-rewrites', 9, () => recorded));
});

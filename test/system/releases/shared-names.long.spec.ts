// Release 0.9 let a kind take a name that the pending change of another kind needed. The tests run in order.
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  missingHistory,
  releaseNamed,
} from '../../fixtures/releases.js';

const { commit } = releaseNamed('0.9');

const declare = (kind, plural?, max = 10) => ({
  kind,
  about: 'A test',
  key: ['name'],
  fields: { size: { type: 'integer', max } },
  ...(plural && { plural }),
});
const [person, human] = [declare('person', 'people', 5), declare('human', 'people')];
const WARNING = 'the kinds person and human both have the name ListPeople';

describeWith(missingHistory(commit), 'a directory in which two kinds have one plural', () => {
  let cluster: TestCluster;
  const apply = (written) => cluster.admin('n1', 'kind.apply', { written });
  const put = (command, name) =>
    cluster.request(`cmd.prod.${command}`, { commandId: randomUUID(), data: { name, size: 1 } });
  const list = async (query) => {
    const { items } = await cluster.request(`query.prod.${query}`, { consistency: 'linearizable' });
    return items.map(({ kind, id }) => `${kind} ${id}`);
  };

  beforeAll(async () => {
    const { node: program } = await buildRelease(commit);
    await eventually('the release accepts both declarations', async () => {
      await cluster?.close();
      cluster = await TestCluster.open({ partitions: 1, database: true, env: FREQUENT_SNAPSHOTS });
      await cluster.launch('n1', { program }).ready();
      await apply(declare('person'));
      for (const written of [person, human])
        await cluster.admin('n1', 'kind.change', { type: 'ApplyKind', written });
      // The attempt fails if the change ends before the user partition has learned of the second kind.
      const data = { name: 'bob', size: 1 };
      await cluster.requestOnce('cmd.prod.PutHuman', { commandId: randomUUID(), data }, 5_000);
      const shown = await cluster.requestOnce('admin.n1.kind.show', { kind: 'person' }, 5_000);
      return shown.state === 'changing';
    });
    await eventually('the change has ended', async () => {
      return (await cluster.admin('n1', 'kind.show', { kind: 'person' })).state === 'ready';
    });
    await put('PutPerson', 'ann');
    await eventually('a snapshot has replaced the first entries', async () => {
      await Promise.all(Array.from({ length: 50 }, () => put('PutHuman', 'bob')));
      return (await cluster.partitions('n1'))[1].firstIndex > 1;
    });
    await cluster.stop('n1');
    await expect(cluster.launch('n1', { program }).ready()).rejects.toThrow('name ListPeople');
  }, buildTimeoutMs);
  afterAll(() => cluster.close());

  it('starts with all records, and reports the name', async () => {
    await cluster.launch('n1').ready();
    expect(cluster.logs()).toContain(WARNING);
    expect(await list('ListPeople')).toEqual(['person ann']);
    const { item } = await cluster.request('query.prod.GetHuman', { params: { name: 'bob' } });
    expect(item.id).toBe('bob');
    expect(await apply(human)).toMatchObject({
      outcome: 'unchanged',
      warnings: [expect.stringContaining(WARNING)],
    });
  });

  it('is corrected by applying the files with another plural for one kind', async () => {
    const file = join(cluster.folder, 'kinds.yaml');
    const files = [person, declare('human', 'humans')];
    writeFileSync(file, files.map((one) => JSON.stringify(one)).join('\n---\n'));
    expect(await cluster.metactl(['kind', 'apply', '-f', file])).toMatchObject({ code: 0 });
    await cluster.restart('n1');
    expect(await list('ListHumans')).toEqual(['human bob']);
    expect(await list('ListPeople')).toEqual(['person ann']);
    expect(await apply(person)).not.toHaveProperty('warnings');
  });
});

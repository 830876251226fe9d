import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// The tests share one node, and run in order.

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ database: true, env: { METAD_GATHERED_NAMESPACES: '*' } });
});
afterAll(() => cluster.close());

const cell = (values = ['active', 'draining'], region = {}) => ({
  kind: 'cell',
  about: 'Cells',
  key: ['cell'],
  fields: { state: { type: 'enum', values }, region: { type: 'id', ...region } },
});
const placement = (rule) => ({
  kind: 'placement',
  about: 'Placements',
  key: ['tenant'],
  fields: { cell: { type: 'id' } },
  references: [{ kind: 'cell', by: ['cell'], whenSet: { open: { rule } } }],
});

async function run(line, ...documents) {
  const path = join(cluster.folder, 'kinds.json');
  writeFileSync(path, JSON.stringify(documents));
  const { code, out, err } = await cluster.metactl([...line.split(' '), '-f', path]);
  return { code, out, lines: err.split('\n').filter(Boolean) };
}

it('refuses a mistyped rule, and lists the values', async () => {
  const mistyped = placement("target.state != 'drained'");
  const refused = {
    code: 4,
    lines: expect.arrayContaining([
      expect.stringContaining(
        'references.0.whenSet.open.rule  names "drained", which is not a value of the field state of cell; its values are active, draining',
      ),
    ]),
  };
  expect(await run('kind apply', cell(), mistyped)).toMatchObject(refused);
  const correct = placement("target.state != 'draining'");
  expect(await run('kind apply', cell(), correct)).toMatchObject({ code: 0, lines: [] });
  expect(await run('apply -n prod', mistyped)).toMatchObject(refused);
});

it("refuses the removal of a value that another kind's rule names", async () => {
  const narrowed = cell(['active']);
  for (const input of [[narrowed], [narrowed, placement("target.state != 'draining'")]]) {
    expect(await run('kind apply', ...input)).toMatchObject({
      code: 4,
      lines: [
        expect.stringContaining('nothing was changed'),
        expect.stringContaining('the condition open of placement names "draining"'),
      ],
    });
  }
});

it('judges a rule against its target as the input leaves it', async () => {
  const renamed = [cell(['active', 'closed']), placement("target.state != 'closed'")];
  const { code, lines } = await run('kind apply', ...renamed);
  expect([code, lines.filter((line) => /names|no longer reject/.test(line))]).toEqual([0, []]);
});

it('warns of an optional field of the target that a rule reads without has', async () => {
  const reads = async (...input) => {
    const { code, lines } = await run('kind apply', ...input);
    return [code, lines.filter((line) => line.includes('has()'))];
  };
  const warned = [0, [expect.stringMatching(/^warning: .* placement reads target\.region,/)]];
  expect(await reads(placement("target.region == 'eu'"))).toEqual([0, []]);
  expect(await reads(cell(['active', 'closed'], { optional: true }))).toEqual(warned);
  expect(await reads(placement("target.region != 'us'"))).toEqual(warned);
  expect(await reads(placement("!has(target.region) || target.region != 'us'"))).toEqual([0, []]);
});

it('answers the retry of a command that a change has tightened or retired', async () => {
  const by = { type: 'integer' };
  const fields = { count: { type: 'integer', default: 0 } };
  const add = { input: { by }, set: { count: 'self.count + input.by' }, event: 'Added' };
  const apply = async (Add) => {
    const counter = {
      kind: 'counter',
      about: 'Counters',
      key: ['name'],
      fields,
      commands: { Add },
    };
    expect(await run('kind apply', counter)).toMatchObject({ code: 0 });
  };
  const send = (commandId, command = 'Add', data: object = { name: 'a', by: 5 }) =>
    cluster.request(`cmd.prod.${command}`, { commandId, data });
  const first = randomUUID();
  await apply(add);
  await send(randomUUID(), 'PutCounter', { name: 'a' });
  const { version } = await send(first);
  for (const [changed, code] of [
    [{ ...add, input: { by: { ...by, max: 1 } } }, 'INVALID_ARGUMENT'],
    [{ retired: true, event: 'Added' }, 'UNKNOWN_COMMAND'],
  ]) {
    await apply(changed);
    expect(await send(first)).toMatchObject({ outcome: 'duplicate', version });
    expect(await send(randomUUID())).toMatchObject({ error: { code } });
  }
});

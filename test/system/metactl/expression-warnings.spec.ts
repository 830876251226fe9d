// @covers libs/kinds/src/rules/review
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

const unknown = (value, values) =>
  `the condition open of placement names "${value}", which is not a value of the field state of cell; its values are ${values}`;
const disabled =
  'cell loosens fields.state.values: the condition open of placement can no longer reject a write';

it('lists the values for a mistyped rule, in a new, an unchanged and a changed kind', async () => {
  const mistyped = placement("target.state != 'drained'");
  const warning = unknown('drained', 'active, draining');
  const warned = { code: 0, lines: [`warning: ${warning}`] };
  const created = await run('kind apply -o json', cell(), mistyped);
  expect(created).toMatchObject(warned);
  expect(JSON.parse(created.out)[1]).toMatchObject({ outcome: 'created', warnings: [warning] });
  expect(await run('apply -n prod', mistyped)).toMatchObject(warned);

  const corrected = await run('kind apply', placement("target.state != 'draining'"));
  expect(corrected.lines).toEqual([expect.stringContaining('loosens references.0.whenSet.open')]);
  const refused = await run('kind apply --no-loosening', mistyped);
  expect([refused.code, refused.lines[0]]).toEqual([4, warned.lines[0]]);
});

it("counts the removal of a value that another kind's rule needs as loosening", async () => {
  const warning = `warning: ${unknown('draining', 'active')}`;
  const narrowed = cell(['active']);
  for (const input of [[narrowed], [narrowed, placement("target.state != 'draining'")]]) {
    expect(await run('kind apply --no-loosening', ...input)).toMatchObject({
      code: 4,
      lines: [
        warning,
        expect.stringContaining('nothing was changed'),
        expect.stringContaining(disabled),
      ],
    });
  }
  expect(await run('kind apply --dry-run', narrowed)).toMatchObject({
    code: 0,
    lines: [warning, `warning: ${disabled}`],
  });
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

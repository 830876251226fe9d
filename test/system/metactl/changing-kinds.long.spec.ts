import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { TestCluster, type SharedCluster } from '../../fixtures/cluster/test-cluster.js';

// Changes kinds that have records with metactl. Each test builds on those before it.

let cluster: SharedCluster;
let exported: string;

function file(documents: object[], name = 'in.json'): string {
  const path = join(cluster.folder, name);
  writeFileSync(path, JSON.stringify(documents));
  return path;
}
const metactl = (line: string, env = {}) =>
  cluster.metactl(line.split(' '), { METAD_NAMESPACE: cluster.namespace, ...env });
async function succeed(line: string, env = {}) {
  const run = await metactl(line, env);
  expect([run.code, run.err]).toEqual([0, expect.not.stringContaining('metactl:')]);
  return run;
}
const apply = (...documents: object[]) => succeed(`apply -f ${file(documents)}`);
const get = async (id) =>
  JSON.parse((await succeed(`get silo ${id} -o json --consistency linearizable`)).out).item;
const refusal = (pattern) => ({ code: 4, err: expect.stringMatching(pattern) });

const [tons, crop] = [
  { type: 'integer', max: 100 },
  { type: 'text', optional: true },
];
const kind = (fields, options = {}) => ({
  kind: 'silo',
  about: 'Silos',
  key: ['name'],
  fields,
  ...options,
});
const silo = (id, data) => ({ kind: 'silo', id, data });

beforeAll(async () => {
  cluster = await TestCluster.shared();
  await apply(
    kind({ tons, crop }),
    ...Array.from({ length: 20 }, (_, n) => silo(`s${n}`, { tons: n, crop: 'rye' })),
  );
  exported = join(cluster.folder, 'silos.ndjson');
  await succeed(`export silo --consistency linearizable --file ${exported}`);
  await succeed(`export silo --consistency linearizable --as csv --file ${exported}.csv`);
});
afterAll(() => cluster.close());

describe('a changed declaration', () => {
  const small = kind({ tons: { ...tons, max: 4 }, crop });

  it.each(['apply --dry-run', 'apply', 'kind apply --dry-run', 'kind apply'])(
    'is checked by %s before any kind changes',
    async (line) => {
      const path = file([kind({}, { kind: 'silo-yard' }), small]);
      expect(await metactl(`${line} -f ${path}`)).toMatchObject(
        refusal('15 records stand in the way'),
      );
      expect((await metactl('kind show silo-yard')).err).toContain('UNKNOWN_KIND');
    },
  );

  it('is compared with the records of the cluster or of an export', async () => {
    for (const source of ['--records', `--records ${exported}`]) {
      const diff = (declaration) => metactl(`kind diff -f ${file([declaration])} ${source}`);
      const { code, out } = await diff(small);
      expect([code, out.match(/^ {2}! .*tons/gm)?.length]).toEqual([4, 15]);
      expect((await diff(kind({ tons, crop }, { uniqueInNamespace: ['crop'] }))).out).toContain(
        '19 in the way',
      );
      expect((await diff(kind({ tons, crop }, { uniqueInNamespace: ['tons'] }))).code).toBe(7);
      expect((await diff(kind({ tons }, { dropped: ['crop'] }))).out).toContain(
        '20 checked, 0 in the way, 20 to rewrite\n  values of crop to drop: 20',
      );
    }
    const keyless = file([silo('a', {})], 'keyless.json');
    expect(await metactl(`kind diff -f ${file([small])} --records ${keyless}`)).toMatchObject({
      code: 1,
      err: expect.stringContaining('keyless.json:1'),
    });
  });

  it('names the rules that it loosens, which --no-loosening refuses', async () => {
    const path = file([kind({ tons: { type: 'integer' }, crop })]);
    for (const line of ['apply', 'kind apply']) {
      expect(await metactl(`${line} -f ${path} --no-loosening`)).toMatchObject(
        refusal('silo loosens fields.tons.max'),
      );
    }
    expect((await succeed(`apply -f ${path}`)).err).toContain(
      'warning: silo loosens fields.tons.max',
    );
    await succeed(`apply -f ${file([kind({ tons, crop })])} --no-loosening`);
  });

  it('cannot be cancelled when it is in effect', async () => {
    expect(await metactl('kind cancel silo')).toMatchObject(refusal('no change is in progress'));
  });
});

describe('renamed, retyped and computed fields', () => {
  let since: string;

  it('are declared as the refusal suggests', async () => {
    await apply(silo('s1', { tons: 50, crop: 'oat' }));
    const old = await get('s1');
    since = new Date(Date.parse(old.updatedAt) - 1).toISOString();
    const suggestedFor = async (fields) => {
      const { code, err } = await metactl(`kind apply -f ${file([kind(fields)])}`);
      expect(code).toBe(4);
      const suggested = parse(err.slice(err.indexOf('\n---\n')));
      await apply(suggested);
      return suggested.fields;
    };
    const renamed = await suggestedFor({ tons, grain: crop });
    const retyped = await suggestedFor({ ...renamed, tons: { type: 'text' } });
    expect((await get('s2')).data).toEqual({
      name: 's2',
      tons: 2,
      tonsText: '2',
      crop: 'rye',
      grain: 'rye',
    });
    const site = { type: 'text', optional: true };
    await apply(
      kind({ ...retyped, site, sign: { ...site, from: 'has(self.site) ? self.site : null' } }),
    );
    // The rewrites do not make a version stale.
    await apply({ ...old, data: { tons: 51 } });
  });

  it('are converted by undo, which leaves rewritten records alone', async () => {
    await succeed('history silo s1 --consistency linearizable');
    expect((await succeed(`undo --kind silo --since ${since} --apply --yes`)).err).toContain(
      '1 changed back',
    );
    expect((await get('s1')).data).toMatchObject({ tonsText: '1', grain: 'rye' });
  });

  it.each([
    [
      { tons: 30, crop: 'oat' },
      { tonsText: '30', grain: 'oat' },
    ],
    [
      { tonsText: '31', grain: 'corn' },
      { tons: 31, crop: 'corn' },
    ],
    [
      { tonsText: '32', grain: 'corn' },
      { tons: 32, crop: 'corn' },
    ],
    [{ tons: 33, tonsText: '33', site: 'a' }, { sign: 'a' }],
  ])('take %j once', async (data, computed) => {
    await apply(silo('s3', data));
    expect((await get('s3')).data).toEqual({ name: 's3', ...data, ...computed });
    expect((await apply(silo('s3', data))).out).toContain('unchanged');
    await succeed(`diff -f ${file([silo('s3', data)])}`);
  });

  it('follow their input if a file repeats the stored value, which is refused once it is outdated', async () => {
    const data = { tons: 33, site: 'b', sign: 'a' };
    await apply(silo('s3', data));
    expect((await get('s3')).data).toEqual({ name: 's3', ...data, tonsText: '33', sign: 'b' });
    const repeated = await metactl(`apply -f ${file([silo('s3', data)])}`);
    expect(repeated).toMatchObject(refusal(/sign is computed/));
  });

  it('must agree in a file, but follow each other in an edit', async () => {
    expect(
      await metactl(`apply -f ${file([silo('s4', { tons: 4, tonsText: '40' })])}`),
    ).toMatchObject(refusal('data.tons  disagrees with tonsText'));
    await succeed('edit silo s4', {
      VISUAL: "sed -i 's/grain: rye/grain: oat/; s/tons: 4/tons: 40/'",
    });
    expect((await get('s4')).data).toMatchObject({ crop: 'oat', tonsText: '40' });
  });

  it('are not lost silently once the old field is dropped', async () => {
    const pair = {
      tons: { ...tons, from: 'int(self.tonsText)' },
      tonsText: { type: 'text', from: 'string(self.tons)' },
    };
    await apply(kind({ ...pair, grain: crop }, { dropped: ['crop', 'site', 'sign'] }));
    expect(await metactl(`apply -f ${file([silo('s5', { tons: 5, crop: 'rye' })])}`)).toMatchObject(
      refusal('data.crop  has been dropped'),
    );
    await succeed(`undo --kind silo --id s1 --since ${since} --apply --yes`);
    expect((await get('s1')).data).toMatchObject({ tons: 1, grain: 'rye' });
    await succeed(`undo --kind silo --id s4 --since ${since} --apply --yes`);
    expect((await get('s4')).data).toMatchObject({ tons: 4, grain: 'rye' });
    for (const [at, source] of [exported, `${exported}.csv --command PutSilo`].entries()) {
      const copy = `${cluster.namespace}-${at}`;
      expect((await succeed(`import ${source} --into ${copy}`)).err).toContain(
        'crop has been dropped',
      );
      expect((await get(`s5 -n ${copy}`)).data).toEqual({ name: 's5', tons: 5, tonsText: '5' });
    }
    const invalid = file([silo('a', { name: 'a', tons: 'many' })], 'invalid.json');
    expect(JSON.parse((await metactl(`import ${invalid} -o json`)).out)).toMatchObject({
      rejected: 1,
    });
  });
});

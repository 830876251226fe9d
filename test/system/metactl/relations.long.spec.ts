import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { TestCluster, type SharedCluster } from '../../fixtures/cluster/test-cluster.js';

// Runs metactl on kinds with references, cascades, checks and an ancestor's capacity. Each test builds
// on those before it.

let cluster: SharedCluster;

function file(documents: object[], name = 'relations.json'): string {
  const path = join(cluster.folder, name);
  writeFileSync(path, JSON.stringify(documents));
  return path;
}
const metactl = (line: string) =>
  cluster.metactl(line.split(' '), { METAD_NAMESPACE: cluster.namespace });
async function succeed(line: string) {
  const run = await metactl(line);
  expect([run.code, run.err]).toEqual([0, expect.not.stringContaining('metactl:')]);
  return run;
}
const apply = (...documents: object[]) => succeed(`apply -f ${file(documents)}`);
async function exported() {
  const path = join(cluster.folder, 'relations.ndjson');
  await succeed(`export cow barn farm breed --consistency linearizable --file ${path}`);
  return readFileSync(path, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

const amount = { type: 'integer', min: 0 };
const kind = (name, key, options = {}) => ({ kind: name, about: `A ${name}`, key, ...options });
const breed = kind('breed', ['breed']);
const farm = kind('farm', ['farm'], {
  fields: { hay: amount, hayLeft: { type: 'integer', remainderOf: 'hay' } },
});
const barn = kind('barn', ['farm', 'barn'], {
  parent: { kind: 'farm', by: ['farm'], required: true },
  cascade: true,
});
const cowWith = (hay, options = {}) =>
  kind('cow', ['farm', 'barn', 'name'], {
    parent: { kind: 'barn', by: ['farm', 'barn'], required: true },
    fields: { hay, breed: { type: 'id' } },
    ...options,
  });
const cow = cowWith(
  { ...amount, consumes: 'farm.hayLeft' },
  {
    references: [{ kind: 'breed', by: ['breed'] }],
    checks: { modest: { rule: 'self.hay < 9' } },
  },
);
const record = (kind, id, data = {}) => ({ kind, id, data });
const cowRecord = (id, hay, breed = 'angus') => record('cow', `f/${id}`, { hay, breed });
const records = [
  cowRecord('a/x', 1),
  cowRecord('b/y', 2),
  cowRecord('b/z', 3),
  record('barn', 'f/a'),
  record('barn', 'f/b'),
  record('farm', 'f', { hay: 10 }),
  record('breed', 'angus'),
];

beforeAll(async () => {
  cluster = await TestCluster.shared();
});
afterAll(() => cluster.close());

describe('related kinds', () => {
  it('are not applied if a target kind is unknown', async () => {
    expect(await metactl(`kind apply -f ${file([cow, barn, farm])}`)).toMatchObject({
      code: 4,
      out: '',
      err: expect.stringContaining('breed'),
    });
  });

  it('are applied with their records in any order, and shown as they were written', async () => {
    await apply(...records, cow, barn, farm, breed);
    expect(parse((await succeed('kind show cow')).out)).toEqual(cow);
    await succeed(`delete -f ${file(records)} --dry-run`);
  });

  it('are exported with their targets first, and checked for dangling references', async () => {
    const lines = await exported();
    expect([...new Set(lines.map(({ kind }) => kind))]).toEqual(['farm', 'barn', 'breed', 'cow']);
    await succeed(`kind diff -f ${file([cow])} --records`);
    const partial = file(
      lines.filter(({ kind }) => kind !== 'breed'),
      'partial.json',
    );
    expect(await metactl(`kind diff -f ${file([cow])} --records ${partial}`)).toMatchObject({
      code: 4,
      out: expect.stringContaining('3 in the way'),
    });
  });

  it("return with the undo of an actor's cascades, which keeps the changes of others", async () => {
    const since = new Date().toISOString();
    await succeed('delete barn f/a --actor ann');
    await apply(cowRecord('b/y', 4));
    await succeed('delete cow f/b/z');
    await succeed('delete barn f/b --actor ann');
    const hay = async () =>
      (await exported()).flatMap(({ data }) => data.hayLeft ?? data.hay ?? []);
    const undo = async (flags) => {
      await succeed('history barn f/b --consistency linearizable');
      await succeed(`undo --since ${since} ${flags} --yes`);
    };
    await undo('--actor ann --apply');
    expect(await hay()).toEqual([5, 1, 4]);
    await succeed('delete barn f/b');
    await undo('--apply');
    expect(await hay()).toEqual([4, 1, 2, 3]);
  });

  it('return with that undo even if the actor has created the parent again', async () => {
    const since = new Date().toISOString();
    await succeed('delete barn f/b --actor ann');
    await succeed(`apply -f ${file([record('barn', 'f/b'), cowRecord('b/z', 1)])} --actor ann`);
    const undo = async () => {
      await succeed('history cow f/b/z --consistency linearizable');
      return metactl(`undo --since ${since} --actor ann --apply --yes`);
    };
    expect(await undo()).toMatchObject({ code: 0, err: expect.stringContaining('2 changed back') });
    expect((await exported()).flatMap(({ data }) => data.hay ?? [])).toEqual([10, 1, 2, 3]);
    await apply(cowRecord('b/y', 4));
    expect(await undo()).toMatchObject({
      code: 4,
      out: expect.stringMatching(/b\/y .*changed it/),
    });
    await apply(cowRecord('b/y', 2));
  });

  it('give up what they need of each other in one input', async () => {
    await apply(
      { ...breed, ttl: 'optional' },
      { ...farm, fields: { hay: amount } },
      { ...barn, parent: { kind: 'farm', by: ['farm'] } },
      cowWith(amount),
      cowRecord('a/x', 9),
      cowRecord('b/y', 2, 'zebu'),
    );
  });

  it('get their rules back once the reported records are corrected', async () => {
    const path = file([cow, barn, farm, breed], 'strict.json');
    const { code, out } = await metactl(`kind diff -f ${path} --records`);
    expect([code, out.match(/! .*/g)]).toEqual([
      4,
      ['check modest', 'farm f would have hayLeft -4', 'breed zebu'].map((text) =>
        expect.stringContaining(text),
      ),
    ]);
    await apply(...records);
    await succeed(`kind apply -f ${path}`);
    expect((await exported())[0].data).toMatchObject({ hayLeft: 4 });
  });
});

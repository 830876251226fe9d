import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';

// Runs metactl on kinds with capacity, generations and finalizers. The namespaces are spread, so that
// unique values and transactions cross partitions.

const KINDS = `kind: barge
about: A barge
key: [barge]
fields:
  tons: { type: integer, min: 0 }
  freeTons: { type: integer, remainderOf: tons }
  flag: { type: text, optional: true }
  labels: { type: labels }
---
kind: cargo
about: Cargo on a barge
key: [barge, name]
parent: { kind: barge, by: [barge], required: true }
fields:
  tons: { type: integer, min: 0, consumes: freeTons }
---
kind: voyage
about: A voyage
key: [voyage]
reconciled: true
finalizers: [crew, port]
fields:
  days: { type: integer }
  status: { type: object, optional: true, fields: { place: { type: text } } }
---
kind: voyage-leg
about: A part of a voyage
key: [voyage, name]
parent: { kind: voyage, by: [voyage], required: true }
fields: {}
---
kind: pilot
about: A pilot
key: [pilot]
fields: { badge: { type: integer } }
uniqueInNamespace: [badge]
`;

let cluster: TestCluster;
let namespace = '';
let count = 0;

function file(name: string, text: string): string {
  const path = join(cluster.folder, name);
  writeFileSync(path, text, { mode: 0o700 });
  return path;
}
async function metactl(line: string, env = {}) {
  const run = await cluster.metactl(line.split(' '), {
    METAD_NAMESPACE: namespace,
    TMPDIR: cluster.folder,
    ...env,
  });
  const plain = (text) => text.replaceAll(`${namespace}/`, '').replace(/, version \d+/g, '');
  return { code: run.code, out: plain(run.out), err: plain(run.err) };
}
async function succeed(line: string, env = {}) {
  const run = await metactl(line, env);
  expect(run).toEqual({ ...run, code: 0, err: run.code === 0 ? run.err : '' });
  return run;
}
const input = (...documents) =>
  file(
    'input.yaml',
    documents
      .map((each) => (typeof each === 'string' ? each : JSON.stringify(each)))
      .join('\n---\n'),
  );
const apply = (...documents) => succeed(`apply -f ${input(...documents)}`);
const send = (command, data, actor = 'worker') =>
  cluster.client.in(namespace).command(command, data, { meta: { actor }, timeoutMs: patienceMs });
const get = async (what: string) => JSON.parse((await succeed(`get ${what} -o json`)).out).item;
const barge = (tons) => ({ kind: 'barge', id: 'b', data: { tons } });
const cargo = (name, tons) => ({ kind: 'cargo', id: `b/${name}`, data: { tons } });
const voyage = (data, id = 'v') => ({ kind: 'voyage', id, data });
const pilot = (id, badge) => ({ kind: 'pilot', id, data: { badge } });
const report = (place) => send('PatchVoyage', { voyage: 'v', status: { place } });
async function finalize() {
  for (const finalizer of ['crew', 'port'])
    await send('FinalizeVoyage', { voyage: 'v', finalizer });
}

beforeAll(async () => {
  cluster = await TestCluster.start({ database: true, env: SPREAD });
  await apply(KINDS);
});
beforeEach(() => void (namespace = `${cluster.namespace}-${(count += 1)}`));
afterAll(() => cluster.close());

describe('apply', () => {
  it('keeps the status, and shows only the desired state in a diff', async () => {
    await apply(voyage({ days: 1, status: { place: 'home' } }));
    const saved = await get('voyage v');
    expect(saved.data.status).toEqual({ place: 'home' });
    await report('sea');
    expect(await apply(voyage({ days: 1 }))).toMatchObject({
      out: 'voyage v unchanged\n',
      err: '',
    });
    const edited = (days) => input({ ...saved, data: { ...saved.data, days } });
    const { out, err } = await succeed(`apply -f ${edited(2)} --dry-run`);
    expect(out).toBe('voyage v would be changed\n    voyage: v\n  - days: 1\n  + days: 2\n');
    expect(err).toContain('the status in the file is ignored');
    await succeed(`apply -f ${edited(2)}`);
    expect((await get('voyage v')).data).toMatchObject({ days: 2, status: { place: 'sea' } });
    expect((await metactl(`apply -f ${edited(3)}`)).err).toContain('VERSION_CONFLICT');
  });

  it('accepts a version after which only a remainder changed', async () => {
    await apply(barge(10));
    const saved = await get('barge b');
    await apply(cargo('x', 8));
    await apply({ ...saved, data: { ...saved.data, tons: 5 } }, cargo('x', 4));
    expect((await get('barge b')).data).toMatchObject({ tons: 5, freeTons: 1 });
    expect((await metactl(`apply -f ${input(saved)}`)).err).toContain('VERSION_CONFLICT');
  });

  it('releases capacity first, and changes nothing if the result would not fit', async () => {
    await apply(cargo('x', 2), cargo('y', 8), barge(10));
    const { out } = await apply(barge(9), cargo('x', 7), cargo('y', 2));
    expect(out).toBe('cargo b/y changed\nbarge b changed\ncargo b/x changed\n');
    const { code, err } = await metactl(
      `apply -f ${input(barge(11), cargo('x', 9), cargo('z', 1))}`,
    );
    expect(code).toBe(4);
    expect(err).toMatch(/input.yaml:5:\d+ {2}cargo b\/z .* needs 1 of freeTons/);
    expect((await get('barge b')).data).toMatchObject({ tons: 9, freeTons: 0 });
  });
});

it('edits a record while its status changes', async () => {
  await apply(voyage({ days: 1, status: { place: 'home' } }));
  const program = `'${process.execPath}' '${resolve('dist/libs/metactl/src/main.js')}'`;
  const VISUAL = file(
    'editor.sh',
    `#!/bin/sh -e
${program} cmd PatchVoyage --set voyage=v status.place=sea --timeout ${patienceMs}
grep -q '^# Changes to these fields are ignored: status, generation' "$1"
sed -i.old 's/days: 1/days: 2/; s/home/moon/' "$1"`,
  );
  expect((await succeed('edit voyage v', { VISUAL })).err).toContain(
    'status in the file is ignored',
  );
  expect((await get('voyage v')).data).toMatchObject({ days: 2, status: { place: 'sea' } });
});

it('compares fields in --expect, and waits for a reconciler', async () => {
  await apply(voyage({ days: 3 }));
  expect((await metactl('delete voyage v --expect days<3')).err).toContain('PRECONDITION_FAILED');
  expect((await metactl('wait voyage v --for reconciled --timeout 0')).code).toBe(7);
  const { generation } = (await get('voyage v')).data;
  await succeed(
    `cmd PatchVoyage --set voyage=v observedGeneration=${generation} --expect days>=3 days<4`,
  );
  await succeed('wait voyage v --for reconciled');
});

describe('diff', () => {
  it('prints only differences, and reports them in its exit code', async () => {
    const diff = (...documents) => metactl(`diff -f ${input(...documents)}`);
    await apply(barge(10), pilot('a', 1));
    expect(await diff(KINDS, barge(10))).toEqual({ code: 0, out: '', err: '' });
    expect(await diff(barge(10), { ...pilot('a', 2), version: 1 })).toMatchObject({
      code: 7,
      out: 'pilot a would be changed\n    pilot: a\n  - badge: 1\n  + badge: 2\n',
    });
    expect((await diff(KINDS.replace('A pilot', 'Pilots'))).code).toBe(7);
    expect((await diff(pilot('a', 'x'))).code).toBe(4);
    expect((await get('pilot a')).data.badge).toBe(1);
  });
});

describe('a command line', () => {
  it('can name labels that contain dots', async () => {
    const labels = 'labels.app.example.org/team=a labels.app=b';
    const data = { labels: { 'app.example.org/team': 'a', app: 'b' } };
    await succeed(`cmd PutBarge --timeout 2m --set barge=b tons=1 ${labels}`);
    await succeed(`cmd PatchBarge --set barge=b tons=2 --expect ${labels}`);
    await succeed(
      `import ${file('c.csv', 'barge,tons\nc,1\n')} --command PutBarge --set ${labels}`,
    );
    await succeed(
      `import ${file('d.csv', 'barge,tons,labels.app,labels.app.example.org/team\nd,1,b,a\n')} --command PutBarge`,
    );
    for (const id of 'bcd') expect(await get(`barge ${id}`)).toMatchObject({ data });
  });

  it('lists the records that have one of several values', async () => {
    await apply(barge(10), cargo('x', 1), cargo('y', 1));
    const list = async (values) =>
      JSON.parse(
        (await metactl(`list cargo --where barge\tin(${values}) --sort -createdAt -o json`)).out,
      );
    expect(await list('b,z')).toHaveLength(2);
    expect(await list('z')).toEqual([]);
  });

  it.each([
    ['barge --sort labels', 'labels is of type labels, which has no order'],
    ['cargo --sort=-tons', 'tons needs an index of its own'],
    ['cargo --where tons=1', 'tons needs an index'],
    ['cargo --sort name', 'name ends the key'],
    ['cargo --sort updatedAt', 'has no such field'],
    ['cargo --timeout 2h', 'from 1 to 3600000 ms'],
    ['cargo --timeout soon', 'a duration such as 30s'],
  ])('gets the reason why list %s fails', async (words, reason) => {
    expect((await metactl(`list ${words}`)).err).toContain(reason);
  });
});

describe('delete', () => {
  it('accepts a missing record with cmd --if-exists', async () => {
    expect((await metactl('cmd DeletePilot --set pilot=a --if-exists')).out).toMatch(
      /^(noop|duplicate)/,
    );
  });

  it('removes the records in a file, children first, and keeps the kinds', async () => {
    await apply(barge(10), cargo('x', 1), cargo('y', 1));
    const remove = (flags, ...more) =>
      metactl(`delete -f ${input(KINDS, barge(1), cargo('x', 1), ...more)}${flags}`);
    expect((await remove('', { kind: 'cargp', id: 'b/y', data: {} })).err).toContain(
      'nothing was changed',
    );
    expect((await remove(' --dry-run')).err).toMatch(/stopped after 1 of 2.*input.yaml:\d+/s);
    expect((await remove(' --dry-run', cargo('y', 1))).out).toContain('barge b would be deleted');
    expect(await remove('', cargo('y', 1), cargo('z', 1))).toEqual({
      code: 4,
      out: 'cargo b/z does not exist\ncargo b/y deleted\ncargo b/x deleted\nbarge b deleted\n',
      err: expect.stringContaining('the kind barge is kept'),
    });
    expect((await remove(' --ignore-not-found')).code).toBe(0);
    expect((await metactl('delete barge')).code).toBe(1);
  });

  it("waits for cleanups in a document's own namespace", async () => {
    await apply(voyage({ days: 1 }));
    const path = input({ ...voyage({}), namespace });
    const deleting = metactl(`delete -f ${path} --timeout 4m`, { METAD_NAMESPACE: '' });
    await eventually('the cleanups', () => finalize().then(() => true));
    expect(await deleting).toMatchObject({ code: 0, out: 'voyage v deleted\n' });
  });

  it('says "deleted" only after the cleanups', async () => {
    await apply(voyage({ days: 1 }));
    expect((await succeed('delete voyage v --dry-run')).out).toContain(
      'after the cleanups crew, port',
    );
    const deleting = succeed('delete voyage v --ignore-not-found');
    await eventually('the cleanups', () => finalize().then(() => true));
    expect((await deleting).out).toBe('voyage v deleted\n');
  });

  it('names what it waits for, and forces only a record without children', async () => {
    await apply(voyage({ days: 1 }), { kind: 'voyage-leg', id: 'v/one', data: {} });
    expect((await metactl('delete voyage v --force --dry-run')).code).toBe(4);
    expect((await metactl('delete voyage v --force')).code).toBe(4);
    const blockers =
      'waits for the cleanups crew, port and for 1 child of the kind voyage-leg (v/one)';
    await eventually('a wait that times out', async () => {
      const run = await metactl('delete voyage v --timeout 500');
      expect(run).toEqual({ code: 7, out: '', err: expect.stringContaining(`still ${blockers}`) });
      return true;
    });
    expect(JSON.parse((await succeed('delete voyage v --no-wait -o json')).out)).toMatchObject({
      outcome: 'deleting',
      finalizers: ['crew', 'port'],
      children: { 'voyage-leg': 1 },
    });
    expect((await apply(await get('voyage v'))).out).toContain('voyage v skipped');
    for (const subcommand of ['apply', 'diff']) {
      expect(await metactl(`${subcommand} -f ${input(voyage({ days: 1 }))}`)).toMatchObject({
        code: 4,
        err: expect.stringContaining('voyage v is being deleted'),
      });
    }
    await succeed('delete voyage-leg v/one');
    expect((await succeed('delete voyage v --force')).out).toBe(
      'voyage v deleted without the cleanups crew, port\n',
    );
    await succeed('wait voyage v --for delete');
  });
});

describe('apply with unique values or --atomic', () => {
  const applyAtomically = (...documents) => metactl(`apply --atomic -f ${input(...documents)}`);

  it('passes a value on in any order of the input, and swaps values', async () => {
    await apply(pilot('a', 1), pilot('b', 2));
    await apply(pilot('b', 1), pilot('a', 3));
    const swap = [pilot('a', 1), pilot('b', 3)];
    expect((await metactl(`diff -f ${input(...swap)}`)).code).toBe(7);
    expect(await applyAtomically(...swap)).toEqual({
      code: 0,
      out: 'pilot a changed\npilot b changed\n',
      err: '',
    });
    expect((await get('pilot b')).data.badge).toBe(3);
  });

  it.each(['', ' --dry-run'])('writes no record if one is rejected%s', async (flag) => {
    await apply(pilot('c', 1));
    const path = input(barge(1), pilot('a', 2), pilot('b', 1));
    const { code, out, err } = await metactl(`apply --atomic -f ${path}${flag}`);
    expect([code, out]).toEqual([4, '']);
    expect(err).toMatch(/no record was changed.*input.yaml:5:.*same badge/s);
    expect((await metactl('get barge b')).err).toContain('NOT_FOUND');
  });

  it('moves capacity between children, beside an unchanged record', async () => {
    expect((await applyAtomically(cargo('x', 4), barge(4), voyage({ days: 1 }))).code).toBe(0);
    const { out } = await applyAtomically(
      barge(3),
      cargo('y', 2),
      cargo('x', 1),
      voyage({ days: 1 }),
    );
    expect(out).toContain('voyage v unchanged');
    expect((await get('barge b')).data).toMatchObject({ tons: 3, freeTons: 0 });
  });

  it('compares again after a declaration in the input has rewritten the records', async () => {
    const shoal = {
      kind: 'shoal',
      about: 'A shoal',
      key: ['shoal'],
      fields: { depth: { type: 'integer' } },
    };
    const record = (depth) => ({ kind: 'shoal', id: 'a', data: { depth } });
    expect((await applyAtomically(shoal, record(1))).out).toContain('shoal a created');
    expect((await applyAtomically({ ...shoal, reconciled: true }, record(2))).out).toContain(
      'shoal a changed',
    );
  });

  it('rejects input that does not fit into one transaction', async () => {
    const elsewhere = { ...pilot('b', 2), namespace: `${namespace}-other` };
    expect((await applyAtomically(pilot('a', 1), elsewhere)).err).toContain('needs one namespace');
    const many = Array.from({ length: 129 }, (_, n) => pilot(`p${n}`, n));
    expect((await applyAtomically(...many)).err).toContain('the input needs 129');
  });
});

describe('undo', () => {
  async function undo(flags = '--apply --yes') {
    await succeed(
      'query ChangedSince --where since=2020-01-01T00:00:00Z --consistency linearizable',
    );
    return metactl(`undo --since 1h --actor ann ${flags}`);
  }

  it('names the batches and transactions that it would split', async () => {
    await apply(barge(10));
    const load = (name) => ({ command: 'PutCargo', data: { barge: 'b', name, tons: 1 } });
    const hire = { command: 'PutPilot', data: { pilot: 'a', badge: 1 } };
    await send('Transaction', { commands: [load('x'), hire] }, 'ann');
    await send('Batch', { commands: [load('y'), load('z')] }, 'ann');
    const split = async (flags) => JSON.parse((await undo(flags)).out).partialBatches;
    expect(await split('-o json')).toBeUndefined();
    expect(await split('-o json --kind cargo')).toMatchObject([
      { command: 'Transaction', reverted: [{ id: 'b/x' }], kept: [{ kind: 'pilot', id: 'a' }] },
    ]);
    await send('PatchCargo', { barge: 'b', name: 'z', tons: 2 });
    expect(await undo()).toMatchObject({
      code: 4,
      out: expect.stringMatching(/b\/y .*only together with cargo b\/z/),
      err: expect.stringMatching(/^since .* 2 changed back, 2 in conflict/m),
    });
    expect((await undo('--apply --yes --kind cargo --id b/y')).err).toMatch(
      /only part of batch [-0-9a-f]{36}; it does not revert cargo b\/z\n/,
    );
  });

  it('swaps unique values back', async () => {
    await apply(pilot('a', 1), pilot('b', 2));
    await succeed(`apply -f ${input(pilot('a', 2), pilot('b', 1))} --actor ann`);
    expect((await undo()).err).toContain('2 changed back, 0 in conflict');
    expect((await get('pilot a')).data.badge).toBe(1);
  });

  it('ignores the statuses and remainders that changed, whoever changed them', async () => {
    await apply(barge(10), voyage({ days: 1 }));
    await send('PutCargo', { barge: 'b', name: 'x', tons: 2 }, 'ann');
    await send('PatchBarge', { barge: 'b', flag: 'blue' });
    await send('PatchBarge', { barge: 'b', tons: 20 }, 'ann');
    await send('PutCargo', { barge: 'b', name: 'y', tons: 9 });
    await send('PatchVoyage', { voyage: 'v', days: 2 }, 'ann');
    await report('sea');
    expect((await undo()).err).toMatch(/3 changed back, 0 in conflict\n.*status/);
    expect((await get('barge b')).data).toMatchObject({ tons: 10, freeTons: 1, flag: 'blue' });
    expect((await get('voyage v')).data).toMatchObject({ days: 1, status: { place: 'sea' } });
    await send('PatchVoyage', { voyage: 'v', days: 5 });
    expect((await undo()).out).toContain('worker changed it');
  });

  it('keeps a required status, as apply does', async () => {
    const fields = { depth: { type: 'integer' }, status: { type: 'text' } };
    const buoy = (depth) => ({ kind: 'buoy', id: 'b', data: { depth, status: 'new' } });
    await apply(
      { kind: 'buoy', about: 'A buoy', key: ['buoy'], reconciled: true, fields },
      buoy(1),
    );
    await send('PatchBuoy', { buoy: 'b', status: 'afloat' });
    await succeed(`apply -f ${input(buoy(2))} --actor ann`);
    expect((await undo()).err).toContain('1 changed back');
    expect((await get('buoy b')).data).toMatchObject({ depth: 1, status: 'afloat' });
  });

  it("begins no deletion above somebody else's child", async () => {
    await send('PutVoyage', { voyage: 'v', days: 1 }, 'ann');
    await send('PutVoyageLeg', { voyage: 'v', name: 'own' }, 'ann');
    await send('PutVoyageLeg', { voyage: 'v', name: 'other' });
    expect(await undo()).toMatchObject({
      code: 4,
      out: expect.stringContaining('its child voyage-leg v/other would remain'),
    });
    expect((await get('voyage v')).data.deletingAt).toBeUndefined();
    await send('DeleteVoyageLeg', { voyage: 'v', name: 'other' });
    expect((await undo()).err).toContain('1 changed back, 0 in conflict');
  });

  it('begins a deletion, and reverts one only when it has finished', async () => {
    await apply(voyage({ days: 1 }));
    await send('DeleteVoyage', { voyage: 'v' }, 'ann');
    await send('PutVoyage', { voyage: 'new', days: 1 }, 'ann');
    expect((await undo()).out).toMatch(
      /deleted after cleanup: crew, port\n.*its deletion has begun/,
    );
    expect((await get('voyage new')).data.finalizers).toEqual(['crew', 'port']);
    await finalize();
    expect((await undo()).err).toContain('1 changed back, 0 in conflict');
    expect((await get('voyage v')).data).toEqual({
      voyage: 'v',
      days: 1,
      generation: expect.any(Number),
    });
  });
});

it.each(['records', 'commands', 'csv'])('imports an export of %s', async (format) => {
  await apply(
    barge(10),
    cargo('x', 4),
    voyage({ days: 1, status: { place: 'sea' } }),
    voyage({ days: 1 }, 'old'),
  );
  await send('DeleteVoyage', { voyage: 'old' });
  const copy = `${namespace}-copy`;
  let run;
  for (const kind of ['Barge', 'Cargo', 'Voyage']) {
    const path = join(cluster.folder, `${kind}.${format}`);
    await succeed(
      `export ${kind.toLowerCase()} --as ${format} --file ${path} --consistency linearizable`,
    );
    run = await succeed(
      `import ${path} --into ${copy} -o json${format === 'csv' ? ` --command Put${kind}` : ''}`,
    );
  }
  expect(JSON.parse(run.out)).toMatchObject({ lines: 2, skipped: 1, rejected: 0 });
  expect(run.err).toContain('voyage old skipped');
  expect((await get(`barge b -n ${copy}`)).data).toEqual((await get('barge b')).data);
  expect((await get(`voyage v -n ${copy}`)).data.status).toEqual({ place: 'sea' });
  expect((await metactl(`get voyage old -n ${copy}`)).err).toContain('NOT_FOUND');
});

describe('kind', () => {
  const pair = KINDS.split('---\n', 2)
    .join('---\n')
    .replaceAll('barge', 'ferry')
    .replaceAll('cargo', 'ferry-load');
  const noRemainder = pair.replace(/ {2}freeTons.*/, '');
  const plain = noRemainder.replace(', consumes: freeTons', '');

  it('checks and changes a parent and its child together', async () => {
    const expectRejected = async (text: string) => {
      const before = await metactl('kind show ferry');
      const { code, err } = await metactl(`kind apply -f ${input(text)}`);
      expect(code).toBe(4);
      expect(err).toMatch(/input.yaml:15:\d+ {2}fields.tons.consumes/);
      expect((await metactl('kind show ferry')).out).toBe(before.out);
    };
    const misspelt = pair.replace('consumes: freeTons', 'consumes: freeTon');
    await expectRejected(misspelt);
    await apply(plain, { ...barge(5), kind: 'ferry' }, { ...cargo('x', 2), kind: 'ferry-load' });
    await expectRejected(misspelt);
    await apply(pair);
    expect((await get('ferry b')).data.freeTons).toBe(3);
    expect((await metactl(`kind apply -f ${input(noRemainder)}`)).err).toMatch(
      /input.yaml:\d+.*freeTons/,
    );
    expect((await apply(plain)).out).toMatch(/^kind ferry-load changed[^]*kind ferry changed/);
  });

  it('leaves managed fields out of the help of a put', async () => {
    expect((await succeed('cmd PutVoyage --help')).out).toMatch(/status.place .*\n$/);
    expect((await succeed('cmd FinalizeVoyage --help')).out).toContain('removes a finalizer');
  });

  it('shows a declaration that can be applied, and warns before a removal', async () => {
    const { out, err } = await succeed('kind show voyage');
    expect(err).toContain('generation, observedGeneration, deletingAt, finalizers');
    expect((await apply(out)).out).toBe('kind voyage unchanged\n');
    expect((await metactl('kind remove voyage --with-records')).err).toMatch(
      /no finalizer runs \(crew, port\)[^]*Pass --yes/,
    );
  });
});

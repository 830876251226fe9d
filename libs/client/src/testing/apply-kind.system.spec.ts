import { afterEach, describe, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { MemoryMetad } from './index.js';

const integer = { type: 'integer' };
const disk = (fields, more = {}) => ({
  kind: 'disk',
  about: 'Disks',
  key: ['name'],
  fields,
  ...more,
});
const generated = (written) => ({ ...parseKindDeclaration(written, []), keepUnknownFields: true });

let memory, metad;
const put = (name, data) => metad.command('PutDisk', { name, ...data });
const list = async (params = {}) => (await metad.query('ListDisks', params)).items;
async function start(kind, sizes) {
  memory = new MemoryMetad({ kinds: [kind], gathered: 'none' });
  metad = await memory.client('prod');
  await Promise.all(sizes.map((gb, at) => put(`d${at}`, { gb })));
}
afterEach(() => memory.close());

describe('MemoryMetad.applyKind', () => {
  it.each([
    ['written', (kind) => kind],
    ['generated', generated],
  ])('expands and contracts a %s kind', async (_form, form) => {
    await start(form(disk({ gb: integer })), [1, 2]);
    const pair = {
      gb: { ...integer, from: 'self.mb / 1024' },
      mb: { ...integer, from: 'self.gb * 1024' },
    };
    await memory.applyKind(form(disk(pair, { indexes: ['mb'] })));
    expect(await list({ mb: 2048 })).toMatchObject([{ data: { gb: 2, mb: 2048 } }]);
    const contracted = form(disk({ mb: integer }, { dropped: ['gb'] }));
    await memory.applyKind(contracted);
    expect((await metad.kind(contracted).get('d0')).data).toEqual({ name: 'd0', mb: 1024 });
  });

  it('refuses a name that a pending change needs', async () => {
    await start(disk({ gb: integer }), [1]);
    const changing = memory.applyKind(disk({ gb: { ...integer, max: 5 } }, { plural: 'drives' }));
    const second = memory.applyKind(disk({}, { kind: 'drive' }));
    await expect(second).rejects.toThrow('needs the name ListDrives');
    await changing;
  });

  it('counts the blocking records of all partitions, and changes nothing', async () => {
    await start(disk({ gb: integer }), Array(51).fill(9));
    const before = await list();
    const error = await memory.applyKind(disk({ gb: { ...integer, max: 5 } })).catch((one) => one);
    expect(error.details).toMatchObject({
      rule: 'records-fit',
      count: 51,
      records: { length: 10 },
    });
    expect(await list()).toEqual(before);
  });

  it('adds a unique constraint, and leaves no claim of a rejected one', async () => {
    await start(disk({ gb: integer }), [1, 1, 1]);
    const unique = disk({ gb: integer }, { uniqueInNamespace: ['gb'] });
    await expect(memory.applyKind(unique)).rejects.toThrow('2 records stand');
    for (const at of [0, 1, 2]) await put(`d${at}`, { gb: 10 + at });
    await memory.applyKind(unique);
    await put('free', { gb: 1 });
    await expect(put('taken', { gb: 10 })).rejects.toMatchObject({ details: { rule: 'unique' } });
  });

  it('says how to correct a record that awaits its finalizers', async () => {
    const finalized = { reconciled: true, finalizers: ['cloud'] };
    await start(generated(disk({ gb: integer }, finalized)), [9]);
    await metad.command('DeleteDisk', { name: 'd0' });
    const small = disk({ gb: { ...integer, max: 5 } }, finalized);
    const { details } = await memory.applyKind(small).catch((one) => one);
    const advised = JSON.parse(details.records[0].reason.split('"expect": ')[1]);
    await metad.command('PatchDisk', { name: 'd0', gb: 5 }, { expect: advised });
    await expect(memory.applyKind(small)).resolves.toBeUndefined();
  });

  it('takes a generated declaration with any options, but no built-in kind', async () => {
    await start(disk({ gb: integer }), []);
    const fields = {
      a: { type: 'id', pattern: '^a' },
      b: integer,
      spec: { type: 'object', fields: { size: integer, tags: { type: 'list', of: 'id' } } },
    };
    const indexes = ['spec.size'];
    const options = {
      kind: 'rack',
      key: ['a', 'b', 'c'],
      together: ['a'],
      ttl: 'required',
      indexes,
    };
    await memory.applyKind(generated(disk(fields, options)));
    expect((await metad.query('ListRacks', {})).items).toEqual([]);
    await expect(memory.applyKind(disk({}, { kind: 'tenant' }))).rejects.toThrow('built in');
  });
});

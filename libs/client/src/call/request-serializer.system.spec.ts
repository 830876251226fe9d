import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryMetad } from '../testing/memory-metad.js';

const key = { tenantId: 'acme', resourceId: 'db' };
const data = { ...key, node: 'a' };
const step = { command: 'AssignResource', data, expect: { exists: true, node: undefined } };
const note = { kind: 'note', about: 'A note', key: ['name'], fields: { body: { type: 'json' } } };
let memory, metad, warnings;

beforeEach(async () => {
  warnings = [];
  memory = new MemoryMetad({ kinds: [note], gathered: 'none' });
  metad = await memory.client({ namespace: 'prod', onWarning: (one) => warnings.push(one) });
  await metad.command('AssignResource', { ...data, type: 'sql' });
});
afterEach(() => memory.close());

const invalid = (text) => ({ code: 'INVALID_ARGUMENT', message: expect.stringContaining(text) });

describe('an undefined condition', () => {
  it.each([
    ['expect.node', (client) => client.command('AssignResource', data, { expect: step.expect })],
    ['data.commands.0.expect.node', (client) => client.batch([step, step])],
    ['params.tenantId', (client) => client.query('ListResources', { tenantId: undefined })],
    ['params.node', (client) => client.each('ListResources', { node: undefined }).next()],
    [
      'params.node.ne',
      (client) => client.find('ListResources', { node: { gte: 'a', ne: undefined } }),
    ],
    ['filter.kind', (client) => client.watch({ kind: undefined }).close()],
    ['filter.node', (client) => client.cache('resource', { filter: { node: undefined } }).ready()],
  ])('in %s is rejected', async (field, call) => {
    const text = `${field} is undefined`;
    await expect(Promise.resolve(metad).then(call)).rejects.toMatchObject(invalid(text));
  });

  it('is rejected in an administrative request', async () => {
    await expect(metad.admin('kind.show', { kind: undefined })).rejects.toMatchObject(
      invalid('request.kind'),
    );
  });

  it("does not occur in the client's own calls", async () => {
    const lock = await metad.lock('job', { ttlMs: undefined, owner: undefined });
    await metad.register({
      service: 's',
      instanceId: 'i',
      address: 'h',
      port: 1,
      zone: undefined,
    });
    await metad.update('resource', 'acme/db', (old) => ({ ...old, type: undefined }));
    await memory.advance(30_000);
    expect(await metad.leader('job')).toMatchObject({ fence: lock.fence });
    await metad.close();
    expect(warnings).toEqual([]);
  });
});

describe('a value whose conversion keeps the meaning of the call', () => {
  class Note {
    name = 'n';
    body = 1;
    print = () => this.name;
  }

  it.each<[string, object, unknown]>([
    ['a method of the data', new Note(), 1],
    ['a method of a field', { name: 'n', body: new Note() }, { name: 'n', body: 1 }],
    ['an undefined item', { name: 'n', body: [1, undefined, undefined] }, [1, null, null]],
  ])('is accepted without a warning: %s', async (_title, given, body) => {
    for (const call of [
      () => metad.command('PutNote', given),
      () => metad.update('note', 'n', () => given),
      () => metad.batch([{ command: 'PatchNote', data: given }]),
    ]) {
      await metad.command('PutNote', { name: 'n', body: 0 });
      await call();
      expect((await metad.query('GetNote', { name: 'n' })).item.data).toEqual({ name: 'n', body });
    }
    expect(warnings).toEqual([]);
  });

  it('is ttlMs: Infinity, which removes the time limit', async () => {
    const claim = (ttlMs) => metad.command('ClaimOwnership', { ...key, owner: 'o', ttlMs });
    await claim(5_000);
    await expect(claim(NaN)).rejects.toMatchObject(invalid('ttlMs is NaN'));
    await claim(Infinity);
    await memory.advance(60_000);
    expect((await metad.query('GetResource', key)).item.owner).toBe('o');
    expect(warnings).toEqual([]);
  });

  it('is not a function in a plain object, which was probably meant to be called', async () => {
    const put = metad.command('PutNote', { name: 'n', body: { at: Date.now } });
    await expect(put).rejects.toMatchObject(invalid('data.body.at is a function'));
  });

  it('is not an undefined filter value or step', async () => {
    const type = ['a', undefined];
    for (const call of [
      () => metad.query('ListResources', { type }),
      () => metad.batch([{ command: 'AssignResource', data }, undefined]),
    ]) {
      await expect(call()).rejects.toMatchObject(invalid('.1 is undefined'));
    }
  });
});

describe('a value', () => {
  const circular = {};
  Object.assign(circular, { circular });

  it.each<[string, unknown]>([
    [' is NaN', NaN],
    [' is -Infinity', Object(-Infinity)],
    [' is a bigint', 1n],
    [' is a function', () => 1],
    [' is a symbol', Symbol()],
    [' is an invalid Date', new Date(NaN)],
    [' is an instance of Map', new Map([['a', 1]])],
    [' is an instance of Set', new Set('a')],
    [' is an instance of RegExp', /a/],
    [' is an instance of Promise', Promise.resolve()],
    [' is an instance of Error', Object.assign(new Error('a'), { code: 1 })],
    [' is an instance of Uint8Array', new Uint8Array(1)],
    [' is Infinity', Infinity],
    ['.ttlMs is Infinity', { ttlMs: Infinity }],
    ['.0 is a function', [() => 1]],
    ['.circular is a circular reference', circular],
  ])('is always rejected if type%s', async (reason, type) => {
    for (const call of [
      () => metad.command('AssignResource', { ...data, type }),
      () => metad.command('AssignResource', data, { expect: { type } }),
      () => metad.batch([{ command: 'AssignResource', data: { ...data, type } }]),
      () => metad.update('resource', 'acme/db', (old) => ({ ...old, type })),
      () => metad.query('ListResources', { type }),
      () => metad.watch({ type }),
      () => metad.cache('resource', { filter: { type } }),
    ]) {
      await expect(Promise.resolve().then(call)).rejects.toMatchObject(invalid(`type${reason}`));
    }
    expect((await metad.query('GetResource', key)).item.data.type).toBe('sql');
  });

  it('may be a Date, an instance of a data class, or an undefined property of data', async () => {
    class Labels {
      at = new Date(0);
      unset = undefined;
    }
    const given = { ...data, type: undefined, labels: new Labels() };
    const options = { expect: undefined, meta: { reason: undefined } };
    await metad.batch([{ command: 'AssignResource', data: given, expect: undefined }]);
    const { record } = await metad.command('AssignResource', given, options);
    expect(record.data).toEqual({
      ...data,
      type: 'sql',
      labels: { at: '1970-01-01T00:00:00.000Z' },
    });
  });
});

import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { MemoryMetad } from '../testing/memory-metad.js';

const key = { tenantId: 'acme', resourceId: 'db' };
const data = { ...key, node: 'a' };
const step = { command: 'AssignResource', data, expect: { exists: true, node: undefined } };
const note = { kind: 'note', about: 'A note', key: ['name'], fields: { body: { type: 'json' } } };
let memory, strict, lenient, warnings;

beforeEach(async () => {
  warnings = [];
  memory = new MemoryMetad({ strict: true, kinds: [note], gathered: 'none' });
  strict = await memory.client('prod');
  const onWarning = (warning) => warnings.push(warning);
  lenient = await memory.client({ namespace: 'prod', strict: false, onWarning });
  await strict.command('AssignResource', { ...data, type: 'sql' });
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
  ])('in %s is rejected if strict, and otherwise reported once', async (field, call) => {
    const text = `${field} is undefined`;
    await expect(Promise.resolve(strict).then(call)).rejects.toMatchObject(invalid(text));
    await call(lenient);
    await call(lenient);
    expect(warnings).toEqual([
      { code: 'UNDEFINED_CONDITION', message: expect.stringContaining(text) },
    ]);
  });

  it('is rejected in an administrative request', async () => {
    await expect(strict.admin('kind.show', { kind: undefined })).rejects.toMatchObject(
      invalid('request.kind'),
    );
  });

  it('is a process warning by default', async () => {
    const emit = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    const client = await memory.client({ namespace: 'prod', strict: false });
    await client.query('ListResources', { tenantId: undefined, node: undefined });
    expect(emit).toHaveBeenCalledTimes(2);
    emit.mockRestore();
  });

  it('is ignored by a cache as it is by the server', async () => {
    const cache = lenient.cache('resource', { filter: { node: undefined } });
    await cache.ready();
    await lenient.command('AssignResource', { ...key, node: 'b' });
    await memory.advance(0);
    expect(cache.get('acme/db').data.node).toBe('b');
  });

  it("does not occur in the client's own calls", async () => {
    const lock = await lenient.lock('job', { ttlMs: undefined, owner: undefined });
    await lenient.register({
      service: 's',
      instanceId: 'i',
      address: 'h',
      port: 1,
      zone: undefined,
    });
    await lenient.update('resource', 'acme/db', (old) => ({ ...old, type: undefined }));
    await memory.advance(30_000);
    expect(await lenient.leader('job')).toMatchObject({ fence: lock.fence });
    await lenient.close();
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
    ['data.print is a function', new Note(), 1],
    ['data.print is a function', { ...new Note() }, 1],
    ['data.body.print is a function', { name: 'n', body: new Note() }, { name: 'n', body: 1 }],
    ['data.body.1 is undefined', { name: 'n', body: [1, undefined, undefined] }, [1, null, null]],
  ])('is rejected if strict, and otherwise reported once: %s', async (text, given, body) => {
    for (const call of [
      (client) => client.command('PutNote', given),
      (client) => client.update('note', 'n', () => given),
      (client) => client.batch([{ command: 'PatchNote', data: given }]),
    ]) {
      await lenient.command('PutNote', { name: 'n', body: 0 });
      await expect(call(strict)).rejects.toMatchObject(invalid(text));
      await call(lenient);
      expect((await lenient.query('GetNote', { name: 'n' })).item.data).toEqual({
        name: 'n',
        body,
      });
    }
    const warning = { code: 'NON_JSON_VALUE', message: expect.stringContaining(text) };
    expect(warnings).toEqual([warning, warning]);
  });

  it('is ttlMs: Infinity, which removes the time limit', async () => {
    const claim = (client, ttlMs) =>
      client.command('ClaimOwnership', { ...key, owner: 'o', ttlMs });
    await claim(lenient, 5_000);
    await expect(claim(strict, Infinity)).rejects.toMatchObject(invalid('ttlMs is Infinity'));
    await expect(claim(lenient, NaN)).rejects.toMatchObject(invalid('ttlMs is NaN'));
    await claim(lenient, Infinity);
    await memory.advance(60_000);
    expect((await lenient.query('GetResource', key)).item.owner).toBe('o');
    expect(warnings).toMatchObject([{ code: 'NON_JSON_VALUE' }]);
  });

  it('is not an undefined filter value or step', async () => {
    const type = ['a', undefined];
    for (const call of [
      () => lenient.query('ListResources', { type }),
      () => lenient.batch([{ command: 'AssignResource', data }, undefined]),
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
      () => lenient.command('AssignResource', { ...data, type }),
      () => lenient.command('AssignResource', data, { expect: { type } }),
      () => lenient.batch([{ command: 'AssignResource', data: { ...data, type } }]),
      () => lenient.update('resource', 'acme/db', (old) => ({ ...old, type })),
      () => lenient.query('ListResources', { type }),
      () => lenient.watch({ type }),
      () => lenient.cache('resource', { filter: { type } }),
    ]) {
      await expect(Promise.resolve().then(call)).rejects.toMatchObject(invalid(`type${reason}`));
    }
    expect((await lenient.query('GetResource', key)).item.data.type).toBe('sql');
  });

  it('may be a Date, an instance of a data class, or an undefined property of data', async () => {
    class Labels {
      at = new Date(0);
      unset = undefined;
    }
    const given = { ...data, type: undefined, labels: new Labels() };
    const options = { expect: undefined, meta: { reason: undefined } };
    await strict.batch([{ command: 'AssignResource', data: given, expect: undefined }]);
    const { record } = await strict.command('AssignResource', given, options);
    expect(record.data).toEqual({
      ...data,
      type: 'sql',
      labels: { at: '1970-01-01T00:00:00.000Z' },
    });
  });
});

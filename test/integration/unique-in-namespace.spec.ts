import { beforeEach, describe, expect, it } from '@jest/globals';
import { declarationLevel, parseNewKindDeclaration } from '@metad/kinds/rules';
import { createSinglePartitionDriver } from '../../src/consensus/testing/create-single-partition-driver.js';
import { PartitionWithParts } from '../fixtures/open-parts.js';

const text = { type: 'text', optional: true };
const address = { type: 'object', optional: true, fields: { host: text } };
const site = {
  kind: 'site',
  about: 'Sites',
  key: ['name'],
  fields: { domain: text, address, port: { type: 'integer', optional: true } },
  uniqueInNamespace: ['domain', ['address.host', 'port']],
};
const withField = (fields) => ({ fields: { ...site.fields, ...fields } });

describe('the declaration of uniqueInNamespace', () => {
  it.each([
    [{ uniqueInNamespace: ['domian'] }, /uniqueInNamespace\.0.*no field domian/],
    [{ uniqueInNamespace: ['address'] }, /uniqueInNamespace\.0.*of type object/],
    [{ uniqueInNamespace: ['port', ['port']] }, /uniqueInNamespace\.1.*listed twice/],
    [{ uniqueInNamespace: [...'abcde'] }, /at most 4 entries/],
    [{ uniqueInNamespace: ['generation'], reconciled: true }, /managed field/],
    [{ ttl: 'optional' }, /kind with ttl/],
    [withField({ domain: { type: 'text', default: 'a' } }), /domain must not have a default/],
    [
      withField({ address: { type: 'object', fields: { host: text }, default: { host: 'a' } } }),
      /address\.host must not have a default/,
    ],
    [{ unique: [['domain']] }, /use uniqueInNamespace/],
  ])('rejects %j', (change, message) => {
    expect(() => parseNewKindDeclaration({ ...site, ...change }, [])).toThrow(message);
  });

  it('needs feature level 4', () => {
    expect(declarationLevel(site)).toEqual({ level: 4, path: 'uniqueInNamespace' });
  });
});

describe('unique values', () => {
  let log, driver;
  const declare = (change) =>
    log.kinds({ type: 'ApplyKind', written: { ...site, ...change } }, log.level);
  const claims = () => [...log.machine.records.records('_unique')].map(({ key }) => key);
  const constraints = () => log.machine.kinds.find('site').written.uniqueInNamespace;
  async function send(command, data, namespace = 'prod') {
    const request = { commandId: log.freshId(), data };
    const { outcome } = await driver.execute({ partition: 1, namespace, command, request });
    return outcome.accepted || { rule: outcome.rejection.rule, ...outcome.rejection.details };
  }
  const put = (name, data, namespace?) => send('PutSite', { name, ...data }, namespace);
  const putAll = (domains) =>
    send('Batch', {
      commands: Object.entries(domains).map(([name, domain]) => ({
        command: 'PutSite',
        data: { name, domain },
      })),
    });
  const taken = { rule: 'unique', fields: ['domain'] };

  beforeEach(() => {
    log = new PartitionWithParts();
    driver = createSinglePartitionDriver(log, log.level);
    declare({});
  });

  it('belong to one record of a namespace until it gives them up', async () => {
    expect(await put('a', { domain: 'x' })).toBe(true);
    expect(await put('b', { domain: 'x' })).toEqual(taken);
    expect(await put('b', { domain: 'x' }, 'staging')).toBe(true);
    await send('PatchSite', { name: 'a', domain: null });
    expect(await put('b', { domain: 'x' })).toBe(true);
    await send('DeleteSite', { name: 'b' });
    expect(log.machine.records.shareOf('prod').records).toBe(1);
  });

  it('are compared only among records that have all fields of the constraint', async () => {
    for (const name of 'ab') expect(await put(name, { port: 1 })).toBe(true);
    const full = { port: 1, address: { host: 'h' } };
    expect(await put('a', full)).toBe(true);
    expect(await put('b', { ...full, port: 2 })).toBe(true);
    expect(await put('b', full)).toEqual({ rule: 'unique', fields: ['address.host', 'port'] });
  });

  it('can be swapped but not shared within a batch', async () => {
    expect(await putAll({ a: 'x', b: 'x' })).toEqual({ ...taken, at: 1 });
    expect(log.machine.records.size).toBe(0);
    expect(await putAll({ a: 'x', b: 'y' })).toBe(true);
    expect(await putAll({ a: 'y', b: 'x' })).toBe(true);
    expect(await putAll({ a: 'z', c: 'y', d: 'y' })).toMatchObject(taken);
  });

  it('cost no further entry when another field changes', async () => {
    await put('a', { domain: 'x' });
    const index = log.machine.appliedIndex();
    await put('a', { domain: 'x', port: 1 });
    expect(log.machine.appliedIndex()).toBe(index + 1);
  });

  it('stay taken until the last finalizer has run', async () => {
    declare({ reconciled: true, finalizers: ['dns'] });
    for (let step = 0; step < 2; step += 1) log.settleKinds();
    await put('a', { domain: 'x' });
    await send('DeleteSite', { name: 'a' });
    expect(await put('b', { domain: 'x' })).toEqual(taken);
    await send('FinalizeSite', { name: 'a', finalizer: 'dns' });
    expect(await put('b', { domain: 'x' })).toBe(true);
  });

  it('are stored as claims that keep their ids, and that no reader or writer can reach', async () => {
    await put('a', { domain: 'x' });
    const [id] = claims();
    expect(id).toBe('b541149a6c3be634a2cfb510dcc7d0e253ee11a2e395240a269c6002ea3bedd1');
    expect([...log.machine.records.records()].map(({ kind }) => kind)).toEqual(['site']);
    expect(log.machine.records.sizeWithoutClaims).toBe(1);
    expect(await send('SetRecord', { kind: '_unique', id })).toEqual({ rule: 'known-kind' });
  });

  it.each([[['port']], [[]]])('change to %j only while the kind has no records', async (after) => {
    await put('a', { domain: 'x' });
    declare({ uniqueInNamespace: after });
    log.settleKinds();
    expect(constraints()).toEqual(site.uniqueInNamespace);
    declare({ uniqueInNamespace: after });
    await send('DeleteSite', { name: 'a' });
    expect(await put('b', {})).toEqual({ rule: 'unique-being-changed' });
    log.settleKinds();
    expect([constraints(), claims()]).toEqual([after, []]);
  });

  it('keep their claims when the constraints are listed in another order', async () => {
    await put('a', { domain: 'x' });
    declare({ uniqueInNamespace: [...site.uniqueInNamespace].reverse() });
    expect(constraints()[1]).toBe('domain');
    expect(await put('b', { domain: 'x' })).toEqual(taken);
  });
});

import { describe, expect, it } from '@jest/globals';
import { accept, hashContent, recordHash } from '@metad/eventsourcing';
import { buildTypeScriptKind } from '@metad/kinds/typescript';
import { BUILT_IN_KINDS, KindRegistry, validateCommand } from '@metad/kinds/rules';
import { checkRecordBytesPerCommand } from './checks/work.js';
import { StateMachineHarness } from './testing/state-machine-harness.js';

const host = { type: 'text', pattern: '^[a-z.]+$', maxLength: 253 };
const issuer = {
  type: 'object',
  optional: true,
  fields: {
    name: { type: 'text', immutable: true },
    group: { type: 'text', default: 'internal' },
  },
};
const FIELDS = {
  issuer,
  rules: { type: 'list', of: { type: 'object', fields: { host } } },
  limits: { type: 'map', of: { type: 'integer' }, max: 2, optional: true },
  notes: { type: 'text', minLength: 0, maxLength: 4, optional: true },
  notAfter: { type: 'time', optional: true },
  extra: { type: 'json', optional: true },
};
const cert = (fields, more = {}) => ({
  kind: 'cert',
  about: 'Certificates',
  key: ['zone', 'name'],
  fields,
  ...more,
});
const KEY = { zone: 'eu', name: 'a' };

/** Returns functions that validate and apply commands as a node does. */
function driver(log, level) {
  log.level = level;
  const submit = (command, request) => {
    const { registry } = log.machine.kinds;
    const checked = validateCommand(registry, 'prod', command, request, () => 1);
    checkRecordBytesPerCommand(log.machine.records, 'prod', checked, level);
    return log.send(command, request.data, { expect: request.expect }).outcome;
  };
  const send = (command, data, expected?) =>
    submit(command, { data: { ...KEY, ...data }, expect: expected });
  return {
    log,
    send,
    batch: (commands) => submit('Batch', { data: { commands } }),
    put: (data) => send('PutCert', data),
    patch: (data, expected?) => send('PatchCert', data, expected),
    stored: () => log.machine.lookup('cert', 'prod', 'eu/a').value,
    declare(fields, more?) {
      log.kinds({ type: 'ApplyKind', written: cert(fields, more) });
      log.settleKinds();
    },
  };
}

function applied(fields: object = FIELDS, level = 3) {
  const kind = driver(new StateMachineHarness(BUILT_IN_KINDS), level);
  kind.declare(fields);
  return kind;
}

function compiled(fields, rules?, level = 3) {
  const registry = new KindRegistry([buildTypeScriptKind({ ...cert(fields), rules }, [])]);
  return driver(new StateMachineHarness(registry), level);
}

describe('nested values', () => {
  it.each([
    [{ rules: [{ host: 'a' }, { host: 'b' }, { host: 'C' }] }, 'data.rules[2].host must match'],
    [{ rules: [{}] }, 'data.rules[0].host is required'],
    [{ rules: [{ host: 'a\n' }] }, 'data.rules[0].host must match'],
    [{ issuer: { name: 'a', grup: 'b' } }, 'issuer.grup is not a known field; did you mean group?'],
    [{ limits: { 'a.b': 'x' } }, 'data.limits["a.b"] must be a whole number'],
    [{ limits: { '': 1 } }, 'has a key that must not be empty'],
    [{ limits: JSON.parse('{"__proto__":1}') }, 'limits.__proto__ is not a permitted name'],
    [{ notes: '😀😀😀😀😀' }, 'data.notes must not exceed 4 characters'],
    [{ notes: '\0' }, 'data.notes must not contain control characters'],
    [{ extra: null }, 'data.extra must not be null'],
  ])('%j is rejected with its path', (data, message) => {
    expect(() => applied().put(data)).toThrow(message);
  });

  it.each([
    ['1200', /size must be a whole number, not text$/],
    [1.5, /size must be a whole number$/],
    [true, /size must be a whole number$/],
    [0, /size must be 1 or more$/],
  ])('tells a wrong type from a value out of range: %j', (size, message) => {
    expect(() => applied({ size: { type: 'integer', min: 1 } }).put({ size })).toThrow(message);
  });

  it('stores defaults, times in UTC, and empty and multi-line strings', () => {
    const { put, stored } = applied();
    const data = { issuer: { name: 'ca' }, notAfter: '2027-01-01T01:00:00+01:00', notes: '' };
    put(data);
    expect(stored()).toEqual({
      ...KEY,
      issuer: { name: 'ca', group: 'internal' },
      notAfter: '2027-01-01T00:00:00.000Z',
      notes: '',
      rules: [],
    });
    expect(put({ ...data, notAfter: '2027-01-01T00:00:00Z' }).changed).toBe(false);
    expect(put({ ...data, notes: '😀\n\t😀' }).changed).toBe(true);
  });

  it.each([applied, compiled])('validates the result of a patch: %p', (create) => {
    const { put, patch, stored } = create(FIELDS);
    put({ limits: { constructor: 1, b: 2 } });
    expect(patch({ issuer: { group: 'x' } }).rejection.message).toMatch('issuer.name: is required');
    expect(patch({ limits: { c: 3 } }).rejection.rule).toBe('record-fits');
    patch({ limits: { b: null, c: 3 } });
    expect(stored().limits).toEqual({ constructor: 1, c: 3 });
  });

  it('keeps an immutable field once the field has a value', () => {
    const { put, patch } = applied();
    put({});
    expect(patch({ issuer: { name: 'ca' } }).accepted).toBe(true);
    for (const outcome of [patch({ issuer: { name: 'b' } }), patch({ issuer: null }), put({})]) {
      expect(outcome.rejection).toMatchObject({
        rule: 'immutable',
        details: { field: 'issuer.name' },
      });
    }
  });

  it('compares preconditions in stored form', () => {
    const { put, patch } = applied();
    put({ issuer: { name: 'ca' }, notAfter: '2027-01-01T00:00:00Z', extra: { a: null } });
    const holds = (expected) => patch({}, expected).accepted;
    expect(holds({ issuer: { name: 'ca' }, 'issuer.group': 'internal', limits: null })).toBe(true);
    expect(holds({ notAfter: '2026-12-31T19:00:00-05:00', extra: { a: null } })).toBe(true);
    expect(holds({ 'issuer.name': 'other' })).toBe(false);
    expect(holds({ extra: {} })).toBe(false);
  });

  it('treats a record that is older than a default as if it had the default', () => {
    const { log, put, patch, stored, declare } = applied({
      issuer: { ...issuer, fields: { name: issuer.fields.name } },
    });
    put({ issuer: { name: 'ca' } });
    const fields = { issuer, keys: { type: 'map', of: { type: 'id' }, default: { a: 'x' } } };
    declare(fields, { unique: [['issuer.name', 'issuer.group']] });
    expect(stored()).toMatchObject({ issuer: { group: 'internal' }, keys: { a: 'x' } });
    expect(log.machine.lookupJson('cert', 'prod', 'eu/a')).toBeNull();
    expect(put({ name: 'b', issuer: { name: 'ca' } }).rejection.rule).toBe('unique');
    expect(patch({}, { version: 99 }).record.value).toEqual(stored());
    patch({ keys: { b: 'y' } }, { 'issuer.group': 'internal' });
    expect(stored().keys).toEqual({ a: 'x', b: 'y' });
  });
});

describe('defaults in the items of a list', () => {
  it('are limited in total, in data and in preconditions', () => {
    const text = { type: 'text', default: 'x'.repeat(1_000) };
    const of = { type: 'object', fields: { text } };
    const { put, patch } = applied({ items: { type: 'list', of, max: 1_024 } });
    const items = Array(100).fill({});
    expect(put({ items: items.slice(50) }).accepted).toBe(true);
    expect(() => put({ items })).toThrow('data.items would get more than 65536 bytes of defaults');
    expect(() => patch({}, { items })).toThrow('expect.items would get more than');
  });
});

describe('null inside json', () => {
  it('is a change, and counts towards the digest and the size of a record', () => {
    const { put } = applied();
    const without = put({ extra: {} }).record;
    const { record, changed } = put({ extra: { a: null } });
    expect(changed).toBe(true);
    hashContent({ data: record.value });
    expect(recordHash({ ...without, value: record.value }).low).not.toBe(recordHash(without).low);
    const nulls = Array.from({ length: 6_000 }, (_, at) => [`key-${at}`, null]);
    expect(put({ extra: Object.fromEntries(nulls) }).rejection.rule).toBe('record-bytes');
  });

  it('removes a property in a patch, except within a list', () => {
    const { put, patch, stored } = applied();
    put({ extra: { a: null, b: 1 } });
    patch({ extra: { b: null, c: [null, { d: null }] } });
    expect(stored().extra).toEqual({ a: null, c: [null, { d: null }] });
  });
});

describe('the limit on pattern work', () => {
  // The pattern compiles to about 100 instructions, so about 20,000 characters reach the limit.
  const long = { type: 'text', pattern: 'x{100}|^a', maxLength: 60_000, optional: true };
  const text = 'a'.repeat(15_000);

  it('applies to a command and to the record that results from a patch', () => {
    const { put, patch } = applied({ one: long, two: long });
    expect(() => put({ one: text, two: text })).toThrow('too much text to match');
    put({ one: text });
    expect(patch({ two: text }).rejection.message).toMatch('too much text to match');
  });

  it('applies to the data of a batch and to the records that the batch patches', () => {
    const { put, batch } = applied({ one: long });
    const step = (command, data) => ({ command, data: { ...KEY, ...data } });
    const limit = 'split it into smaller batches';
    expect(() => batch(Array(2).fill(step('PutCert', { one: text })))).toThrow(limit);
    put({ one: text });
    expect(() => batch(Array(2).fill(step('PatchCert', {})))).toThrow(limit);
  });
});

describe('below feature level 3', () => {
  const { notAfter, extra } = FIELDS;

  it.each([{ notAfter: '2027-01-01T00:00:00Z' }, { extra: { a: null } }])(
    'TypeScript rules cannot write %j, which they can at level 3',
    (data) => {
      const rules = {
        commands: { Issue: {} },
        decide: () => accept({ type: 'CertChanged', data: { ...KEY, ...data } }),
      };
      const at = (level) => compiled({ notAfter, extra }, rules, level).send('Issue', {});
      expect(at(2).rejection.rule).toBe('record-fits');
      expect(at(3).accepted).toBe(true);
    },
  );
});

describe('TypeScript rules', () => {
  it('receive commands in stored form, and cannot change an immutable field', () => {
    const received = [];
    const { send, stored } = compiled(FIELDS, {
      commands: { Issue: { by: { type: 'text' }, until: { type: 'time' } } },
      decide(_state, { data }) {
        received.push(data);
        return accept({ type: 'CertChanged', data: { ...KEY, issuer: { name: data.by } } });
      },
    });
    const until = '2027-01-01T00:00:00Z';
    send('Issue', { until, by: 'ca' });
    expect(received).toEqual([{ ...KEY, by: 'ca', until: '2027-01-01T00:00:00.000Z' }]);
    expect(stored().issuer).toEqual({ name: 'ca', group: 'internal' });
    expect(send('Issue', { until, by: 'other' }).rejection.rule).toBe('immutable');
  });
});

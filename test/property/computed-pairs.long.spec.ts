import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_KINDS, validateCommand } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import fc from 'fast-check';
import { testSeed } from '../fixtures/share.js';

// An older writer knows only the field `a`, and a newer one only `b`. `up` and `down` restate the
// expressions, and `none` is a field's value when a writer removes it.
const PAIRS = {
  'a rename': {
    a: { field: { type: 'text', optional: true, from: 'self.b' }, values: ['x', 'y', undefined] },
    b: { field: { type: 'text', optional: true, from: 'self.a' }, values: ['x', 'z', undefined] },
    up: (a) => a,
    down: (b) => b,
  },
  'a finer unit': {
    a: { field: { type: 'integer', from: '(self.b + 9) / 10' }, values: [1, 2, 3] },
    b: { field: { type: 'integer', from: 'self.a * 10' }, values: [10, 11, 15, 30] },
    up: (a) => a * 10,
    down: (b) => Math.ceil(b / 10),
  },
  'an integer with a default to text': {
    a: {
      field: { type: 'integer', default: 1, from: 'int(self.b)' },
      values: [1, 2, undefined],
      none: 1,
    },
    b: {
      field: { type: 'text', default: '1', from: 'string(self.a)' },
      values: ['1', '3', undefined],
      none: '1',
    },
    up: String,
    down: Number,
  },
  'an optional text to a list whose first item may be missing': {
    a: {
      field: { type: 'text', optional: true, from: 'self.b[0]' },
      values: ['x', 'y', undefined],
    },
    b: {
      field: { type: 'list', from: '[self.a]' },
      values: [[], ['x'], ['x', 'y'], undefined],
      none: [],
    },
    up: (a) => (a === undefined ? [] : [a]),
    down: (b) => b[0],
  },
  'text to a list that the text cannot always show': {
    a: {
      field: { type: 'text', optional: true, from: 'size(self.b) == 1 ? self.b[0] : null' },
      values: ['x', 'y', undefined],
    },
    b: {
      field: { type: 'list', from: '[self.a]' },
      values: [[], ['x'], ['x', 'y'], undefined],
      none: [],
    },
    up: (a) => (a === undefined ? [] : [a]),
    down: (b) => (b.length === 1 ? b[0] : undefined),
  },
};
const STYLES = ['patch', 'put', 'typed put', 'read and put', 'stale put'];

const json = (value) => JSON.parse(JSON.stringify(value));
const plain = ({ from: _from, ...field }) => field;

function start(fields, options = {}) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 6;
  const propose = (next, more = {}) =>
    log.kinds({
      type: 'ApplyKind',
      written: {
        kind: 'disk',
        about: 'A disk',
        key: ['name'],
        reconciled: true,
        ...options,
        fields: next,
        ...more,
      },
    });
  /** Changes the kind without rewriting its record, which is the state during the last step. */
  const change = (next, more = {}) => {
    propose(next, more);
    log.settleKinds();
    log.settleKinds();
  };
  const send = (command, data, envelope = {}) => {
    const request = json({ data: { name: 'd', ...data }, ...envelope });
    validateCommand(log.machine.kinds.registry, 'prod', `${command}Disk`, request, () => 1);
    return log.send(`${command}Disk`, request.data, envelope).outcome.rejection?.rule ?? 'accepted';
  };
  change(fields);
  return { log, propose, change, send, read: () => log.machine.lookup('disk', 'prod', 'd') };
}

describe.each(Object.entries(PAIRS))('%s', (_title, pair) => {
  const write = fc.constantFrom('a', 'b').chain((own) =>
    fc.record({
      own: fc.constant(own),
      value: fc.constantFrom(...pair[own].values),
      style: fc.constantFrom(...STYLES),
    }),
  );

  it('stores what each writer means, or rejects an ambiguous put', () => {
    const property = fc.property(
      fc.constantFrom(...pair.a.values),
      fc.array(write, { maxLength: 12, size: 'max' }),
      (first, writes) => {
        const { change, send, read } = start({ a: plain(pair.a.field) });
        send('Put', { a: first });
        change({ a: pair.a.field, b: pair.b.field });
        let model = { a: first ?? pair.a.none, b: pair.up(first ?? pair.a.none) };
        const stale = model;
        for (const { own, value, style } of writes) {
          // A newer writer must use `knownFields` or a patch to remove its field, and carries no stale one.
          const isUntypedPut = !['patch', 'typed put'].includes(style);
          if (own === 'b' && isUntypedPut && (value === undefined || style === 'stale put'))
            continue;
          // Such a put equals that of a newer writer, which gives only its own field.
          if (style === 'stale put' && value === undefined) continue;
          const { value: stored, version } = read();
          const result = {
            patch: () => send('Patch', { [own]: value ?? null }),
            put: () => send('Put', { [own]: value }),
            'typed put': () => send('Put', { [own]: value }, { knownFields: [own] }),
            'read and put': () => send('Put', { ...stored, [own]: value }, { expect: { version } }),
            'stale put': () => send('Put', { ...stale, [own]: value }),
          }[style]();
          if (result !== 'accepted') {
            const isAmbiguous =
              style === 'stale put' ||
              (style === 'read and put' && value === undefined) ||
              (style === 'put' && own === 'b' && pair.a.values.includes(undefined));
            expect({ result, isAmbiguous }).toEqual({
              result: 'computed-field',
              isAmbiguous: true,
            });
            expect(read().version).toBe(version);
            continue;
          }
          const meant = value ?? pair[own].none;
          const before = JSON.stringify(model);
          // A put of two values that agree replaces both, as any unconditional put would.
          if (style === 'stale put' && value === stale.a) model = stale;
          else if (JSON.stringify(meant) !== JSON.stringify(model[own]))
            model =
              own === 'a' ? { a: meant, b: pair.up(meant) } : { a: pair.down(meant), b: meant };
          const { a, b, generation } = read().value;
          expect({ a, b }).toEqual(model);
          expect(generation !== stored.generation).toBe(JSON.stringify(model) !== before);
        }
      },
    );
    fc.assert(property, {
      seed: testSeed,
      numRuns: Number(process.env['METAD_PROPERTY_RUNS'] ?? 60),
    });
  });
});

describe('a kind that changes', () => {
  const { a, b } = PAIRS['a finer unit'];
  const expanded = { a: a.field, b: b.field };
  const integer = { type: 'integer' };

  it('rewrites a record that is immutable and being deleted, and keeps its generation', () => {
    const { change, send, read } = start({ a: integer }, { finalizers: ['wipe'] });
    send('Put', { a: 2 });
    send('Delete', {});
    const { generation } = read().value;
    change({ a: { ...a.field, immutable: true }, b: b.field });
    expect(send('Patch', {})).toBe('accepted');
    change({ b: integer }, { dropped: ['a'] });
    expect(send('Patch', {})).toBe('accepted');
    expect(read().value).toMatchObject({ b: 20, generation });
    expect(read().value).not.toHaveProperty('a');
  });

  it('lets a writer that expects deletingAt correct a record', () => {
    const { send, read } = start({ a: integer }, { finalizers: ['wipe'] });
    send('Put', { a: 2 });
    send('Delete', {});
    const { deletingAt } = read().value;
    expect(send('Patch', { a: 1 })).toBe('being-deleted');
    expect(send('Patch', { a: 1 }, { expect: { deletingAt } })).toBe('accepted');
    expect(read().value).toMatchObject({ a: 1, deletingAt, finalizers: ['wipe'] });
  });

  it('accepts a dropped field only from a writer that puts back what it has read', () => {
    const { change, send, read } = start(expanded);
    send('Put', { a: 2 });
    change({ b: { ...integer, optional: true } }, { dropped: ['a'] });
    expect([send('Put', { a: 2 }), send('Put', { a: 3, b: 20 }), send('Patch', { a: 3 })]).toEqual(
      Array(3).fill('dropped-field'),
    );
    expect(send('Put', { ...read().value, b: 25 })).toBe('accepted');
    expect(read().value).toEqual({ name: 'd', b: 25, generation: expect.any(Number) });
  });

  it('rejects, during the check, a write that the new declaration cannot convert', () => {
    const { propose, send } = start({ a: integer, b: integer });
    propose({ ...expanded, c: { type: 'integer', from: 'int(self.name)' } });
    expect(send('Put', { a: 1, b: 10 })).toBe('computed-field');
    expect(send('Put', { name: '7', a: 1, b: 99 })).toBe('computed-field');
    expect(send('Put', { name: '7', a: 1, b: 10 })).toBe('accepted');
  });

  it('lets a write override an unpaired field below level 11, until its input changes', () => {
    const { send, read } = start({ a: integer, b: b.field });
    const writes = [
      ['Put', { a: 1 }],
      ['Patch', { b: 5 }],
      ['Put', { a: 1 }],
      ['Put', { a: 2, b: 5 }],
      ['Patch', { b: 7 }],
      ['Patch', { b: null }],
    ];
    expect(writes.map(([verb, data]) => send(verb, data) && read().value.b)).toEqual([
      10, 5, 5, 20, 7, 20,
    ]);
  });

  // About 6 units of work for each character of the input.
  const costlyCopy = (input) => ({
    type: 'text',
    maxLength: 4_000,
    from: `self.${input}.split('').map(c, c.trim()).join()`,
  });
  const long = { type: 'text', maxLength: 4_000 };

  it.each([
    ['a result', { b: costlyCopy('a') }],
    ['a pair', { a: costlyCopy('b'), b: costlyCopy('a') }],
    [
      'null',
      { b: { ...long, optional: true, from: `${costlyCopy('a').from} == '' ? 'x' : null` } },
    ],
  ])('rewrites the costliest record that passes the check, for %s', (_title, fields) => {
    const { log, propose, send, read } = start({ a: long });
    propose({ a: long, ...fields });
    let length = 0;
    for (let step = 2_048; step >= 1; step /= 2) {
      if (send('Put', { a: 'x'.repeat(length + step) }) === 'accepted') length += step;
    }
    expect(send('Put', { a: 'x'.repeat(length + 1) })).toBe('check-work');
    log.settleKinds();
    expect(send('Patch', {})).toBe('accepted');
    expect(read().value.b).toBe(fields.b.optional ? undefined : 'x'.repeat(length));
  });

  it('accepts a stored pair again, although both directions together exceed the budget', () => {
    const fields = { a: costlyCopy('b'), b: costlyCopy('a') };
    const { propose, send } = start(fields);
    const data = { b: 'x '.repeat(750) };
    expect(send('Put', data)).toBe('accepted');
    propose({ ...fields, c: { ...integer, from: '1' } });
    expect(send('Put', { ...data, name: 'e' })).toBe('accepted');
  });

  it.each([
    ['PutDisk', 'change'],
    ['SetRecord', 'change'],
    ['PutDisk', 'propose'],
  ])('limits the work of a batch of %s after %s', (command, step) => {
    const { log, ...steps } = start({ a: long });
    steps[step]({ a: long, b: costlyCopy('a') });
    const commands = Array.from({ length: 14 }, (_, at) => {
      const data = { name: 'd', a: 'x'.repeat(1_500 + at) };
      return { command, data: command === 'PutDisk' ? data : { kind: 'disk', id: 'd', data } };
    });
    expect(log.send('Batch', { commands }).outcome.rejection).toMatchObject({
      code: 'TOO_LARGE',
      details: { limit: 'checkWork', max: 100_000, field: 'b' },
    });
  });

  it('rejects, during the check, a required field that would stay absent', () => {
    const { propose, send } = start({ a: integer });
    propose({ a: integer, b: { ...integer, from: 'self.a > 0 ? self.a : null' } });
    expect([send('Put', { a: 0 }), send('Put', { a: 1 })]).toEqual(['record-fits', 'accepted']);
  });

  it('compares the fields of a pair with the defaults that a change adds to them', () => {
    const pairOf = (fields) => ({
      a: { type: 'object', fields, from: 'self.b' },
      b: { type: 'object', fields, from: 'self.a' },
    });
    const { propose, send } = start(pairOf({ x: integer }));
    propose(pairOf({ x: { ...integer, max: 9 }, y: { ...integer, default: 1 } }));
    expect(send('Put', { a: { x: 1 } })).toBe('accepted');
  });

  it('keeps the fields that a put does not know', () => {
    const { send, read } = start({
      a: { ...integer, optional: true },
      b: integer,
      locked: { type: 'boolean', default: false },
    });
    const older = { knownFields: ['a'] };
    expect(send('Put', { a: 1 }, older)).toBe('record-fits');
    send('Put', { a: 1, b: 2, locked: true });
    expect(send('Put', {}, older)).toBe('accepted');
    expect(read().value).toEqual({ name: 'd', b: 2, locked: true, generation: expect.any(Number) });
    expect(() => send('Put', { b: 3 }, older)).toThrow('must list b');
    expect(() => send('Patch', {}, older)).toThrow('only in a put');
  });

  it.each([
    ['must be declared after a', { b: b.field, a: a.field }, {}],
    ['only in a later change', expanded, { uniqueInNamespace: ['b'] }],
    ['must not read the computed field a', { ...expanded, c: b.field }, {}],
    ['must not read the field itself', { a: b.field }, {}],
    [
      'fields.b.from reads the unknown field c',
      { a: integer, b: { ...integer, from: 'self.c' } },
      {},
    ],
    [
      'fields.f.from brings the expressions',
      Object.fromEntries(
        [...'bcdef'].map((name) => [name, { ...integer, from: '1'.padEnd(4_000) }]),
      ),
      {},
    ],
    [
      'fields.b.from reads generation, but an expression cannot read a managed field',
      { a: integer, b: { ...integer, from: 'self.generation' } },
      {},
    ],
    ['a is still declared', { a: integer }, { dropped: ['a'] }],
  ])('refuses a declaration: %s', (message, fields, more) => {
    expect(() => start({ a: integer }).propose(fields, more)).toThrow(message);
  });
});

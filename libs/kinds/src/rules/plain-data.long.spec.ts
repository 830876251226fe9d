import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { findCheckStep } from './check-step.js';
import { buildKindDefinition, BUILT_IN_KINDS, parseKindDeclaration } from './index.js';

/** A kind with a field of every type that an application can declare. */
const written = parseKindDeclaration(
  {
    kind: 'own',
    about: 'Of every type',
    key: ['service', 'instanceId'],
    fields: {
      size: { type: 'integer', min: -1, max: 2 },
      weight: { type: 'number', min: 0, max: 1e9 },
      isOpen: { type: 'boolean' },
      since: { type: 'time' },
      state: { type: 'enum', values: ['new', 'toString'] },
      tags: { type: 'list', of: 'id', max: 3 },
      ports: { type: 'list', of: 'integer', max: 3 },
    },
  },
  [],
);

const definitions = [...BUILT_IN_KINDS.kinds, buildKindDefinition(written)]
  .flatMap(({ commands }) => commands)
  .flatMap((definition) =>
    definition.plain === undefined ? [] : [{ ...definition, plain: definition.plain }],
  );

/** Values around every limit, some that pass the fast check and some that do not. */
const text = fc.oneof(
  fc.string({ maxLength: 8 }),
  fc.string({ unit: 'binary', maxLength: 4 }),
  fc.integer({ min: 0, max: 1_030 }).map((length) => 'x'.repeat(length)),
  fc.integer({ min: 125, max: 131 }).map((length) => 'ü'.repeat(length)),
  fc.constantFrom('a/b', '', ' ', 'a\nb', 'a\u0000', '\ud800', '~', 'ü', '__proto__'),
);
const labels = fc.oneof(
  fc.dictionary(text, text, { maxKeys: 4 }),
  fc.integer({ min: 62, max: 66 }).map((count) => {
    const names = Array.from({ length: count }, (_, at) => [`l${at}`, 'v'] as const);
    return Object.fromEntries(names);
  }),
);
const word = fc.constantFrom('acme', 'db-1', 'node a', 'x~y', 'x'.repeat(128), 'x'.repeat(129));
const anything = fc.oneof(text, labels, fc.integer(), fc.constantFrom(null, true, 1.5, []));
const mostly = <T>(arbitrary: fc.Arbitrary<T>) =>
  fc.oneof({ arbitrary, weight: 20 }, text, anything);
const seldom = <T>(arbitrary: fc.Arbitrary<T>, other: fc.Arbitrary<unknown>) =>
  fc.oneof({ arbitrary, weight: 20 }, other);
const ttlMs = fc.oneof(
  fc.integer({ min: 98, max: 102 }),
  fc.constantFrom(2_592_000_000, 2_592_000_001),
);
const port = fc.integer({ min: -1, max: 65_537 });
const named = mostly(word);
const ALWAYS = ['size', 'weight', 'isOpen', 'since', 'state', 'tags', 'ports'] as const;
const data = fc.record(
  {
    tenantId: named,
    resourceId: named,
    node: named,
    kind: named,
    owner: named,
    cell: named,
    tier: named,
    from: named,
    to: named,
    service: named,
    instanceId: named,
    address: named,
    zone: named,
    port: mostly(port),
    metadata: mostly(labels),
    labels: mostly(labels),
    ttlMs: mostly(ttlMs),
    size: seldom(fc.constantFrom(-1, 2), fc.constantFrom(-2, 3, 1.5)),
    weight: seldom(
      fc.constantFrom(0, -0, 0.5, 1e9),
      fc.constantFrom(1e9 + 1, Infinity, Number.NaN),
    ),
    isOpen: seldom(fc.boolean(), anything),
    since: seldom(
      fc.constant('2026-12-21T05:00:00.000Z'),
      fc.constantFrom('2026-12-21', '2026-13'),
    ),
    state: seldom(fc.constantFrom('new', 'toString'), fc.constant('constructor')),
    tags: seldom(fc.constantFrom([], ['a', 'b']), fc.array(word, { maxLength: 4 })),
    ports: seldom(fc.constantFrom([], [1, 2]), fc.array(fc.integer(), { maxLength: 4 })),
  },
  { requiredKeys: ['tenantId', 'resourceId', 'service', 'instanceId', ...ALWAYS] },
);

describe('data that passes the fast check also passes the schema', () => {
  it.each(definitions.map((one) => [one.name, one] as const))('%s', (_name, definition) => {
    let passed = 0;
    const relevant = data.map((drawn) =>
      // Add fields of other commands only occasionally, because they always cause a rejection.
      Object.fromEntries(Object.entries(drawn).filter(([name]) => shapeOf(definition).has(name))),
    );
    fc.assert(
      fc.property(fc.oneof({ arbitrary: relevant, weight: 9 }, data, anything), (drawn) => {
        if (!definition.plain(drawn)) return;
        passed += 1;
        expect(definition.schema.safeParse(drawn).error).toBeUndefined();
      }),
      { numRuns: 3_000 },
    );
    expect(passed).toBeGreaterThan(100);
  });
});

describe('a request with preconditions or nulls', () => {
  const kind = buildKindDefinition(
    parseKindDeclaration(
      {
        kind: 'machine',
        about: 'With optional and nested fields',
        key: ['rack', 'name'],
        owner: true,
        fields: {
          free: { type: 'integer', min: 0, max: 8 },
          load: { type: 'number', optional: true },
          host: { type: 'text', pattern: '^[a-z]+$', optional: true },
          state: { type: 'enum', values: ['a', 'b'] },
          status: {
            type: 'object',
            fields: { phase: { type: 'id' }, note: { type: 'text', optional: true } },
          },
        },
      },
      [],
    ),
  );
  const patch = kind.commands.find(({ name }) => name === 'PatchMachine');
  const check = findCheckStep({ kind: () => kind }, { kind: 'machine' }).definition;
  const scalar = fc.constantFrom(null, true, false, 0, 1, 9, -1, 1.5, '', 'a', 'A', 'a/b');
  const value = fc.oneof(
    { arbitrary: scalar, weight: 3 },
    fc.dictionary(fc.constantFrom('gte', 'lt', 'eq', 'phase', 'note'), scalar, { maxKeys: 2 }),
  );
  const fields = ['free', 'load', 'host', 'state', 'status', 'name', 'other'];
  const some = (...names) => fc.dictionary(fc.constantFrom(...names), value, { maxKeys: 2 });

  it.each([
    [
      'expect',
      kind.plainExpectation(),
      kind.expectation(),
      some(...fields, 'status.phase', 'version', 'absent', 'exists', 'owner', 'fence', 'ttlMs'),
    ],
    [
      'a patch',
      patch.plain,
      patch.schema,
      some(...fields).map((one) => ({ rack: 'r', name: 'n', ...one })),
    ],
    [
      'a check step',
      check.plain,
      check.schema,
      fc.record({ kind: fc.constantFrom('machine', 'a'), id: value }),
    ],
  ])('has a fast check of %s that accepts nothing invalid', (_, plain, schema, requests) => {
    const accepted = fc.sample(requests, 10_000).filter((request) => plain(request));
    expect(accepted.length).toBeGreaterThan(100);
    expect(accepted.filter((request) => !schema.safeParse(request).success)).toEqual([]);
  });

  it('needs no schema in the common forms', () => {
    const conditions = [
      { absent: true },
      { version: 3, state: 'a' },
      { free: { gte: 2 }, load: null },
    ];
    expect(conditions.filter((one) => !kind.plainExpectation()(one))).toEqual([]);
    expect(patch.plain({ rack: 'r', name: 'n', host: null, status: { note: null } })).toBe(true);
    expect(check.plain({ kind: 'machine', id: 'r/n' })).toBe(true);
  });
});

function shapeOf({ schema }: (typeof definitions)[number]): Set<string> {
  return new Set(Object.keys((schema as unknown as { shape: object }).shape));
}

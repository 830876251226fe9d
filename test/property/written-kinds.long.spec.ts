import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { MetadError } from '@metad/contract';
import type { StoredRecord } from '@metad/eventsourcing';
import type { FieldDeclaration, KindDeclaration } from '@metad/kinds';
import { queriesForKind, tableDefinitionForKind } from '@metad/kinds/queries';
import {
  validateCommand,
  BUILT_IN_KINDS,
  type KindDefinition,
  type RawKindDeclaration,
} from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';

// Generates random kinds and commands for them, and checks three properties:
// - Every command that passes validation is either applied or rejected.
// - Every record satisfies its declaration, even after the declaration changes.
// - A replay produces the same state.

const runs = Number(process.env['METAD_PROPERTY_RUNS'] ?? 150);

const names = ['size', 'state', 'node', 'since', 'flags', 'notes', 'isOpen', 'weight', 'tags'];
const values = ['new', 'ready', 'constructor'];
const some = <T>(items: readonly T[], min = 0) => fc.subarray([...items], { minLength: min });

const field = fc.oneof(
  fc.record({
    type: fc.constantFrom('id', 'text', 'boolean', 'time', 'json', 'integer', 'number'),
    optional: fc.boolean(),
  }),
  fc.record({
    type: fc.constant('enum'),
    values: fc.constant(values),
    optional: fc.boolean(),
    initial: fc.option(some(values, 1), { nil: undefined }),
    moves: fc.option(
      fc.tuple(some(values), some(values)).map(([a, b]) => ({ new: a, ready: b })),
      { nil: undefined },
    ),
  }),
  fc.constant({ type: 'labels' }),
  fc.record({ type: fc.constant('list'), of: fc.constantFrom('text', 'id', 'integer') }),
);

const fields = fc
  .tuple(fc.dictionary(fc.constantFrom(...names), field, { maxKeys: 6 }), fc.boolean())
  .map(([some, isNumbered]) => (isNumbered ? { ...some, part: { type: 'integer' } } : some));

const written = fields.chain((declared) => {
  const known = [...Object.keys(declared), 'pool'];
  return fc.record({
    kind: fc.constantFrom('gpu-pool', 'flag', 'ip-range', 'ip-range', 'tenant'),
    about: fc.constant('Whatever it is'),
    key: fc.constantFrom(['region'], ['region', 'pool'], ['region', 'part', 'pool']),
    fields: fc.constant(declared),
    indexes: fc.array(fc.oneof(fc.constantFrom(...known), some(known, 1)), { maxLength: 1 }),
    unique: fc.array(fc.constantFrom(...known.map((name) => [name])), { maxLength: 1 }),
    owner: fc.boolean(),
    ttl: fc.constantFrom(undefined, 'optional', 'required'),
    parent: fc.constantFrom(undefined, { kind: 'tenant', by: ['region'], required: true }),
  });
});

const id = fc.constantFrom('a', 'b');
const time = fc.constantFrom('2026-12-21T05:00:00.000Z', '2026-12-21');

function valueOf(declared: FieldDeclaration): fc.Arbitrary<unknown> {
  switch (declared.type) {
    case 'boolean':
      return fc.boolean();
    case 'time':
      return time;
    case 'integer':
      return fc.integer({ min: -2, max: 2 });
    case 'number':
      return fc.constantFrom(0.5, -1e300, 3);
    case 'enum':
      return fc.constantFrom(...declared.values);
    case 'json':
      return fc.jsonValue({ maxDepth: 2 });
    case 'labels':
      return fc.dictionary(id, id);
    case 'list':
      return fc.array<unknown>(declared.of === 'integer' ? fc.nat(3) : id, { maxLength: 2 });
    default:
      return id;
  }
}

function dataFor(kind: KindDeclaration): fc.Arbitrary<Record<string, unknown>> {
  const fields = Object.entries(kind.fields).map(([name, declared]) => {
    return [name, fc.option(valueOf(declared), { freq: 6 })] as const;
  });
  const key = Object.fromEntries(
    kind.key.map((name) => [name, kind.numbered?.[name] === undefined ? id : fc.nat(2)]),
  );
  const rest: Record<string, fc.Arbitrary<unknown>> = {
    ...Object.fromEntries(fields),
    ttlMs: fc.constantFrom(100, 5_000),
  };
  const whole = { owner: id, from: id, to: id };
  return fc
    .tuple(fc.record(key), fc.record(rest, { requiredKeys: Object.keys(kind.fields) }))
    .chain(([named, said]) => fc.record(whole).map((owned) => ({ ...said, ...owned, ...named })));
}

/** Keeps only the fields that the command accepts, so that most commands pass validation. */
function fitting(kind: KindDeclaration, command: string, data: Record<string, unknown>) {
  const owned = { claim: ['owner', 'ttlMs'], transfer: ['from', 'to'], release: ['owner'] };
  const verb = kind.commands[command] ?? 'rule';
  const taken =
    verb === 'put' || verb === 'patch'
      ? [...Object.keys(kind.fields), ...(kind.ttl === undefined ? [] : ['ttlMs'])]
      : ((owned as Record<string, string[]>)[verb] ?? []);
  const wanted = [...kind.key, ...taken].filter((name) => name in data);
  const said = wanted.map((name) => [name, data[name]] as const);
  return Object.fromEntries(verb === 'put' ? said.filter(([, value]) => value !== null) : said);
}

/** Runs `act` and returns the `MetadError` that it throws, or null if it succeeds. */
function faultOf(act: () => unknown): MetadError | null {
  try {
    act();
    return null;
  } catch (error) {
    expect(error).toBeInstanceOf(MetadError);
    return error as MetadError;
  }
}

function mustBeAsDeclared(
  { machine }: StateMachineHarness,
  { declaration: kind }: KindDefinition,
): void {
  const records = [...machine.records.records(kind.kind)] as StoredRecord[];
  for (const fields of kind.unique ?? []) {
    const whole = records.filter(({ value }) => fields.every((name) => value[name] !== undefined));
    const said = whole.map(({ value }) =>
      JSON.stringify([value['region'], ...fields.map((name) => value[name])]),
    );
    expect(new Set(said).size).toBe(said.length);
  }
  for (const record of records) {
    const { namespace, value, lease } = record;
    expect(machine.records.checkConstraints(record, false)).toBeNull();
    // Null may appear inside a `json` value, but it is never the value of a field.
    expect(Object.values(value)).not.toContain(null);
    expect(lease?.ttlMs).toBe(value['ttlMs']);
    if (kind.parent?.required !== true) continue;
    expect(machine.lookup('tenant', namespace, value['region'] as string)).not.toBeNull();
  }
}

/** Sends one random command of the kind, or of the tenants that its records may belong to. */
function sendOne(
  log: StateMachineHarness,
  { declaration }: KindDefinition,
  draw: fc.GeneratorValue,
): boolean {
  const isTenant = draw(fc.nat, 9) < 2;
  const possible = isTenant ? ['PlaceTenant', 'EvictTenant'] : Object.keys(declaration.commands);
  const command = draw(() => fc.constantFrom(...possible));
  const said = draw(() => dataFor(declaration));
  const place = command === 'PlaceTenant' ? { cell: 'x' } : {};
  const data = isTenant
    ? { tenantId: said['region'], ...place }
    : fitting(declaration, command, said);
  const { registry } = log.machine.kinds;
  if (faultOf(() => validateCommand(registry, 'prod', command, { data }, () => 1))) return false;
  return log.send(command, data).outcome.accepted;
}

/** Generates a changed declaration, with new or redefined fields and other constraints. */
const changeOf = (form: WrittenForm) =>
  written.map((other) => ({
    ...form,
    unique: other.unique,
    owner: other.owner,
    ttl: other.ttl,
    fields: { ...form.fields, ...other.fields },
    indexes: [],
  }));
type WrittenForm = typeof written extends fc.Arbitrary<infer Form> ? Form : never;

describe('a randomly generated applied kind', () => {
  it('never stops a partition, enforces its declaration, and replays to the same state', async () => {
    let [read, applied, changed] = [0, 0, 0];
    const property = fc.asyncProperty(written, fc.gen(), fc.nat(), async (form, draw, cut) => {
      const log = new StateMachineHarness(BUILT_IN_KINDS);
      const apply = (one: object): boolean => {
        const plain = JSON.parse(JSON.stringify(one)) as RawKindDeclaration;
        return faultOf(() => log.kinds({ type: 'ApplyKind', written: plain })) === null;
      };
      if (!apply(form)) return;
      read += 1;
      log.send('PlaceTenant', { tenantId: 'a', cell: 'x' });
      for (let step = 0; step < 16; step += 1) {
        const kind = log.machine.kinds.registry.kind(form.kind) as KindDefinition;
        if (sendOne(log, kind, draw)) applied += 1;
        log.now += 60;
        if (draw(fc.nat, 5) === 0) log.expire();
        if (draw(fc.nat, 5) === 0 && apply(draw(changeOf, form))) changed += 1;
        if (draw(fc.nat, 2) === 0) log.settleKinds();
      }
      log.settleKinds();
      const kind = log.machine.kinds.registry.kind(form.kind) as KindDefinition;
      expect(queriesForKind(kind.declaration).queries).toHaveLength(2);
      const { columns } = tableDefinitionForKind(kind.declaration);
      expect(new Set(columns.map(({ name }) => name)).size).toBe(columns.length);
      mustBeAsDeclared(log, kind);
      log.checkReplay();
      const at = cut % (log.entries.length + 1);
      const copy = await log.restored(log.replay(at as never));
      for (const entry of log.entries.slice(at)) copy.apply(entry, undefined);
      expect(copy.digest()).toBe(log.machine.digest());
      expect(copy.kinds.applied).toEqual(log.machine.kinds.applied);
    });
    await fc.assert(property, { numRuns: runs, endOnFailure: true });
    expect(read).toBeGreaterThan(runs / 20);
    expect(applied).toBeGreaterThan(runs / 5);
    expect(changed).toBeGreaterThan(runs / 20);
  });
});

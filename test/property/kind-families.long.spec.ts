// Random valid families of kinds, with records, must accept every change that the manual allows: first
// in the check that `metactl kind apply` makes, and then in the cluster.
import { beforeAll, expect, it } from '@jest/globals';
import { loadKeyHashFunction, PartitionMap } from '@metad/contract';
import { queryNames, toPascalCase } from '@metad/kinds';
import { KindReviewer } from '@metad/metactl/kinds/kind-reviewer.js';
import { decideKindCommand } from '@metad/state-machine';
import fc from 'fast-check';
import { DrivenPartitions } from '../fixtures/driven-partitions.js';
import { testSeed } from '../fixtures/share.js';

/** The key of each kind. `org`, `team` and `seat` are three generations, and `plan` is their target. */
const KEYS = {
  shop: ['shop'],
  plan: ['shop', 'plan'],
  org: ['org'],
  team: ['org', 'team'],
  seat: ['org', 'team', 'seat'],
};
const PARENTS = { plan: 'shop', team: 'org', seat: 'team' };
const KINDS = Object.keys(KEYS);

/** The options that a kind may gain and lose at any time, given that its records satisfy them. */
const OPTIONS = {
  command: (kind) => ({
    commands: {
      [`Grow${toPascalCase(kind)}`]: {
        set: { size: 'self.size + 1' },
        event: `${toPascalCase(kind)}Grown`,
      },
    },
  }),
  check: () => ({ checks: { small: { rule: 'self.size < 5' } } }),
  cascade: () => ({ cascade: true }),
  owner: () => ({ owner: true }),
  reconciled: () => ({ reconciled: true, lastError: true, finalizers: ['wipe'] }),
  unique: () => ({ uniqueInNamespace: ['label'] }),
  index: () => ({ indexes: ['size'] }),
  limit: () => ({ fields: { size: { type: 'integer', min: 0, max: 4 } } }),
  enum: () => ({ fields: { tier: { type: 'enum', values: ['gold'], moves: {} } } }),
  expression: () => ({ fields: { twice: { type: 'integer', from: 'self.size * 2 + 1' } } }),
  default: () => ({ fields: { zone: { type: 'text', default: 'eu' } } }),
  secret: () => ({ fields: { pin: { type: 'text', optional: true, secret: true } } }),
  remainder: () => ({ fields: { spare: { type: 'integer', remainderOf: 'slots' } } }),
  consumes: (kind) =>
    kind in PARENTS && {
      fields: {
        load: { type: 'integer', min: 0, consumes: kind === 'seat' ? 'org.free' : 'free' },
      },
    },
  reference: (kind) =>
    KEYS[kind][0] === 'org' && { references: [{ kind: 'plan', by: ['seller', 'uses'] }] },
  condition: (kind, isGathered) =>
    KEYS[kind][0] === 'org' &&
    isGathered && {
      references: [
        { kind: 'plan', by: ['seller', 'uses'], whenSet: { open: { rule: 'target.size > 0' } } },
      ],
      consumes: 'plan.free',
    },
};

function declarationOf(kind, options, isGathered) {
  const parts = Object.entries(OPTIONS).map(
    ([name, partOf]) => (options.has(name) && partOf(kind, isGathered)) || {},
  );
  const parent = PARENTS[kind];
  const fields = {
    size: { type: 'integer', min: 0 },
    load: { type: 'integer', min: 0 },
    slots: { type: 'integer', min: 0 },
    free: { type: 'integer', remainderOf: 'slots' },
    twice: { type: 'integer', from: 'self.size * 2' },
    label: { type: 'text' },
    tier: { type: 'text' },
    seller: { type: 'id' },
    uses: { type: 'id' },
    zone: { type: 'text', optional: true },
  };
  return {
    kind,
    about: 'A kind',
    key: KEYS[kind],
    ...(parent && { parent: { kind: parent, by: KEYS[parent], required: true } }),
    // A command that is removed must keep its event.
    commands: {
      [`Grow${toPascalCase(kind)}`]: { retired: true, event: `${toPascalCase(kind)}Grown` },
    },
    ...Object.assign({}, ...parts),
    fields: Object.assign(fields, ...parts.map((part) => part.fields)),
  };
}

const overTheWire = (value) => JSON.parse(JSON.stringify(value));

/** Answers what `KindReviewer` asks of a cluster. */
function sessionOf(cluster, isGathered, notes) {
  const { declarations, applied } = cluster.kinds;
  const find = (name) => overTheWire(declarations.find(({ kind }) => kind === name) ?? null);
  const map = PartitionMap.fromLayout({ partitions: 3, gathered: { '*': isGathered } }).data;
  return {
    printer: { note: (text) => notes.push(text) },
    kinds: { find: async (name) => find(name), list: async () => overTheWire(applied) },
    admin: async (_node, _noun, verb, { kind } = {}) =>
      verb === 'map'
        ? { featureLevel: 11, map }
        : { ...cluster.kinds.find(kind), state: 'ready', declaration: find(kind) },
    async query(name) {
      const { kind } = declarations.find((one) => queryNames(one).list === name);
      const keys = cluster.logs.flatMap(({ machine }) => [...machine.records.records(kind)]);
      const items = keys.map(({ namespace, key: id, version }) => {
        return { kind, namespace, id, version, data: cluster.find(kind, id).value };
      });
      return { items };
    },
  };
}

async function change(cluster, isGathered, written) {
  const { kind } = written;
  const decided = decideKindCommand(cluster.kinds, { type: 'ApplyKind', written });
  const checksRecords = decided.applied.some(({ next }) => next !== undefined);
  const plan = {
    source: { written, kind, parent: written.parent, file: 'kinds.yaml' },
    planned: { kind, outcome: 'changed', changes: [], checksRecords },
  };
  const notes = [];
  const [{ planned }] = await new KindReviewer(sessionOf(cluster, isGathered, notes), {}).review([
    plan,
  ]);
  expect(notes.filter((text) => text.includes('not checked'))).toEqual([]);
  expect(planned.records?.checked).toBe(checksRecords ? 2 : undefined);
  cluster.declare(written);
  while (await cluster.finishStep(kind));
  expect(cluster.kinds.find(kind)).not.toHaveProperty('refused');
  expect(cluster.kinds.find(kind).written).toEqual(written);
}

async function putRecords(cluster) {
  for (const kind of KINDS) {
    for (const name of ['a', 'b']) {
      const key = Object.fromEntries(KEYS[kind].map((field) => [field, name]));
      const data = {
        ...key,
        size: 1,
        load: 1,
        slots: 9,
        label: name,
        tier: 'gold',
        seller: name,
        uses: name,
      };
      const { rejection } = await cluster.send(`Put${toPascalCase(kind)}`, data);
      expect(rejection).toBeUndefined();
    }
  }
}

const option = fc.constantFrom(...Object.keys(OPTIONS));
const family = fc.tuple(...KINDS.map(() => fc.subarray(Object.keys(OPTIONS))));
const toggles = fc.array(
  fc.tuple(fc.constantFrom(...KINDS), fc.uniqueArray(option, { minLength: 1, maxLength: 3 })),
  { minLength: 4, maxLength: 8 },
);

beforeAll(loadKeyHashFunction);

it.each([false, true])(
  'accepts every allowed change, with gathered set to %s',
  async (isGathered) => {
    const property = fc.asyncProperty(family, toggles, async (first, changes) => {
      const cluster = new DrivenPartitions(isGathered, 11);
      const options = Object.fromEntries(KINDS.map((kind, at) => [kind, new Set(first[at])]));
      const declare = (kind) => declarationOf(kind, options[kind], isGathered);
      cluster.declare(...KINDS.map(declare));
      await putRecords(cluster);
      for (const [kind, names] of changes) {
        for (const name of names) if (!options[kind].delete(name)) options[kind].add(name);
        await change(cluster, isGathered, declare(kind));
      }
      await putRecords(cluster);
    });
    const numRuns = Number(process.env['METAD_PROPERTY_RUNS'] ?? 10);
    await fc.assert(property, { seed: testSeed, numRuns });
  },
);

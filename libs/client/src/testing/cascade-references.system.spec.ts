import fc from 'fast-check';
import { describe, expect, it } from '@jest/globals';
import { MemoryMetad } from './index.js';

const KEYS = {
  project: ['project'],
  network: ['project', 'network'],
  subnet: ['project', 'network', 'subnet'],
  hop: ['project', 'network', 'subnet', 'hop'],
  peering: ['project', 'network', 'peering'],
  probe: ['project', 'network', 'probe'],
  vm: ['vm'],
};
const PARENTS = {
  network: 'project',
  subnet: 'network',
  hop: 'subnet',
  peering: 'network',
  probe: 'network',
};
const TARGETS = {
  subnet: 'network',
  hop: 'subnet',
  peering: 'network',
  probe: 'hop',
  vm: 'subnet',
};
const fieldsFor = (target) => KEYS[target].map((_, at) => `to${at}`);
const kinds = Object.entries(KEYS).map(([kind, key]) => ({
  kind,
  about: kind,
  key,
  owner: true,
  ...(Object.values(PARENTS).includes(kind) && { cascade: true }),
  ...(PARENTS[kind] && { parent: { kind: PARENTS[kind], by: key.slice(0, -1), required: true } }),
  ...(TARGETS[kind] && {
    fields: Object.fromEntries(
      fieldsFor(TARGETS[kind]).map((name) => [name, { type: 'id', optional: true }]),
    ),
    references: [{ kind: TARGETS[kind], by: fieldsFor(TARGETS[kind]) }],
  }),
}));

const named = (names, values) => Object.fromEntries(names.map((name, at) => [name, values[at]]));
const title = (kind) => kind[0].toUpperCase() + kind.slice(1);
const nameOf = ({ kind, id }) => `${kind} ${id.join('/')}`;
const keyOf = ({ kind, id }) => named(KEYS[kind], id);

/** Builds a forest. Each choice adds a record below some parent, with a reference to some target. */
function grow(choices) {
  const records: any[] = ['a', 'b'].map((name) => ({ kind: 'project', id: [name] }));
  const pick = (kind, nth) => {
    const all = records.filter((one) => one.kind === kind);
    return all[nth % all.length];
  };
  for (const [at, { kind, above, to, isOwned }] of choices.entries()) {
    const parent = pick(PARENTS[kind], above);
    if (PARENTS[kind] && !parent) continue;
    const target = to === null ? undefined : pick(TARGETS[kind], to);
    records.push({ kind, id: [...(parent?.id ?? []), `r${at}`], parent, target, isOwned });
  }
  return records;
}

async function withRecords(records, test) {
  const memory = new MemoryMetad({ kinds, gathered: 'none' });
  try {
    const metad = await memory.client('prod');
    for (const record of records) {
      const { kind, target, isOwned } = record;
      const reference = target && named(fieldsFor(target.kind), target.id);
      await metad.command(`Put${title(kind)}`, { ...keyOf(record), ...reference });
      if (isOwned) await metad.command(`Claim${title(kind)}`, { ...keyOf(record), owner: 'o' });
    }
    const remaining = async () => {
      await memory.advance(0);
      const names: string[] = [];
      for (const kind of Object.keys(KEYS)) {
        const { items } = await metad.query(`List${title(kind)}s`, {});
        names.push(...items.map(({ id }) => `${kind} ${id}`));
      }
      return records.filter((one) => names.includes(nameOf(one)));
    };
    await test(metad, remaining);
  } finally {
    await memory.close();
  }
}

/** Returns the records that remain if the trees are deleted in the best order. */
function undeletable(records, isDoomed) {
  for (let left = records; ;) {
    const isNeeded = (one) => left.some(({ parent, target }) => parent === one || target === one);
    const next = left.filter((one) => !isDoomed(one) || one.isOwned || isNeeded(one));
    if (next.length === left.length) return left;
    left = next;
  }
}

describe('a cascade over references', () => {
  const add = (kind, above, to: number | null = null) => ({ kind, above, to });
  const networks = [add('network', 0), add('network', 0), add('network', 0)];

  it('deletes two networks whose children refer to each other', async () => {
    const records = grow([...networks, add('peering', 0, 1), add('peering', 1, 0)]);
    await withRecords(records, async (metad, remaining) => {
      await metad.command('DeleteProject', { project: 'a' });
      expect((await remaining()).map(nameOf)).toEqual(['project b']);
    });
  });

  it('deletes only the referrers below a network that stays in use', async () => {
    const foreign = [add('network', 1), add('peering', 3, 0)];
    const records = grow([...networks, ...foreign, add('subnet', 0), add('peering', 0, 1)]);
    await withRecords(records, async (metad, remaining) => {
      await metad.command('DeleteProject', { project: 'a' });
      const left = (await remaining()).filter(({ id }) => id[0] === 'a');
      expect(left.map(nameOf)).toEqual(['project a', 'network a/r0', 'subnet a/r0/r5']);
    });
  });

  it('ends, or names a blocker that no order of deletions could remove', async () => {
    const choice = (...names) =>
      fc.record({
        kind: fc.constantFrom(...names),
        above: fc.nat(11),
        to: fc.option(fc.nat(11), { freq: 4 }),
        isOwned: fc.nat(29).map((value) => value === 15),
      });
    const layer = (minLength, maxLength, ...names) =>
      fc.array(choice(...names), { minLength, maxLength });
    const forests = fc
      .tuple(
        layer(2, 4, 'network'),
        layer(2, 7, 'subnet', 'peering'),
        layer(2, 6, 'hop'),
        layer(0, 3, 'probe', 'probe', 'vm'),
      )
      .map((layers) => grow(layers.flat()));
    const property = fc.asyncProperty(
      forests,
      fc.constantFrom(['a'], ['a', 'b']),
      (records, deleted) =>
        withRecords(records, async (metad, remaining) => {
          for (const project of deleted) await metad.command('DeleteProject', { project });
          const isDoomed = ({ id }) => deleted.includes(id[0]);
          const [left, stuck] = [await remaining(), undeletable(records, isDoomed)];
          expect(left.map(nameOf)).toEqual(expect.arrayContaining(stuck.map(nameOf)));
          // A record stays although it could be deleted only below a blocker, and only without a reference.
          const mayStay = (one) =>
            !one.target && (stuck.includes(one.parent) || mayStay(one.parent));
          expect(
            left.filter((one) => !stuck.includes(one) && !(one.parent && mayStay(one))).map(nameOf),
          ).toEqual([]);
          expect(left.filter(({ target }) => target && !left.includes(target)).map(nameOf)).toEqual(
            [],
          );

          for (const project of deleted.filter((name) => left.some(({ id }) => id[0] === name))) {
            const blockers: any[] = [];
            for (const one of left.filter(({ id }) => id[0] === project)) {
              const deletion = metad.command(`Delete${title(one.kind)}`, keyOf(one), {
                dryRun: true,
              });
              await deletion.catch(({ details: { rule } }) => blockers.push({ one, rule }));
            }
            expect(blockers).not.toEqual([]);
            for (const { one, rule } of blockers)
              expect([stuck.includes(one), rule]).toEqual([
                true,
                one.isOwned ? 'removed-unowned' : 'in-use',
              ]);
          }
        }),
    );
    await fc.assert(property, { numRuns: 25 });
  });
});

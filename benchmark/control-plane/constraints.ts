import assert from 'node:assert/strict';
import { isRuleViolation, MetadClient } from '@metad/client';
import { ensureFolder } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { declarations, namespace } from '../peers/metad/records.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { fillInBatches, sumOfTerms, timeKindChange, createPlans, TARGET } from './filled-kinds.js';
import { deleteFolder, FILE, fillFolder, FOLDER } from './folders.js';
import { readRecords, insertRecords } from './load.js';

const FULL = {
  turns: 10,
  putsPerTurn: 10_000,
  children: [10_000, 100_000],
  referrers: 1_000_000,
  targets: 1_000,
};
const QUICK = { turns: 2, putsPerTurn: 300, children: [200, 2_000], referrers: 2_000, targets: 10 };
type Sizes = typeof FULL;

const SIDES = [
  ['item', 'plain puts'],
  ['subscriber', 'referrers of one plan'],
  ['licensee', 'referrers of distinct plans'],
  ['checked', 'puts with three checks'],
] as const;

const DISK = {
  kind: 'disk',
  about: 'A future referrer',
  key: ['rack', 'slot'],
  fields: { plan: { type: 'id' } },
};

/**
 * Measures what references, checks and cascades cost.
 *
 * Four kinds with the same fields and one index each receive 100,000 new records, in ten
 * alternating turns with 256 outstanding puts. A relative rate is the total time of the plain puts
 * divided by that of the others. The cascades and the new reference, which has 1,000 distinct
 * targets, run without other load.
 */
export async function constraints(options: VersusOptions): Promise<FigureReport> {
  const sizes = options.quick ? QUICK : FULL;
  const servers = await startMetad({ ...options, directory: ensureFolder(options, 'metad') });
  const metad = await MetadClient.connect({
    servers: servers.natsUrl,
    namespace,
    timeoutMs: 60_000,
  });
  try {
    for (const written of [
      TARGET,
      FOLDER,
      FILE,
      DISK,
      ...SIDES.map(([kind]) => declarations[kind]),
    ])
      await metad.admin('kind.apply', { written });
    const rows = await comparePuts(servers, metad, sizes);
    for (const children of sizes.children) rows.push(await timeCascade(servers, metad, children));
    rows.push(...(await addReference(servers, metad.in('disks'), sizes)));
    const note = `${sizes.turns} turns of ${sizes.putsPerTurn} new records; ${servers.version}`;
    return { what: 'constraints', machine: describeMachine(), note, rows };
  } finally {
    await metad.close();
    await servers.stop();
  }
}

const figure = (name: string, unit: string, value: number): Figure => ({
  name,
  unit,
  value: Number(value.toPrecision(3)),
});

const assertInUse = (metad: MetadClient, plan: number): Promise<void> =>
  assert.rejects(metad.command<string>('DeletePlan', { plan: `r${plan}` }), (error) =>
    isRuleViolation(error, 'in-use'),
  );

async function comparePuts(
  servers: MetadServers,
  metad: MetadClient,
  { turns, putsPerTurn }: Sizes,
): Promise<Figure[]> {
  const records = turns * putsPerTurn;
  await createPlans(metad, records);
  const seconds = { item: 0, subscriber: 0, licensee: 0, checked: 0 };
  for (let turn = 0; turn < turns; turn += 1) {
    for (const [kind] of turn % 2 === 0 ? SIDES : [...SIDES].reverse()) {
      await servers.settled?.();
      seconds[kind] += (
        await insertRecords(servers, kind, turn * putsPerTurn, putsPerTurn)
      ).seconds;
    }
  }
  await assertInUse(metad, records - 1);
  return [
    ...SIDES.map(([kind, name]) => figure(name, 'commands/s', records / seconds[kind])),
    ...SIDES.slice(1).map(([kind, name]) =>
      figure(`${name}, of plain`, 'ratio', seconds.item / seconds[kind]),
    ),
  ];
}

async function timeCascade(
  servers: MetadServers,
  metad: MetadClient,
  children: number,
): Promise<Figure> {
  await fillFolder(metad, children);
  await servers.settled?.();
  const startedAt = performance.now();
  await deleteFolder(metad, children);
  const seconds = (performance.now() - startedAt) / 1_000;
  await readRecords(metad.kind(FILE), 0);
  console.log(`  cascade over ${children} children: ${seconds.toFixed(1)} s`);
  return figure(`cascade, ${children} children`, 's', seconds);
}

async function addReference(
  servers: MetadServers,
  metad: MetadClient,
  { referrers, targets }: Sizes,
): Promise<Figure[]> {
  await createPlans(metad, targets);
  await fillInBatches(metad, 'PutDisk', referrers, (rack, slot) => ({
    rack: `r${rack}`,
    slot: `s${slot}`,
    plan: `r${(rack + slot) % targets}`,
  }));
  await servers.settled?.();
  const terms = await sumOfTerms(servers);
  const referring = { ...DISK, references: [{ kind: 'plan', by: ['plan'] }] };
  const seconds = await timeKindChange(metad, referring);
  await assertInUse(metad, targets - 1);
  return [
    figure(`new reference, ${referrers} records`, 's', seconds),
    figure('elections during the new reference', 'count', (await sumOfTerms(servers)) - terms),
  ];
}

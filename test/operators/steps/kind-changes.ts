import assert from 'node:assert/strict';
import { expect } from '@jest/globals';
import { Client } from 'pg';
import type { KindConfirmation, KindStatus } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import { tolerate } from '../deployment.js';
import type { Step, World } from '../step.js';
import {
  checkTakenSerials,
  checkVolumeLookups,
  declarationOf,
  readVolumes,
  type Schema,
} from '../volumes.js';
import { removeDuplicates, setSerial } from './volume-writes.js';

type ShownKind = KindStatus & KindConfirmation & { written: object };

const KIND = { kind: 'volume' };

export const KIND_CHANGE_STEPS: readonly Step[] = [
  { name: 'expand', lane: 'state', weight: 3, run: expand },
  { name: 'contract', lane: 'state', weight: 1, run: (world) => dropField(world, 'older') },
  { name: 'undo-expand', lane: 'state', weight: 1, run: (world) => dropField(world, 'newer') },
  { name: 'add-unique', lane: 'state', weight: 2, run: addUnique },
  { name: 'drop-unique', lane: 'state', weight: 1, run: dropUnique },
  { name: 'reject-unique', lane: 'state', weight: 1, run: rejectUnique },
  // This step runs alone, because a request that is repeated would start the change again.
  { name: 'cancel-change', lane: 'all', weight: 1, run: cancelChange },
];

const schemaOf = ({ model }: World): Schema => model.state.volumes.schemas[0];
const hasPair = (world: World): boolean => schemaOf(world).sizes.length === 2;

/** After `undo-expand`, the new field has the name of the one that was dropped. */
const expanded = ({ sizes: [older], dropped, isUnique }: Schema): Schema => ({
  sizes: [older, older + 1],
  dropped: dropped.filter((field) => field < older),
  isUnique,
});

export async function expand(world: World): Promise<void> {
  if (hasPair(world)) await dropField(world, 'older');
  await changeTo(world, expanded(schemaOf(world)));
}

async function dropField(world: World, which: 'older' | 'newer'): Promise<void> {
  if (!hasPair(world)) await expand(world);
  const { sizes, dropped, isUnique } = schemaOf(world);
  const [lost, kept] = which === 'older' ? sizes : [...sizes].reverse();
  await changeTo(world, { sizes: [kept], dropped: [...dropped, lost], isUnique });
}

async function addUnique(world: World): Promise<void> {
  if (schemaOf(world).isUnique) await dropUnique(world);
  await removeDuplicates(world);
  await changeTo(world, { ...schemaOf(world), isUnique: true });
}

async function dropUnique(world: World): Promise<void> {
  if (!schemaOf(world).isUnique) await addUnique(world);
  await changeTo(world, { ...schemaOf(world), isUnique: false });
}

/** Tries to add the constraint while two volumes have the same serial. */
async function rejectUnique(world: World): Promise<void> {
  if (schemaOf(world).isUnique) await dropUnique(world);
  await setSerial(world, 'v2', world.model.state.volumes.records['v1'].serial);
  const before = schemaOf(world);
  const after = { ...before, isUnique: true };
  await runChange(world, [after], async () => {
    await submit(world, after);
    expect((await untilReady(world)).refused?.reason).toContain('in the way');
    return before;
  });
}

/**
 * Adds a pair and the constraint at once, and cancels the change after it has claimed the serials.
 * The check lasts until the new table is live, which an open transaction of a reader delays.
 */
async function cancelChange(world: World): Promise<void> {
  const { deployment } = world;
  if (hasPair(world)) await dropField(world, 'older');
  if (schemaOf(world).isUnique) await dropUnique(world);
  await removeDuplicates(world);
  await deployment.settled();
  const before = schemaOf(world);
  const after = { ...expanded(before), isUnique: true };
  await runChange(world, [after, expanded(before)], async () => {
    const { generation } = await untilReady(world);
    const reader = new Client(deployment.postgresServer.url).on('error', () => undefined);
    await reader.connect();
    await reader.query('BEGIN; SELECT FROM metad.volume');
    const untilStatus = (what: string, holds: (status: KindStatus) => boolean) =>
      deployment.until(what, async () => {
        const status = await deployment.admin<KindStatus>('kind.show', KIND);
        const isChecking = status.state === 'changing' && status.progress?.step !== 'rewrite';
        const hasBegun = status.generation !== generation;
        assert(hasBegun && (!isChecking || holds(status)), JSON.stringify(status));
      });
    const cancel = async () => {
      await untilStatus(
        'the records are checked',
        (one) => one.progress?.awaitedPartitions.length === 0,
      );
      const [reply] = await Promise.all([
        // The cancellation comes too late if the nodes have stopped waiting for the table.
        deployment.admin('kind.cancel', KIND).catch(tolerate('RULE_VIOLATED')),
        // The reply waits for the tables, so the reader must end first.
        untilStatus('the check has ended', () => false).finally(() => reader.end()),
      ]);
      return reply === null ? after : before;
    };
    const [outcome] = await Promise.all([cancel(), submit(world, after)]);
    return outcome;
  });
}

function changeTo(world: World, after: Schema): Promise<void> {
  return runChange(world, [after], () => submit(world, after).then(() => after));
}

/** Submits a declaration. `runChange` verifies whether it has taken effect. */
function submit({ deployment }: World, schema: Schema): Promise<unknown> {
  const written = declarationOf(schema);
  return deployment.admin('kind.apply', { written }).catch(tolerate('RULE_VIOLATED'));
}

/**
 * Runs `work`, which returns the schema that must result. It runs outside `model.update`, so that
 * its moments can be restored, to the current schema or to one of `possible`.
 */
async function runChange(world: World, possible: Schema[], work: () => Promise<Schema>) {
  const { model } = world;
  await untilReady(world);
  const [before, records] = [schemaOf(world), await readVolumes(world)];
  await model.update(async ({ volumes }) => volumes.schemas.push(...possible));
  const from = Date.now();
  const outcome = await work();
  await adoptSchema(world, [outcome]);
  model.lastKindChange = { from, until: Date.now() };
  // Only a change of the fields may give a record a new version.
  if (outcome.sizes === before.sizes) expect(await readVolumes(world)).toEqual(records);
}

/** Waits until no change is pending. The kind must then have one of the allowed schemas. */
export async function adoptSchema(world: World, allowed: Schema[]): Promise<void> {
  const { written, refused } = await untilReady(world);
  const schema = allowed.find((one) => isJsonEqual(declarationOf(one), written));
  assert(schema, `the kind is unexpected: ${JSON.stringify({ allowed, written, refused })}`);
  await world.model.update(async ({ volumes }) => (volumes.schemas = [schema]));
  await checkVolumeLookups(world);
  await checkTakenSerials(world);
}

function untilReady({ deployment }: World) {
  return deployment.until('no change of the kind is pending', async () => {
    const status = await deployment.admin<ShownKind>('kind.show', KIND);
    assert(status.state === 'ready' && !status.unconfirmed, JSON.stringify(status));
    return status;
  });
}

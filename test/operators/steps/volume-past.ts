/** Reads and restores an earlier state of the volumes, whose size may have been renamed since. */
import assert from 'node:assert/strict';
import { expect } from '@jest/globals';
import { parseLogPosition } from '@metad/contract';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { withClientOptions } from '@metad/metactl/kinds/typescript.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { pause } from '../../fixtures/eventually.js';
import { execute } from '../../fixtures/test-database.js';
import type { Step, World } from '../step.js';
import {
  checkVolumeLookups,
  dataOf,
  declarationOf,
  NAMESPACE,
  readVolume,
  request,
  sizeIn,
  VOLUMES,
  type VolumePast,
} from '../volumes.js';
import { writeVolumes } from './volume-writes.js';

// Only the scenarios contain these steps, because they show little without a rename between them.
export const VOLUME_PAST_STEPS: readonly Step[] = [
  { name: 'mark-past', lane: 'all', weight: 0, run: markPast },
  { name: 'read-past', lane: 'all', weight: 0, run: readPast },
  { name: 'undo-volumes', lane: 'all', weight: 0, run: undoVolumes },
];

async function markPast(world: World): Promise<VolumePast> {
  const { deployment, model } = world;
  await deployment.settled();
  const start = { params: { after: 'now' } };
  const { position, error } = await request(world, 'query', 'Catchup', start);
  assert(position, error?.message);
  await writeVolumes(world);
  model.past = { moment: Date.now(), position, volumes: structuredClone(model.state.volumes) };
  await pause(5); // Timestamps in the log are rounded to milliseconds.
  return model.past;
}

/** Returns the marked moment, or marks a new one if a restore or a trim has removed it. */
async function findPast(world: World): Promise<VolumePast> {
  const { deployment, model } = world;
  await deployment.settled();
  const sql = 'SELECT partition, index FROM metad.history_horizon';
  const horizons = await execute(deployment.postgresServer.url, sql);
  const indexes = model.past && parseLogPosition(model.past.position).indexes;
  const isKept = horizons.every(({ partition, index }) => index <= (indexes?.get(partition) ?? 0));
  if (model.past !== null && isKept) return model.past;
  const past = await markPast(world);
  await deployment.settled();
  return past;
}

async function readPast(world: World): Promise<void> {
  const { deployment, model } = world;
  const { moment, position, volumes } = await findPast(world);
  const [[then], [now]] = [volumes.schemas, model.state.volumes.schemas];
  const at = new Date(moment).toISOString();
  const stored = VOLUMES.map((name) => dataOf(volumes, name, then));
  const converted = stored.map((data) => ({
    ...data,
    ...sizeIn(now.sizes, volumes.records[data.name].size),
  }));
  // History shows a size that it lacks only when the field is no longer computed.
  const presented = now.sizes.length === 1 ? converted : stored;

  const replies = await Promise.all(
    VOLUMES.map((id) => request(world, 'query', 'GetAsOf', { params: { kind: 'volume', id, at } })),
  );
  expect({ asOf: replies.map(({ item, error }) => item?.data ?? error) }).toEqual({
    asOf: presented,
  });

  const columns = now.sizes.map((field) => `size${field}`);
  const cells = columns.map((name) => `'${name}', ${name}`).join(', ');
  const sql = `SELECT json_build_object(${cells}) AS sizes FROM metad.volume_as_of('${at}') ORDER BY name`;
  const rows = await execute(deployment.postgresServer.url, sql);
  expect({ sql: rows.map(({ sizes }) => sizes) }).toEqual({
    sql: stored.map((data) => Object.fromEntries(columns.map((one) => [one, data[one] ?? null]))),
  });

  const generated = withClientOptions(parseKindDeclaration(declarationOf(now), []));
  const handle = deployment.cluster.client.in(NAMESPACE).kind(generated);
  const first = new Map();
  for await (const message of handle.watch({}, { from: position })) {
    assert(message.event === 'change', JSON.stringify(message));
    if (!first.has(message.id)) first.set(message.id, [message.data, message.record?.data]);
    if (first.size === VOLUMES.length) break;
  }
  expect({ replay: VOLUMES.map((name) => first.get(name)) }).toEqual({
    replay: converted.map((data) => [data, data]),
  });
}

/** Every volume must return to its past values, however often its size has been renamed since. */
async function undoVolumes(world: World): Promise<void> {
  const { deployment, model } = world;
  const { moment, volumes } = await findPast(world);
  await model.update(async ({ volumes: { records } }) => {
    const since = new Date(moment).toISOString();
    const args = `undo -n ${NAMESPACE} --kind volume --since ${since} --apply --yes -o json`;
    const report = await deployment.until('the undo has ended', async () => {
      const { out, err } = await runMetactl(deployment.natsServer.url, args.split(' '));
      assert(out !== '', err);
      return JSON.parse(out);
    });
    const conflicts = report.records.filter(({ conflict }) => conflict).map(({ id }) => id);
    expect({ conflicts }).toEqual({ conflicts: [] });
    for (const name of VOLUMES) {
      const { size, serial } = volumes.records[name];
      if (size === records[name].size && serial === records[name].serial) continue;
      records[name] = { size, serial, generation: (await readVolume(world, name)).version };
    }
  });
  await checkVolumeLookups(world);
}

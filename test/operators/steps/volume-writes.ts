import assert from 'node:assert/strict';
import type { Step, World } from '../step.js';
import {
  checkVolumeLookups,
  declarationOf,
  putVolume,
  readVolume,
  SERIALS,
  sizeIn,
  VOLUMES,
} from '../volumes.js';

export const VOLUME_WRITE_STEPS: readonly Step[] = [
  { name: 'write-volumes', lane: 'state', weight: 3, run: writeVolumes },
  {
    name: 'set-serial',
    lane: 'state',
    weight: 2,
    choices: VOLUMES.flatMap((name) => SERIALS.map((serial) => `${name}=${serial}`)),
    run(world, assignment) {
      const [name, serial] = assignment.split('=');
      return setSerial(world, name, serial);
    },
  },
];

/** Creates the kind and the records with which the model begins. */
export async function setUpVolumes(world: World): Promise<void> {
  const { deployment, model } = world;
  const { schemas, records } = model.state.volumes;
  await deployment.until('the kind is applied', () =>
    deployment.admin('kind.apply', { written: declarationOf(schemas[0]) }),
  );
  const partitions = new Set();
  for (const [at, name] of VOLUMES.entries()) {
    const [serial, size] = [SERIALS[at], at * 1_000];
    const data = { name, serial, ...sizeIn(schemas[0].sizes, size) };
    const { position, version } = await putVolume(world, { data });
    records[name] = { serial, size, generation: version };
    partitions.add(position.split('.')[2]);
  }
  assert.equal(partitions.size, deployment.isGathered ? 1 : 2, 'the partitions of the volumes');
}

/** Resizes each volume through a different writer. A writer of a dropped field must be rejected. */
export async function writeVolumes(world: World): Promise<void> {
  await world.model.update(async ({ volumes: { schemas, records } }) => {
    const [{ sizes, dropped }] = schemas;
    for (const [at, name] of VOLUMES.entries()) {
      const { serial } = records[name];
      const size = records[name].size + 1;
      const [older, newer] = [sizeIn(sizes.slice(0, 1), size), sizeIn(sizes.slice(-1), size)];
      const { data, version } = await readVolume(world, name);
      const writers = [
        { data: { name, serial, ...older } },
        { data: { name, serial, ...newer }, knownFields: ['serial', ...Object.keys(newer)] },
        // These two put back what they have read, including the stale value of the partner.
        { data: { ...data, ...older } },
        { data: { ...data, ...newer }, expect: { version } },
      ];
      const reply = await putVolume(world, writers[at]);
      records[name] = { serial, size, generation: reply.version };
    }
    for (const field of dropped) {
      const data = { name: 'v1', serial: records['v1'].serial, ...sizeIn([...sizes, field], 7) };
      await putVolume(world, { data }, 'dropped-field');
    }
  });
  await checkVolumeLookups(world);
}

export async function setSerial(world: World, name: string, serial: string): Promise<void> {
  const { schemas, records } = world.model.state.volumes;
  if (records[name].serial === serial) return;
  const { size } = records[name];
  const data = { name, serial, ...sizeIn(schemas[0].sizes, size) };
  if (schemas[0].isUnique && Object.values(records).some((one) => one.serial === serial)) {
    await putVolume(world, { data }, 'unique');
    return;
  }
  await world.model.update(async () => {
    records[name] = { size, serial, generation: (await putVolume(world, { data })).version };
  });
}

/** Gives an unused serial to every volume that shares its serial with another. */
export async function removeDuplicates(world: World): Promise<void> {
  const { records } = world.model.state.volumes;
  for (const [at, name] of VOLUMES.entries()) {
    const used = VOLUMES.map((one) => records[one].serial);
    const [unused] = SERIALS.filter((serial) => !used.includes(serial));
    if (used.indexOf(used[at]) < at) await setSerial(world, name, unused);
  }
}

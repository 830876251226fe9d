/** The model of the kind `volume`, whose declaration changes while it has records, and its checks. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { expect } from '@jest/globals';
import { CLAIM_KIND } from '@metad/kinds/rules';
import { execute } from '../fixtures/test-database.js';
import type { World } from './step.js';

/** No step erases this namespace. */
export const NAMESPACE = 'storage';
export const VOLUMES = ['v1', 'v2', 'v3', 'v4'];
export const SERIALS = ['s1', 's2', 's3', 's4', 's5'];
const requestMs = 10_000;
/** No volume has this size, so a reader that shows it has lost the real one. */
const defaultSize = 999;

/** What differs between the declarations of the kind. */
export interface Schema {
  /** The numbers of the fields that hold the size, such as `size1`. Two fields are a pair. */
  readonly sizes: number[];
  readonly dropped: number[];
  /** True if `serial` is unique in the namespace. */
  readonly isUnique: boolean;
}

export interface VolumeState {
  /** The schema in effect. During a change, the others that a restore may choose follow it. */
  schemas: Schema[];
  readonly records: Record<string, { size: number; serial: string; generation: number }>;
}

/** The volumes at a past moment. Their last writes are the first events after `position`. */
export interface VolumePast {
  readonly moment: number;
  readonly position: string;
  readonly volumes: VolumeState;
}

export const initialVolumes = (): VolumeState => ({
  schemas: [{ sizes: [1], dropped: [], isUnique: false }],
  records: {},
});

/** The types alternate, so that every expansion both renames and retypes the size. */
const isText = (field: number): boolean => field % 2 === 0;

export const sizeIn = (fields: number[], size: number) =>
  Object.fromEntries(fields.map((field) => [`size${field}`, isText(field) ? String(size) : size]));

export function declarationOf({ sizes, dropped, isUnique }: Schema) {
  const fields = sizes.map((field) => {
    const partner = sizes.find((other) => other !== field);
    const [type, cast] = isText(field) ? ['text', 'string'] : ['integer', 'int'];
    const [[name, fallback]] = Object.entries(sizeIn([field], defaultSize));
    const from = partner && { from: `${cast}(self.size${partner})` };
    return [name, { type, default: fallback, ...from }];
  });
  return {
    kind: 'volume',
    about: 'A disk',
    key: ['name'],
    reconciled: true,
    fields: { serial: { type: 'text' }, ...Object.fromEntries(fields) },
    ...(dropped.length > 0 && { dropped: dropped.map((field) => `size${field}`) }),
    ...(isUnique && { uniqueInNamespace: [['serial']] }),
  };
}

/** Repeats a request until its outcome is known. The reply may be an error. */
export function request({ deployment }: World, type: string, name: string, body: object) {
  return deployment.until(`${name} is answered`, async () => {
    const subject = `${type}.${NAMESPACE}.${name}`;
    const reply = await deployment.cluster.requestOnce(subject, body, requestMs);
    if (reply.error?.retryable) throw new Error(reply.error.message);
    return reply;
  });
}

export async function readVolume(world: World, name: string) {
  const query = { params: { name }, consistency: 'linearizable' };
  const { item, error } = await request(world, 'query', 'GetVolume', query);
  assert(item, `${name}: ${error?.message}`);
  return item;
}

export const readVolumes = (world: World) =>
  Promise.all(VOLUMES.map((name) => readVolume(world, name)));

/** Sends a put, which must be accepted unless a rule is given that must reject it. */
export async function putVolume(world: World, envelope: object, rule?: string) {
  const reply = await request(world, 'cmd', 'PutVolume', { commandId: randomUUID(), ...envelope });
  assert(
    rule ? reply.error?.details?.rule === rule : !reply.error,
    `${JSON.stringify(envelope)} must ${rule ? `violate ${rule}` : 'be accepted'}: ${JSON.stringify(reply)}`,
  );
  return reply;
}

export function dataOf({ records }: VolumeState, name: string, { sizes }: Schema) {
  const { size, ...others } = records[name];
  return { name, ...others, ...sizeIn(sizes, size) };
}

const allDataOf = (volumes: VolumeState) =>
  VOLUMES.map((name) => dataOf(volumes, name, volumes.schemas[0]));

/** Steps call this too, because the next write would hide a wrong value or generation. */
export async function checkVolumeLookups(world: World): Promise<void> {
  const items = await readVolumes(world);
  expect(items.map(({ data }) => data)).toEqual(allDataOf(world.model.state.volumes));
}

/** Under the constraint, exactly the serials that volumes have are taken. */
export async function checkTakenSerials(world: World): Promise<void> {
  const { schemas, records } = world.model.state.volumes;
  const [{ sizes, isUnique }] = schemas;
  for (const serial of SERIALS) {
    const isTaken = isUnique && Object.values(records).some((one) => one.serial === serial);
    const data = { name: 'probe', serial, ...sizeIn(sizes, 1) };
    await putVolume(world, { data, dryRun: true }, isTaken ? 'unique' : undefined);
  }
}

export async function checkVolumes(world: World): Promise<void> {
  const { deployment, model } = world;
  const [schema] = model.state.volumes.schemas;
  const { state, written } = await deployment.admin('kind.show', { kind: 'volume' });
  expect({ state, written }).toEqual({ state: 'ready', written: declarationOf(schema) });
  await checkVolumeLookups(world);
  await checkTakenSerials(world);

  const expected = allDataOf(model.state.volumes);
  const { items } = await deployment.cluster.client.in(NAMESPACE).query('ListVolumes', {});
  expect({ list: items.map(({ data }) => data) }).toEqual({ list: expected });
  const sql = 'SELECT to_jsonb(volume) AS data FROM metad.volume ORDER BY name';
  const rows = await execute(deployment.postgresServer.url, sql);
  expect({ sql: rows.map(({ data }) => data) }).toMatchObject({ sql: expected });
}

/** In the middle of a change, each record may have either form, and any of the claims may exist. */
export function checkRestoredVolumes(source: string, partitions, volumes: VolumeState): void {
  const stored = (kind: string) => partitions.flatMap(({ records }) => [...records.records(kind)]);
  const { schemas } = volumes;
  for (const name of VOLUMES) {
    const allowed = schemas.map((schema) => ({ [source]: dataOf(volumes, name, schema) }));
    const record = stored('volume').find(({ key }) => key === name);
    expect(allowed).toContainEqual({ [source]: record?.value });
  }
  if (schemas.length > 1) return;
  const claims = stored(CLAIM_KIND.kind).length;
  const expected = schemas[0].isUnique ? VOLUMES.length : 0;
  assert(claims === expected, `${source} has ${claims} claims instead of ${expected}`);
}

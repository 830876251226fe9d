import pg from 'pg';
import { canonical } from '../check/json.js';
import { UNDETERMINED_RECORD } from '../check/fold.js';
import type { RecordState } from '../check/record-model.js';
import { eventually } from '../process/child.js';
import type { Cluster } from '../topology/cluster.js';
import { namespace } from '../workload/subject.js';
import type { Administration } from './administration.js';

const catchUpMsMax = 90_000;
const VIEWS = ['tenant', 'resource', 'instance', 'shard', 'route', 'history'] as const;

interface ProjectionList {
  readonly items: readonly {
    readonly name: string;
    readonly state: string;
    readonly checkpoints: readonly { readonly partition: number; readonly index: number }[];
  }[];
}

/** Waits until every projection on every node has caught up with that node's applied index. */
export async function projectionsCaughtUp(
  administration: Administration,
  nodes: number,
): Promise<void> {
  for (let node = 0; node < nodes; node += 1) {
    let behind = '';
    const caughtUp = async (): Promise<boolean> => {
      const applied = new Map(
        (await administration.describe(node)).map((one) => [one.partition, one.appliedIndex]),
      );
      const { items } = await administration.ask<ProjectionList>(node, 'projection', 'list');
      behind = items
        .flatMap(({ name, state, checkpoints }) =>
          checkpoints
            .filter(({ partition, index }) => index < (applied.get(partition) ?? 0))
            .map(({ partition, index }) => `${name} (${state}) partition ${partition} at ${index}`),
        )
        .join(', ');
      return items.length > 0 && behind === '';
    };
    try {
      await eventually(`the projections of n${node + 1}`, caughtUp, catchUpMsMax);
    } catch (error) {
      throw new Error(`${String(error)}; behind: ${behind}`, { cause: error });
    }
  }
}

/** Compares the nodes' tables with each other and with the model's replay of the log. */
export async function checkTables(
  cluster: Cluster,
  records: ReadonlyMap<string, RecordState>,
): Promise<string[]> {
  const schemas = [...new Set(cluster.nodes.map((_, node) => cluster.schemaOf(node)))];
  const client = new pg.Client({ connectionString: cluster.database.url });
  await client.connect();
  try {
    const faults: string[] = [];
    for (const view of VIEWS) faults.push(...(await compareNodes(client, view, schemas)));
    for (const schema of schemas) faults.push(...(await compareFold(client, schema, records)));
    return faults;
  } finally {
    await client.end();
  }
}

async function compareNodes(
  client: pg.Client,
  view: string,
  schemas: readonly string[],
): Promise<string[]> {
  const sums: string[] = [];
  for (const schema of schemas) {
    const text =
      "select count(*) || ' rows ' || " +
      "coalesce(md5(string_agg(r::text, ',' order by r::text)), '') " +
      `as sum from ${schema}.${view} r`;
    sums.push(String((await client.query<{ sum: string }>(text)).rows[0]?.sum));
  }
  if (sums.every((sum) => sum === sums[0])) return [];
  return [`table ${view} differs between nodes: ${sums.join(' | ')}`];
}

type Row = Readonly<Record<string, unknown>>;

/** For each view, converts a row to the model's record key and the fields that the model tracks. */
const SHAPES: Readonly<Record<string, (row: Row) => { key: string; value: object }>> = {
  tenant: ({ tenant_id, cell, node, tier, labels }) => ({
    key: `tenant/${String(tenant_id)}`,
    value: { tenantId: tenant_id, cell, node, tier, labels },
  }),
  resource: ({ tenant_id, resource_id, node, owner, labels }) => ({
    key: `resource/${String(tenant_id)}/${String(resource_id)}`,
    value: { tenantId: tenant_id, resourceId: resource_id, node, owner, labels },
  }),
  instance: ({ service, instance_id, address, port, ttl_ms }) => ({
    key: `instance/${String(service)}/${String(instance_id)}`,
    value: { service, instanceId: instance_id, address, port: Number(port), ttlMs: Number(ttl_ms) },
  }),
};

async function compareFold(
  client: pg.Client,
  schema: string,
  records: ReadonlyMap<string, RecordState>,
): Promise<string[]> {
  const found = new Map<string, FoundRow>();
  for (const [view, shape] of Object.entries(SHAPES)) {
    const { rows } = await client.query<Row>(
      `select * from ${schema}.${view} where namespace = '${namespace}'`,
    );
    for (const row of rows) {
      const { key, value } = shape(row);
      found.set(key, { value, version: Number(row['version']), fence: row['fence'] });
    }
  }
  const faults: string[] = [];
  for (const [key, record] of records) {
    if (record === UNDETERMINED_RECORD) found.delete(key);
    const kind = key.slice(0, key.indexOf('/'));
    if (!['tenant', 'resource', 'instance'].includes(kind) || record.value === null) continue;
    const row = found.get(key);
    found.delete(key);
    if (row !== undefined && isRowOf(record, row)) continue;
    const [is, says] = [JSON.stringify(row ?? 'absent'), JSON.stringify(record)];
    faults.push(`${schema}: ${key} is ${is} where the log says ${says}`);
  }
  for (const key of found.keys()) faults.push(`${schema}: ${key} has a row and no record`);
  const twice = await client.query<{ command_id: string }>(
    `select command_id from ${schema}.history where namespace = '${namespace}'
      group by command_id, kind, record_id having count(*) > 1`,
  );
  for (const row of twice.rows) faults.push(`${schema}: ${row.command_id} was applied twice`);
  return faults;
}

interface FoundRow {
  readonly value: object;
  readonly version: number;
  readonly fence: unknown;
}

/** True if a row matches the model's record. As in SQL, a missing field equals null. */
function isRowOf(record: RecordState, row: FoundRow): boolean {
  const present = Object.entries(row.value).filter(([, one]) => one !== null && one !== undefined);
  const { value, version, isVersionKnown, fence } = record;
  const isNewEnough = isVersionKnown ? row.version === version : row.version > version;
  const fenceIs = fence === 'unknown' || Number(row.fence ?? 0) === (fence ?? 0);
  return canonical(Object.fromEntries(present)) === canonical(value) && isNewEnough && fenceIs;
}

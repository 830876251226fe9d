import { rm } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// The tests run in order on one cluster.

const members = ['n1', 'n2', 'n3'];

let cluster: TestCluster;
let http = '';
/** A time at which the tenant `acme` existed, and which the first trim puts behind the horizon. */
let early = '';

/** Runs metactl, and repeats the command after an error that a leader change can cause. */
const metactl = (line: string) => cluster.metactl(line.split(' '), { METAD_NAMESPACE: 'prod' });

async function outputOf(line: string): Promise<string> {
  const { code, out, err } = await metactl(line);
  return `exit ${code}: ${out}${err}`;
}

/** Repeats a command until its preview matches, because a count of rows can be late or unknown. */
const previews = (line: string, expected: RegExp) =>
  eventually(`metactl ${line} prints ${String(expected)}`, async () => {
    expect(await outputOf(line)).toMatch(expected);
    return true;
  });

async function json(line: string) {
  const { code, out, err } = await metactl(`${line} -o json`);
  if (code !== 0) throw new Error(`metactl ${line}: ${err}`);
  return JSON.parse(out);
}

const place = (tenantId: string, cell: string) =>
  cluster.client.command('PlaceTenant', { tenantId, cell });

const historyOf = async (id: string): Promise<{ type: string; validFrom: string }[]> =>
  json(`history tenant ${id}`);

const horizons = async (): Promise<number[]> =>
  (await json('retention show')).items.map(({ horizon }: { horizon: number }) => horizon);

async function metric(name: string): Promise<number> {
  const text = await (await fetch(`${http}/metrics`)).text();
  return Number(new RegExp(`^${name}\\{.*\\} (.*)$`, 'm').exec(text)?.[1]);
}

beforeAll(async () => {
  cluster = await TestCluster.open({ nodes: members, database: true, env: SPREAD });
  await cluster.start(...members);
  http = cluster.httpOf('n1');
  for (const cell of ['eu-1', 'eu-2', 'eu-3']) {
    await Promise.all(['acme', 'globex', 'initech'].map((tenant) => place(tenant, cell)));
  }
  early = (await historyOf('acme')).map(({ validFrom }) => validFrom).sort()[0] ?? '';
});
afterAll(() => cluster.close());

describe('retention and erasure through metactl', () => {
  it.each([
    ['retention set --keep 1s', /--keep must be forever or a duration of at least 8s/],
    ['retention trim --before 2999-01-01T00:00:00Z', /--before must be now, a past time/],
    ['retention trim --before now --dry-run --wait', /cannot be combined/],
    ['erase --yes', /pass -n <name> to erase a whole namespace/],
    ['erase tenant --yes', /both a kind and an id/],
    ['erase tenants acme --yes', /did you mean tenant\?/],
  ])('rejects %s', async (line, message) => {
    const { code, err } = await metactl(line);
    expect(err).toMatch(message);
    expect(code).toBe(1);
  });

  it('removes nothing by default, in a dry run or without confirmation', async () => {
    expect(await outputOf('retention show')).toMatch(/^exit 0: History is kept forever\./);
    expect(await outputOf('retention trim --before now --dry-run')).toMatch(
      /^exit 0: .*ENTRIES +ROWS.*nothing was removed/s,
    );
    await previews(
      'retention trim --before now',
      /^exit 1: .*Permanently remove \d+ log entries and 9 history rows.*Pass --yes/s,
    );
    expect(await horizons()).toEqual([0, 0]);
    expect(await historyOf('acme')).toHaveLength(3);
  });

  it('erases a record only after its deletion and a confirmation', async () => {
    expect(await outputOf('erase tenant globex --yes')).toMatch(/^exit 4: .*erased-is-deleted/s);
    await json('delete tenant globex --ignore-not-found');
    expect(await historyOf('globex')).toHaveLength(4);
    await previews(
      'erase tenant globex',
      /^exit 1: .*Permanently erase tenant prod\/globex \(4 history rows\)\? Pass --yes/s,
    );
    expect(await outputOf('erase tenant globex --yes --wait')).toMatch(
      /^exit 0: .*Erased tenant prod\/globex from the tables.*stay in the nodes' files/s,
    );
    expect(await historyOf('globex')).toEqual([]);
    expect(await historyOf('acme')).toHaveLength(3);
  });

  it('names a node that is down, which trims when it returns', async () => {
    await cluster.kill('n3');
    expect(await outputOf('retention trim --before now --yes --wait --wait-ms 0')).toMatch(
      /^exit 7: .*n3 is unreachable/s,
    );
    cluster.launch('n3');
    await cluster.ready('n3');
    const { check } = await json('retention trim --before now --yes --wait');
    expect(check).toMatchObject({ done: true, unreachable: [], behind: [] });
    expect(await historyOf('acme')).toMatchObject([{ type: 'HistoryBegins' }]);
    expect(await outputOf(`as-of tenant acme --at ${early}`)).toMatch(/POSITION_COMPACTED/);
  });

  it('gives a replaced member the base, and rebuilds the same history from it', async () => {
    await place('acme', 'eu-4');
    const trimmed = await historyOf('acme');
    expect(trimmed).toHaveLength(2);
    await cluster.kill('n2');
    await rm(cluster.disk('n2'), { recursive: true });
    await eventually('n2 is replaced', async () => json('member replace n2'));
    cluster.launch('n2');
    await cluster.ready('n2');
    await eventually('every node has the base of every partition', async () => {
      const { items } = await json('retention show');
      return (items as { horizon: number; nodes: { base: number }[] }[]).every(
        ({ horizon, nodes: copies }) => copies.filter(({ base }) => base === horizon).length === 3,
      );
    });
    expect(await outputOf('projection rebuild history --node n2')).toMatch(/^exit 0/);
    expect(await historyOf('acme')).toEqual(trimmed);
    expect(await historyOf('globex')).toEqual([]);
    expect(await outputOf('projection verify history')).toMatch(/^exit 0/);
  });

  it('follows a policy, and reports it in the metrics', async () => {
    await place('acme', 'eu-4');
    expect(await outputOf('retention set --keep 8s')).toMatch(
      /^exit 1: History is kept forever\. It now has \d+ log entr.*\nAll of that history will be removed after 8s\.\n.*--yes/,
    );
    expect(await json('retention show')).toMatchObject({ keepMs: null });
    expect(await outputOf('retention set --keep 30d --max-entries 100 --yes')).toBe(
      'exit 0: History is kept for 30d, up to 100 log entries per partition.\n',
    );
    await Promise.all(Array.from({ length: 200 }, (_, at) => place('acme', `cell-${at}`)));
    // The retries of a slow burst are log entries too, and can displace all of its changes.
    await place('acme', 'last');
    await eventually('the SQL history is trimmed', async () => {
      const count = (await historyOf('acme')).length;
      expect(count).toBeGreaterThan(1);
      expect(count).toBeLessThanOrEqual(101);
      return true;
    });
    await eventually('the metrics show the policy and no lag', async () => {
      expect(await metric('metad_retention_keep_seconds')).toBe(30 * 86_400);
      expect(await metric('metad_retention_max_entries')).toBe(100);
      expect(await metric('metad_retention_retained_entries')).toBeLessThan(200);
      expect(await metric('metad_retention_lag_seconds')).toBe(0);
      expect(await metric('metad_retention_horizon_timestamp_seconds')).toBeGreaterThan(0);
      expect(await metric('metad_disk_snapshot_bytes')).toBeGreaterThan(0);
      expect(await metric('metad_disk_sql_history_bytes')).toBeGreaterThan(0);
      return true;
    });
  });
});

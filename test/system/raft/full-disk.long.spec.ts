import { randomUUID } from 'node:crypto';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

const MIB = 1024 * 1024;
const NODES = ['n1', 'n2', 'n3'];
const FATAL = '"level":"fatal"';

/** Makes each node read its free disk space from a file in `folder` that has the node's name. */
const freeSpaceFrom = (folder: string) => `
  import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';
  if (process.env.METAD_NODE !== undefined) {
    const { statfsSync } = fs;
    const path = ${JSON.stringify(folder)} + '/' + process.env.METAD_NODE;
    fs.statfsSync = (directory) => {
      const real = statfsSync(directory);
      return { ...real, bavail: Number(fs.readFileSync(path, 'utf8')) / real.bsize };
    };
    syncBuiltinESMExports();
  }`;

interface Reply {
  readonly outcome?: string;
  readonly error?: { readonly code: string; readonly retryable: boolean; readonly details: object };
}

describe('a cluster whose disks fill up', () => {
  let folder: string;
  let cluster: TestCluster;

  function leave(bytes: number, ...nodes: string[]) {
    for (const node of nodes) {
      writeFileSync(join(folder, 'next'), String(bytes));
      renameSync(join(folder, 'next'), join(folder, node));
    }
  }

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-space-'));
    leave(10_000 * MIB, ...NODES);
    const shim = `--import=data:text/javascript,${encodeURIComponent(freeSpaceFrom(folder))}`;
    const env = { NODE_OPTIONS: shim };
    cluster = await TestCluster.start({ nodes: 3, partitions: 1, env });
  });

  afterAll(async () => {
    await cluster?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  /** Sends a request, and repeats it after any retryable error other than STORAGE_FULL. */
  const request = (subject: string, body: object, padding = 0): Promise<Reply> =>
    eventually(`an answer on ${subject}`, async () => {
      const payload = JSON.stringify(body).replace('{', `{${' '.repeat(padding)}`);
      const reply = await cluster.nats.request(`${cluster.broker.prefix}.${subject}`, payload, {
        timeout: patienceMs,
      });
      const answer = reply.json<Reply>();
      return answer.error?.retryable === true && answer.error.code !== 'STORAGE_FULL'
        ? null
        : answer;
    });
  const send = (command: string, data: object, padding = 0) =>
    request(`cmd.prod.${command}`, { commandId: randomUUID(), data }, padding);
  const place = (padding = 0) =>
    send('PlaceTenant', { tenantId: 't', cell: randomUUID() }, padding);
  const untilAccepted = () =>
    eventually('a change is accepted', async () => (await place()).outcome);
  const metric = async (node: string, name: string) => {
    const text = await (await fetch(`${cluster.httpOf(node)}/metrics`)).text();
    return Number(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, 'm').exec(text)?.[1]);
  };
  const hasFailed = (node: string) => cluster.node(node).text.includes(FATAL);
  const readiness = async (node: string) =>
    (await fetch(`${cluster.httpOf(node)}/readyz?verbose`)).text();

  it('rejects changes when two of three disks are nearly full, and keeps the locks', async () => {
    const lock = { tenantId: 'acme', resourceId: 'db-1' };
    const claim = { ...lock, owner: 'me', ttlMs: 3_600_000 };
    await send('AssignResource', { ...lock, node: 'a' });
    await send('ClaimOwnership', claim);

    leave(200 * MIB, 'n2', 'n3');
    await eventually('both disks are named', async () => {
      const details = { limit: 'disk', nodes: ['n2', 'n3'] };
      expect((await place()).error).toMatchObject({ code: 'STORAGE_FULL', details });
      return true;
    });
    expect(await send('ClaimOwnership', claim)).toHaveProperty('outcome');

    leave(200 * MIB, 'n1');
    await eventually(
      'n1 is nearly full',
      async () => (await metric('n1', 'metad_log_storage_full')) === 1,
    );
    expect(await send('ClaimOwnership', claim)).toHaveProperty('outcome');
    expect(await send('ReleaseOwnership', { ...lock, owner: 'me' })).toHaveProperty('outcome');

    leave(10_000 * MIB, ...NODES);
    await untilAccepted();
  });

  it('does not log the rejected commands of a namespace beyond its quota', async () => {
    const quota = { namespace: 'small', quota: { recordBytes: 100_000 } };
    await eventually(
      'the quota is set',
      async () => !(await request('admin._any.quota.set', quota)).error,
    );
    const reject = () => {
      const command = { commandId: randomUUID(), data: { tenantId: 'a', resourceId: 'none' } };
      return request('cmd.small.ReleaseResource', command, 200_000);
    };
    await eventually(
      'the quota is reached',
      async () => (await reject()).error?.code === 'QUOTA_EXCEEDED',
    );
    const before = await metric('n1', 'metad_log_written_bytes_total');
    await Promise.all(Array.from({ length: 50 }, reject));
    // Each node has its own allowance, so the margin covers changes of the leader.
    expect((await metric('n1', 'metad_log_written_bytes_total')) - before).toBeLessThan(2 * MIB);
  });

  it('drains a node whose log cannot grow, and returns it to service with all data', async () => {
    leave(0, 'n3');
    await eventually('n3 is drained', async () => {
      // Each burst is larger than a log segment.
      await Promise.all(Array.from({ length: 24 }, () => place(250_000)));
      return hasFailed('n3') || (await readiness('n3')).includes('[-] serving: drain');
    });
    expect(cluster.node('n3').text).not.toContain(FATAL);
    await untilAccepted();
    await eventually('a record is written', async () => {
      return (await send('PlaceTenant', { tenantId: 'late', cell: 'eu' })).outcome;
    });

    leave(10_000 * MIB, 'n3');
    await eventually('n3 serves', async () => (await readiness('n3')).includes('[+] serving'));
    await eventually('n3 has the record', async () => {
      const response = await fetch(`${cluster.httpOf('n3')}/api/v1/queries/prod/GetTenant`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json' },
        body: JSON.stringify({ params: { tenantId: 'late' } }),
      });
      return response.ok;
    });
  });
});

import { randomUUID } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { getPrefixPartitionKey, loadKeyHashFunction } from '@metad/contract';
import { eventually } from '../../../fixtures/eventually.js';
import { whileStopped } from '../../../fixtures/process-under-test.js';
import type { DescribedPartition } from '../../../fixtures/cluster/progress.js';
import { partitions, type Bench } from './bench.js';
import type { Answer, Fields, Wire } from './wire.js';

const resource = { tenantId: 'errors', resourceId: 'r' };

/** Sends a request over HTTP, and checks that the HTTP status matches the error's status. */
async function overHttp(
  wire: Wire,
  address: string,
  path: string,
  body: Fields,
  headers: Record<string, string> = {},
): Promise<Answer> {
  const response = await fetch(`${address}/api/v1/${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(body),
  });
  const reply = (await response.json()) as Fields;
  wire.ledger.exchanges.push({ route: path, request: body, reply });
  const answer = wire.read(reply);
  if (response.status === (answer.error?.status ?? 200)) return answer;
  throw new Error(`status ${response.status}, but ${JSON.stringify(answer)}`);
}

export function errorsChapter(bench: () => Bench): void {
  describe('errors for invalid requests', () => {
    it('report an unknown command, query or kind', async () => {
      const { wire } = bench();
      const command = await wire.command('PaintFence', { data: {} });
      const query = await wire.query('Catchupp', { params: {} });
      const codes = [command, query].map(({ error }) => error?.code);
      expect(codes).toEqual(['UNKNOWN_COMMAND', 'UNKNOWN_QUERY']);
      expect(query.error?.details['nearest']).toBe('Catchup');
      const act = await wire.ask('admin._any.fence.paint', {});
      expect(act.error).toMatchObject({ code: 'UNKNOWN_COMMAND' });
      const kind = await wire.ask('admin._any.kind.show', { kind: 'tenent' });
      expect(kind.error).toMatchObject({ code: 'UNKNOWN_KIND', details: { nearest: 'tenant' } });
    });

    it('name the exceeded limit of a request, a record, a key or labels', async () => {
      const { wire } = bench();
      const assign = { ...resource, node: 'n' };
      const large = (bytes: number) => ({ note: 'x'.repeat(bytes) });
      const body = { data: { ...assign, labels: large(262_144) } };
      const request = await wire.command('AssignResource', body);
      expect(request.error).toMatchObject({
        code: 'TOO_LARGE',
        details: { limit: 'requestBytesMax', max: 262_144 },
      });
      const shards = Array.from({ length: 1_500 }, (_, at) => ({
        shardId: `shard-${at}`,
        start: at,
        end: at === 1_499 ? 2 ** 32 : at + 1,
        node: 'node-of-some-length',
      }));
      const record = await wire.command('CreateShardMap', {
        data: { map: 'errors', keyspace: 'hash', shards },
      });
      expect(record.error).toMatchObject({
        code: 'TOO_LARGE',
        details: { limit: 'recordBytesMax' },
      });
      for (const data of [
        { ...assign, resourceId: 'x'.repeat(513) },
        { ...assign, labels: large(257) },
        { ...assign, labels: Object.fromEntries(shards.slice(0, 65).map((s) => [s.shardId, ''])) },
      ]) {
        const { error } = await wire.command('AssignResource', { data });
        expect(error).toMatchObject({ code: 'INVALID_ARGUMENT' });
        expect(error?.message).toMatch(/Max/);
      }
    });

    it('report the earliest available position after log compaction', async () => {
      const { wire, cluster } = bench();
      // Write more than METAD_SNAPSHOT_ENTRIES to one partition, so that its log is compacted.
      const data = { ...resource, tenantId: 'compacted' };
      for (let round = 0; round < 8; round += 1) {
        const sent = Array.from({ length: 50 }, (_, at) =>
          wire.done('AssignResource', { ...data, resourceId: `r${at}`, node: `n${round}` }),
        );
        await Promise.all(sent);
      }
      const { partition } = await eventually('a compacted partition', async () =>
        (await cluster.partitions('n1')).find(isCompacted),
      );
      const { error } = await wire.ask('admin.n1.log.read', { partition, from: 1, limit: 1 });
      expect(error).toMatchObject({
        code: 'POSITION_COMPACTED',
        details: { available: expect.stringMatching(`^m1\\.\\w+\\.${partition}\\.[1-9]`) },
      });
    });
  });

  describe('a node with restrictive settings', () => {
    it('rejects commands beyond its in-flight limit with OVERLOADED', async () => {
      const { wire } = bench().narrow;
      const answers = await Promise.all(
        Array.from({ length: 60 }, (_, at) => {
          const data = { ...resource, resourceId: `r${at}`, node: 'n' };
          return wire.askOnce('cmd.prod.AssignResource', { commandId: randomUUID(), data });
        }),
      );
      const refused = answers.flatMap(({ error }) => (error === null ? [] : [error]));
      expect(refused.length).toBeGreaterThan(0);
      for (const error of refused) {
        expect(error).toMatchObject({ code: 'OVERLOADED', details: { retryAfterMs: 100 } });
        expect(error.message).toMatch(/inFlightPerPartitionMax/);
      }
      expect(answers.length - refused.length).toBeGreaterThan(0);
    });

    it('enforces its configured request size limit', async () => {
      const { wire } = bench().narrow;
      const { error } = await wire.query('GetTenant', { params: { tenantId: 'x'.repeat(3_000) } });
      expect(error).toMatchObject({ code: 'TOO_LARGE', details: { max: 2_048 } });
    });

    it('answers lookups without a database, and rejects lists permanently', async () => {
      const { wire } = bench().narrow;
      const { error } = await wire.askOnce('query.prod.ListTenants', { params: {} });
      expect(error).toMatchObject({
        code: 'RULE_VIOLATED',
        retryable: false,
        message: expect.stringContaining('no projection database'),
        details: { rule: 'projection-database' },
      });
      const params = { tenantId: 'nobody' };
      expect((await wire.query('GetTenant', { params })).error?.code).toBe('NOT_FOUND');
    });

    it('authenticates and authorizes HTTP requests, and rate-limits invalid tokens', async () => {
      const { wire, node, token } = bench().narrow;
      const body = { commandId: randomUUID(), data: { tenantId: 'x', cell: 'y' } };
      const path = 'commands/prod/PlaceTenant';
      const known = { authorization: `Bearer ${token}` };
      const ask = (headers: Record<string, string>) =>
        overHttp(wire, node.http, path, body, headers);
      expect((await ask({})).error?.code).toBe('UNAUTHENTICATED');
      expect((await ask(known)).error?.code).toBe('FORBIDDEN');
      const looked = { params: { tenantId: 'nobody' } };
      const found = await overHttp(wire, node.http, 'queries/prod/GetTenant', looked, known);
      expect(found.error?.code).toBe('NOT_FOUND');
      const codes = new Set<string>();
      for (let attempt = 0; attempt < 25; attempt += 1) {
        codes.add((await ask({ authorization: `Bearer guess-${attempt}` })).error?.code ?? '');
      }
      expect([...codes]).toEqual(['UNAUTHENTICATED', 'RATE_LIMITED']);
    });
  });
}

const isCompacted = (one: DescribedPartition): boolean =>
  one.partition > 0 && (one as unknown as { firstIndex: number }).firstIndex > 1;

/** Defines the tests that suspend a quorum of nodes. They must run last. */
export function lostQuorumChapter(bench: () => Bench): void {
  const leaderOf = async (partition: number): Promise<string> => {
    const { leader } = (await bench().cluster.partitions('n1'))[partition] ?? {};
    return leader ?? '';
  };

  describe('a follower', () => {
    it('names the leader in its NOT_LEADER error', async () => {
      const { wire, cluster } = bench();
      await eventually('a refusal that names the leader', async () => {
        const leader = await leaderOf(1);
        const [other = '', to] = cluster.nodes.filter((node) => node !== leader);
        const asked = { partition: 1, to, forwarded: true };
        const { error } = await wire.askOnce(`admin.${other}.partition.transfer`, asked);
        return error?.code === 'NOT_LEADER' && error.details['leader'] === leader;
      });
    });
  });

  describe('without a quorum', () => {
    it('a command fails with OUTCOME_UNKNOWN if a leader accepted it, otherwise with NO_LEADER', async () => {
      const { wire, cluster, http } = bench();
      const pidOf = async (node: string): Promise<number> =>
        (await cluster.admin<{ pid: number }>(node, 'node.describe')).pid;
      // An isolated leader soon steps down. Retry if it did so before the command arrived.
      await eventually('a command that a leader took when it was alone', async () => {
        const leader = await leaderOf(1);
        const others = cluster.nodes.filter((node) => node !== leader);
        const address = http[cluster.nodes.findIndex((node) => node === leader)] ?? '';
        const command = await ofPartition(1);
        return whileStopped(await Promise.all(others.map(pidOf)), async () => {
          const unknown = await wire.askOnce('p.1.cmd', command);
          if (unknown.error?.code !== 'OUTCOME_UNKNOWN') return false;
          // No node subscribes to the leader's subject now, which NATS reports immediately.
          await expect(wire.askOnce('p.1.cmd', command)).rejects.toThrow(/no responders/i);
          const { commandId, data } = command;
          const body = { commandId, data };
          const later = await overHttp(wire, address, 'commands/prod/PlaceTenant', body);
          return later.error?.code === 'NO_LEADER' && later.error.details['leader'] === null;
        });
      });
    });
  });
}

/** Returns a command whose key hashes to `partition`, by the rule in the contract. */
async function ofPartition(partition: number): Promise<Fields> {
  await loadKeyHashFunction();
  const isHere = (tenantId: string): boolean => {
    const point = getPrefixPartitionKey(`tenants/${tenantId}/resources`);
    return 1 + Math.floor((point / 2 ** 31) * partitions) === partition;
  };
  const tenantId = Array.from({ length: 99 }, (_, at) => `lost-${at}`).find(isHere);
  const data = { tenantId, cell: 'x' };
  return { namespace: 'prod', command: 'PlaceTenant', commandId: randomUUID(), data };
}

import { describe, expect, it } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import type { Operator, Row } from './operator.js';

export function projectionsChapter(operator: () => Operator): void {
  const metactl: Operator['metactl'] = (...args) => operator().metactl(...args);
  const json: Operator['json'] = (...args) => operator().json(...args);
  const stateOf = (jobId: string, state: string): Promise<Row> =>
    eventually(`job ${jobId} is ${state}`, async () => {
      const job = await operator().cluster.admin<Row>('n2', 'job.show', { jobId });
      return job['state'] === state && job;
    });
  /** Runs a projection subcommand that starts a job on n2, and returns the job id. */
  const begin = async (...args: string[]): Promise<string> =>
    String(((await json('projection', ...args, '--node', 'n2')) as Row)['jobId']);

  describe('metactl job and projection', () => {
    it('build a new version beside the live one, activate it, and roll back', async () => {
      const jobId = await begin('rebuild', 'resource', '--no-activate', '--detach');
      await stateOf(jobId, 'ready');
      expect(await json('job', 'show', jobId, '--node', 'n2')).toMatchObject({
        jobId,
        kind: 'rebuild',
        projection: 'resource',
        state: 'ready',
      });
      const listed = (await json('job', 'list')) as Row[];
      expect(listed).toEqual([expect.objectContaining({ node: 'n2', jobId, state: 'ready' })]);
      expect(await begin('activate', 'resource')).toBe(jobId);
      await stateOf(jobId, 'done');
      const allHave = (wanted: number): Promise<unknown> =>
        eventually(`all nodes have version ${wanted}`, async () => {
          const rows = (await json('projection', 'list')) as Row[];
          const found = rows.filter(({ name }) => name === 'resource');
          return found.length === 3 && found.every(({ version }) => version === wanted);
        });
      await allHave(2);
      expect(await metactl('projection', 'rollback', 'resource', '--node', 'n2')).toMatchObject({
        code: 0,
        out: expect.stringMatching(/state +done\n.*in use +the earlier version\n/s),
      });
      await allHave(1);
      const verified = await stateOf(await begin('verify', 'resource'), 'done');
      expect(verified['report']).toMatchObject({ verification: { equal: true } });
      expect(await metactl('projection', 'activate', 'resource', '--node', 'n2')).toMatchObject({
        code: 4,
        err: expect.stringMatching(/NOT_FOUND: no version of resource is ready/),
      });
    });

    it('return once a new version is ready, and print how to activate it', async () => {
      const left = await metactl('projection', 'rebuild', 'resource', '--no-activate');
      expect(left.code).toBe(0);
      // The nodes share their tables, so one node rebuilds them for all.
      const activate = ['projection', 'activate', 'resource', '--node', 'n1'];
      expect(left.err).toBe(`to activate the new version: metactl ${activate.join(' ')}\n`);
      expect(await metactl(...activate)).toMatchObject({ code: 0 });
    });

    it('verify a projection, and fail if rows differ or an index is missing', async () => {
      const verify = (name: string) => metactl('projection', 'verify', name, '--node', 'n2');
      expect(await verify('resource')).toMatchObject({ code: 0 });
      const tableOf = async (name: string): Promise<string> => {
        const [live] = await operator().cluster.rows(
          'n2',
          `SELECT version FROM projection_version WHERE projection = '${name}' AND state = 'live'`,
        );
        return `${name}_v${String((live as Row)['version'])}`;
      };
      const [resource, history] = [await tableOf('resource'), await tableOf('history')];
      const indexes = `SELECT indexname AS name FROM pg_indexes WHERE tablename = '${resource}'
        AND schemaname = current_schema() AND indexdef LIKE '%gin (labels)'`;
      const [labels] = (await operator().cluster.rows('n2', indexes)) as Row[];
      await operator().cluster.rows('n2', `DROP INDEX "${String(labels?.['name'])}"`);
      const lacking = await verify('resource');
      expect([lacking.code, lacking.out]).toEqual([7, expect.stringContaining('CREATE INDEX')]);
      expect(await metactl('projection', 'rebuild', 'resource', '--node', 'n2')).toMatchObject({
        code: 0,
      });
      expect(await verify('resource')).toMatchObject({ code: 0 });
      const tamper = `UPDATE ${history} SET actor = 'nobody' WHERE record_id = 'acme/db-7'`;
      await operator().cluster.rows('n2', tamper);
      const tampered = await verify('history');
      expect([tampered.code, tampered.out]).toEqual([
        7,
        expect.stringMatching(/acme\/db-7.*actor/),
      ]);
      expect(await metactl('projection', 'rebuild', 'history', '--node', 'n2')).toMatchObject({
        code: 0,
      });
      expect(await verify('history')).toMatchObject({ code: 0 });
    });

    it('pause, resume and cancel a job', async () => {
      const jobId = await begin('rebuild', 'resource', '--throttle', '1', '--detach');
      expect(await metactl('job', 'pause', jobId, '--node', 'n2')).toMatchObject({ code: 0 });
      await stateOf(jobId, 'paused');
      expect(await metactl('job', 'resume', jobId, '--node', 'n2')).toMatchObject({ code: 0 });
      await stateOf(jobId, 'running');
      // Any node forwards the cancellation to the node that runs the job.
      const cancelled = (await json('job', 'cancel', jobId)) as Row[];
      expect(cancelled).toEqual([expect.objectContaining({ node: 'n2', state: 'cancelled' })]);
      await stateOf(jobId, 'cancelled');
      const nobodys = '0199d3a0-0000-7000-8000-000000000000';
      expect(await metactl('job', 'show', nobodys)).toMatchObject({
        code: 4,
        err: expect.stringMatching(/NOT_FOUND: no job/),
      });
    });

    it('pause and resume a projection', async () => {
      await json('projection', 'pause', 'resource');
      for (let at = 0; at < 12; at += 1) await operator().assign('lagging', `node-${at}`);
      const table = await metactl('projection', 'list', '--node', 'n3');
      expect(table.out).toMatch(/resource +\d +paused .*paused by an operator/);
      const lag = ['check', 'lag', '--max-entries', '5'];
      const late = await eventually('n3 has what its projection lacks', async () => {
        const run = await metactl(...lag);
        return /^degraded: .*n3: projection resource is \d+ entries/.test(run.out) && run;
      });
      expect(late.code).toBe(7);
      await json('projection', 'resume', 'resource');
      await eventually('nothing lags', async () => (await metactl(...lag)).out === 'ok: lag\n');
    });
  });

  describe('metactl schema', () => {
    it('prints the SQL for a DBA, and adopts tables only with --yes', async () => {
      const printed = await metactl('schema', 'print', '--role', 'metad_node');
      expect(printed).toMatchObject({ code: 0, err: '' });
      expect(printed.out).toMatch(/^CREATE TABLE "?resource_v1.*^GRANT .*metad_node/ms);
      const adopt = ['schema', 'adopt', '--node', 'n1'];
      expect(await metactl(...adopt)).toMatchObject({
        code: 1,
        err: expect.stringMatching(/Take over the tables .* Pass --yes to confirm/),
      });
      expect(await metactl(...adopt, '--yes')).toMatchObject({ code: 0 });
      expect(await json('projection', 'list')).toHaveLength(21);
    });
  });

  describe('metactl dead-letter', () => {
    it('lists dead letters, retries them, and skips them in order', async () => {
      expect(await metactl('dead-letter', 'list')).toMatchObject({
        code: 0,
        err: 'nothing found\n',
      });
      await park(operator(), 'a', [1, 2]);
      await park(operator(), 'b', [1, 2]);
      const letters = (await json('dead-letter', 'list')) as Row[];
      expect(letters).toHaveLength(4);
      const act = (verb: string, at: number): string[] => [
        'dead-letter',
        verb,
        String(letters[at]?.['id']),
        '--node',
        'n1',
      ];
      expect(await json(...act('show', 0))).toMatchObject({
        recordKey: 'lost/a',
        reason: 'refused by the suite',
        state: 'waiting',
      });
      expect(await json(...act('retry', 0))).toEqual({ retried: 2 });
      const sql = "SELECT node FROM resource WHERE tenant_id = 'lost'";
      expect(await operator().cluster.rows('n1', sql)).toEqual([{ node: 'node-2' }]);
      // The later change of a record cannot be skipped before the earlier one.
      expect(await metactl(...act('skip', 3))).toMatchObject({
        code: 4,
        err: expect.stringMatching(/RULE_VIOLATED.*older dead letters/),
      });
      expect(await json(...act('skip', 2))).toEqual({ skipped: 1 });
      expect(await metactl(...act('retry', 2))).toMatchObject({
        code: 4,
        err: expect.stringMatching(/was skipped already/),
      });
      // The next change of the same record is then retried automatically.
      await eventually('the later change is in the table', async () => {
        const rows = await operator().cluster.rows('n1', `${sql} AND resource_id = 'b'`);
        return (rows as Row[])[0]?.['node'] === 'node-2';
      });
      expect(await metactl('dead-letter', 'show', '999999')).toMatchObject({ code: 4 });
    });
  });
}

/** Inserts dead letters directly, because no handler in this build rejects a change. */
async function park(
  { cluster }: Operator,
  resourceId: string,
  versions: readonly number[],
): Promise<void> {
  const entry = {
    partition: 1,
    index: 1,
    term: 1,
    time: 1,
    commandId: null,
    command: null,
    actor: null,
    reason: null,
    rejected: null,
  };
  for (const version of versions) {
    const about = { kind: 'resource', namespace: 'prod', key: `lost/${resourceId}` };
    const value = { tenantId: 'lost', resourceId, node: `node-${version}`, labels: {} };
    const after = {
      ...about,
      version,
      fence: null,
      value,
      createdAt: 1,
      updatedAt: 1,
      index: 1,
      expiresAt: null,
    };
    const change = { type: 'ResourceAssigned', ...about, data: value, before: null, after };
    await cluster.rows(
      'n1',
      `INSERT INTO projection_dead_letter
        (projection, version, partition, index, kind, namespace, record_key,
          entry, change, reason)
      SELECT 'resource', version, 1, 1, 'resource', 'prod', '${about.key}',
        '${JSON.stringify(entry)}', '${JSON.stringify(change)}', 'refused by the suite'
      FROM projection_version WHERE projection = 'resource' AND state = 'live'`,
    );
  }
}

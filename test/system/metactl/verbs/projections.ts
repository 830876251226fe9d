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
}

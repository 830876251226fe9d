import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { startBroker, type EmbeddedBroker } from '../../../tools/dev-cluster/index.js';
import { FakeService } from '../../fixtures/cli/fake-service.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { testPort } from '../../fixtures/ports.js';

// Checks --retries and --quiet against nodes whose outcomes the test chooses.

let broker: EmbeddedBroker;
let service: FakeService;

const RETRIES = ['--retries', '2', '--retry-pause', '0'];
const metactl = (...args: string[]) => runMetactl(broker.url, [...args, ...RETRIES]);
const retriesIn = (err: string) => err.match(/retry \d of 2/g) ?? [];

beforeAll(async () => {
  broker = await startBroker();
});
afterAll(() => broker.close());
beforeEach(async () => {
  service = await FakeService.open(broker.url);
});
afterEach(() => service.close());

describe('projection verify', () => {
  /** Gives each node's successive verifications an outcome. Any further one is `equal`. */
  function script(outcomes: Record<string, ('equal' | 'differs' | 'unavailable')[]>) {
    service.admin.set('projection.list', () => ({ items: [{ name: 'resource' }] }));
    service.admin.set('projection.verify', (node) => {
      const outcome = outcomes[node]?.shift() ?? 'equal';
      if (outcome === 'unavailable') throw new MetadError('RESTORING', 'no database');
      return { jobId: outcome };
    });
    service.admin.set('job.show', (node, { jobId }) => {
      const equal = jobId === 'equal';
      const differences = equal ? [] : [{ key: 'acme/db-1' }];
      const verification = { version: 1, equal, partitions: [], differences, missingIndexes: [] };
      return { jobId, node, projection: 'resource', state: 'done', report: { verification } };
    });
  }
  const verify = (...flags: string[]) => metactl('projection', 'verify', '--all', ...flags);

  it('is repeated after a failure, whose cause stays visible', async () => {
    script({ n2: ['unavailable'] });
    expect(await verify('--quiet')).toEqual({
      code: 0,
      out: 'ok: 3 of 3 verifications have passed\n',
      err: 'warning: could not verify resource on n2: no database; retry 1 of 2 in 0 s\n',
    });
  });

  it('prints one document and exits as without retries when the last one fails', async () => {
    script({ n2: ['unavailable', 'unavailable', 'unavailable'] });
    const { code, out, err } = await verify();
    expect([code, retriesIn(err).length]).toEqual([5, 2]);
    expect(JSON.parse(out)).toMatchObject({ ok: false, jobs: [{}, { state: 'failed' }, {}] });
  });

  it('is not repeated after a difference', async () => {
    script({ n1: ['differs'] });
    const { code, out, err } = await verify('--quiet', '-o', 'json');
    expect([code, err]).toEqual([7, '']);
    expect(JSON.parse(out)).toMatchObject({ ok: false, jobs: [{ node: 'n1' }] });
  });

  it('is not repeated after a difference even if another node has failed', async () => {
    script({ n1: ['differs'], n2: ['unavailable'] });
    const { code, out, err } = await verify('--quiet');
    expect([code, err]).toEqual([5, '']);
    expect(out).toMatch(/DIFFERS\n.*acme\/db-1/);
    expect(out).toContain(
      'could not verify resource on n2: no database\nfailed: 1 of 3 verifications have passed\n',
    );
  });

  it('rejects the flags for one projection', async () => {
    expect(await metactl('projection', 'verify', 'resource')).toMatchObject({ code: 1, out: '' });
  });
});

describe('check digest', () => {
  /** Changes the replicas that n3 reports. */
  function reportOnN3(change: (item: { partition: number }) => object) {
    const original = service.admin.get('partition.describe');
    service.admin.set('partition.describe', (node, body) => {
      const { items } = original(node, body) as { items: { partition: number }[] };
      return { items: items.map((item) => ({ ...item, ...(node === 'n3' && change(item)) })) };
    });
  }

  it('is repeated if it could not compare a partition', async () => {
    let reports = 0;
    reportOnN3(({ partition }) => (partition === 2 && ++reports <= 20 ? { appliedIndex: 39 } : {}));
    const { code, out, err } = await metactl('check', 'digest');
    expect([code, out, retriesIn(err).length]).toEqual([0, 'ok: digest\n', 1]);
  });

  it('is not repeated after a difference even if it could not compare another partition', async () => {
    reportOnN3(({ partition }) => (partition === 2 ? { appliedIndex: 39 } : { digest: 'other' }));
    expect(await metactl('check', 'digest')).toMatchObject({
      code: 7,
      out: expect.stringContaining('partition 1: replicas at the same index differ'),
      err: expect.not.stringContaining('retry'),
    });
  });
});

describe('backups', () => {
  let folder: string;
  beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'metad-job-retries-'))));
  afterEach(() => rmSync(folder, { recursive: true }));

  it('are repeated while the broker is unreachable', async () => {
    const url = `nats://127.0.0.1:${await testPort()}`;
    const { code, err } = await runMetactl(url, ['backup', 'create', folder, ...RETRIES]);
    expect([code, retriesIn(err).length]).toEqual([2, 2]);
  });

  it('are not verified again if there is none', async () => {
    const { code, err } = await metactl('backup', 'verify', folder);
    expect([code, retriesIn(err)]).toEqual([4, []]);
  });
});

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { startBroker } from '../../../tools/dev-cluster/index.js';
import type { EmbeddedBroker } from '../../../tools/dev-cluster/index.js';
import { FakeService } from '../../fixtures/cli/fake-service.js';
import { runMetactl, type MetactlRun } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';

// Checks that each flag does what its help says, and that no subcommand offers an unusable flag.

let broker: EmbeddedBroker;
let service: FakeService;

const metactl = (...args: string[]): Promise<MetactlRun> => runMetactl(broker.url, args);
const helpOf = async (...verb: string[]): Promise<string> => {
  const run = await metactl(...verb, '--help');
  // Commander breaks long descriptions into lines.
  return run.out.replace(/\s+/g, ' ');
};

beforeAll(async () => {
  broker = await startBroker();
});
afterAll(() => broker.close());
beforeEach(async () => {
  service = await FakeService.open(broker.url);
});
afterEach(() => service.close());

describe('metactl --help', () => {
  it('lists every command under a task, and only examples whose flags exist', async () => {
    const { out } = await metactl('--help');
    expect(out).toMatch(/^Read records:\n {2}get +print a record$/m);
    expect(out).not.toMatch(/^Commands:/m);
    for (const line of out.match(/(?<=^ {2}metactl ).*/gm)!) {
      const words = line.split(' ');
      const help = await helpOf(...words);
      expect(help).toContain(`Usage: metactl ${words[0]}`);
      for (const flag of words.filter((word) => word.startsWith('-')))
        expect(help).toContain(` ${flag}`);
    }
  });
});

describe('metactl history', () => {
  it('shows every version across several pages', async () => {
    service.history = Array.from({ length: 1_100 }, (_, at) => ({
      type: 'ResourceAssigned',
      validFrom: `t${at}`,
      record: { version: at + 1 },
    }));
    service.pageItemsMax = 970;
    const run = await metactl('history', 'resource', 'db-1', '-n', 'prod', '-o', 'json');
    const rows = JSON.parse(run.out) as { record: { version: number } }[];
    expect(run.code).toBe(0);
    expect(rows.map(({ record }) => record.version)).toEqual(
      Array.from({ length: 1_100 }, (_, at) => at + 1),
    );
  });

  it('treats the kind "service" as an alias of "instance"', async () => {
    const run = await metactl('history', 'service', 'api/i-1', '-n', 'prod');
    expect(run.code).toBe(0);
    await metactl('as-of', 'services', 'api/i-1', '-n', 'prod', '--at', 'm1.a.1.1');
    expect(service.asked).toMatchObject([
      { name: 'GetHistory', body: { params: { kind: 'instance', id: 'api/i-1' } } },
      { name: 'GetAsOf', body: { params: { kind: 'instance' } } },
    ]);
    await metactl('watch', '-n', 'prod', '--kind', 'service');
    expect(service.asked[2]).toMatchObject({
      name: 'watch',
      body: { filter: { kind: 'instance' } },
    });
  });
});

describe('metactl query', () => {
  beforeEach(() => {
    for (let at = 0; at < 5; at += 1) {
      const data = { tenantId: 'acme', resourceId: `db-${at}` };
      service.records.set(`prod/acme/db-${at}`, { version: 1, data });
    }
  });

  it('prints a cursor when there are more rows, and continues from it', async () => {
    const query = ['query', 'ListResources', '-n', 'prod', '--limit', '3'];
    const first = await metactl(...query);
    expect(first.out.trim().split('\n')).toHaveLength(4);
    expect(first).toMatchObject({ code: 0, err: 'to see the next page, add --cursor 3\n' });
    const rest = await metactl(...query, '--cursor', '3');
    expect(rest).toMatchObject({ code: 0, err: '', out: expect.stringMatching(/db-3[^]*db-4/) });
  });
});

describe('--timeout', () => {
  const assign = ['cmd', 'AssignResource', '-n', 'prod', '--set', 'tenantId=a', 'resourceId=b'];

  it('limits the total time of a command, including retries', async () => {
    service.treatment = () => 'lose';
    // Without --timeout, the client retries every 2.5 s for 30 s.
    const lost = await eventually('a command that was sent within its time', async () => {
      const run = await metactl(...assign, '--timeout', '500');
      return service.log.length > 0 && run;
    });
    expect(lost).toMatchObject({ code: 6, err: expect.stringMatching(/--command-id/) });
    expect(service.log).toHaveLength(1);
    const env = { METAD_SUBJECT_PREFIX: 'nobody.v1' };
    const dead = await runMetactl(broker.url, [...assign, '--timeout', '500'], env);
    expect(dead).toMatchObject({ code: 2, err: expect.stringMatching(/is a node running there/) });
  });

  it('limits each request of metactl bench', async () => {
    service.treatment = () => 'lose';
    const flags = ['--seconds', '1', '--outstanding', '1', '--timeout', '300', '-o', 'json'];
    const { out } = await metactl('bench', ...flags);
    expect(JSON.parse(out)).toMatchObject({ done: 0, retries: 0 });
  });

  it.each([
    ['watch', '-n', 'prod'],
    ['import', 'file.ndjson'],
  ])('is not offered by %s, which has no use for it', async (...verb) => {
    const run = await metactl(...verb, '--timeout', '500');
    expect(run).toMatchObject({ code: 1, err: expect.stringMatching(/unknown option/) });
  });
});

describe('--node', () => {
  it.each([
    ['cluster', 'status'],
    ['node', 'list'],
    ['partition', 'list'],
    ['check', 'health'],
    ['check', 'lag'],
    ['check', 'digest'],
    ['node', 'drain', 'n1'],
    ['node', 'undrain', 'n1'],
    ['node', 'log-level', 'n1', 'info'],
  ])('is not offered by %s %s, which selects the nodes itself', async (...verb) => {
    const run = await metactl(...verb, '--node', 'n9');
    expect(run).toMatchObject({ code: 1, out: '', err: expect.stringMatching(/unknown option/) });
  });

  it.each([
    ['partition', 'describe', '1'],
    ['projection', 'list'],
    ['projection', 'status', 'resource'],
    ['audit', 'list'],
    ['audit', 'verify'],
    ['job', 'list'],
  ])('is an error with %s %s when that node does not answer', async (...verb) => {
    const run = await metactl(...verb, '--node', 'n9');
    expect(run).toMatchObject({ code: 2, out: '', err: expect.stringMatching(/node n9 does not/) });
  });

  it('queries only the given node', async () => {
    service.admin.set('projection.list', (node) => ({ items: [{ name: `on-${node}` }] }));
    const run = await metactl('projection', 'list', '--node', 'n2', '-o', 'json');
    expect(JSON.parse(run.out)).toEqual([{ node: 'n2', name: 'on-n2' }]);
  });
});

describe('the help of metactl', () => {
  it('offers _all only for subcommands that can query every namespace', async () => {
    for (const verb of ['list', 'history', 'query', 'export']) {
      expect(await helpOf(verb)).toContain('_all selects all namespaces');
    }
    for (const verb of ['get', 'resolve', 'as-of']) {
      expect(await helpOf(verb)).not.toContain('_all');
    }
  });

  it('describes the id format and the accepted time formats', async () => {
    expect(await helpOf('get')).toContain('<tenant>/<resource>');
    const history = await helpOf('history');
    expect(history).toContain('<tenant>/<resource>');
    expect(history).toMatch(
      /--from <moment> start of the range: an ISO 8601 time or a log position/,
    );
    expect(history).toMatch(/--to <moment> end of the range: an ISO 8601 time or a log position/);
    expect(await helpOf('job', 'list')).not.toContain('backup');
  });
});

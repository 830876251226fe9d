import {
  appendFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { retryMetactl } from '../../fixtures/cli/metactl-retries.js';
import { runMetactl, startMetactl } from '../../fixtures/cli/metactl.js';
import { generateFieldKey } from '../../fixtures/cluster/field-keys.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { DEFAULT_LAYOUT } from '../../fixtures/cluster/test-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { missingS3Server, startS3Server } from '../../fixtures/s3-server.js';
import { startGeneratedBroker } from '../../fixtures/secured/generated-broker.js';
import { TenantBroker } from '../../fixtures/secured/tenant-broker.js';

// Runs every metactl command in docs/operations, also those within sentences, as the user that
// security.md names for it. The broker must deny nothing, and metactl must print no false warning.

const root = join(import.meta.dirname, '../../..');
const readGuide = (page) => readFileSync(join(root, 'docs/operations', page), 'utf8');

/** These pages run first and last. They need the first table, remove history, or lose nodes. */
const FIRST = ['rebuild.md'];
const LAST = ['runbook.md', 'retention.md', 'members.md', 'backup-and-recovery.md'];
/** These pages need machines, an application with a read model, or an earlier release, which other suites have. */
const ELSEWHERE = ['production.md', 'maintenance.md', 'read-models.md', 'upgrading.md'];
const OTHERS = readdirSync(join(root, 'docs/operations')).filter(
  (page) => ![...FIRST, ...LAST, ...ELSEWHERE].includes(page),
);

/** The page on backups begins with the emergencies, which need a backup and lose nodes. */
const inRunningOrder = (guide) => guide.replace(/^([^]*)(\n## Back up\n[^]*)$/, '$2$1');

const COMMAND =
  /`metactl\s([^`]+)`|\bmetactl (.+?)(?: > (\S+))?(?: +# (?:exits with code (\d)|.*)$| &&|$)/gm;

/** The whole command lines for those that a sentence abbreviates, or that would ask a question. */
const COMPLETIONS = {
  'backup forget': '<location>',
  'backup status': '/backups/prod',
  'bucket remove': 'sites',
  'cluster report': '--file report.json',
  'delete --force': 'project acme/shop -n prod',
  edit: 'resource acme/db-1 -n prod',
  'job show': '<jobId>',
  'log dump': 'data/n3',
  'retention set --keep 30d': '--yes',
  'retention set --keep 30d --max-entries 5000000': '--yes',
  'retention trim --before 30d --wait': '--yes',
  'schema adopt': '--yes',
  undo: '-n prod --since 2h',
};

const PLACEHOLDERS = {
  '<node>': 'n2',
  '<partition>': '1',
  '<name>': 'resource',
  '<namespace>': 'prod',
  '<reader>': 'gateway',
  '<instance>': 'pod-7',
};

const PROJECT = {
  kind: 'project',
  about: 'A project',
  key: ['org', 'name'],
  fields: { plan: { type: 'text' }, token: { type: 'text', secret: true } },
  reconciled: true,
  finalizers: ['cleanup'],
};

function userFor(line) {
  for (const [, user, cell] of readGuide('security.md').matchAll(/^\| `(\w+)` +\| (.*)/gm)) {
    const commands = Array.from(cell.matchAll(/`(.+?)`/g), ([, command]) => command);
    if (commands.length === 0 || commands.some((one) => line.startsWith(`${one} `))) return user;
  }
  throw new Error(`security.md names no user for ${line}`);
}

const BROKERS = {
  async 'deploy/nats/metad.conf'(folder) {
    const broker = await TenantBroker.start(folder, { jetstream: true });
    return {
      url: broker.env.NATS_URL,
      login: { user: 'admin', pass: 'admin-password', inboxPrefix: '_INBOX._all' },
      envOf: (user) => (user === 'node' ? broker.env : { NATS_URL: broker.urlOf(user) }),
      close: () => broker.stop(),
    };
  },
  async 'metad init'(folder) {
    const { server, seedFile, login } = await startGeneratedBroker(folder, { jetstream: true });
    return {
      url: server.url,
      login: login('admin'),
      envOf: (user) => ({ NATS_NKEY: seedFile(user === 'ops' ? 'admin' : user) }),
      close: () => server.stop(),
    };
  },
};

let folder: string;
let cluster: TestCluster;
let broker;
let s3;
let reader;

/** What a guide tells its reader to do before a command, by the start of the command line. */
const PREPARATIONS = {
  'backup forget': () => expectClean('backup verify <location>'),
  'bucket remove': () => expectClean('bucket set sites --kind project -n prod'),
  'member add': () => void cluster.launch('n4'),
  async 'member remove'() {
    await eventually('n4 has the history', async () => {
      return (await run('check history --min-copies 4')).code === 0;
    });
  },
  async 'member replace'() {
    await cluster.kill('n3', 'n4');
    rmSync(cluster.disk('n3'), { recursive: true });
    cluster.launch('n3');
  },
  'log verify': () => cluster.stop('n3'),
  async 'cluster replicas 3 --dry-run'() {
    await cluster.start('n3');
    await cluster.settled();
  },
  async 'reader forget'() {
    reader = cluster.client.cache('project', { reader: 'gateway', instance: 'pod-7' });
    await eventually('the reader is registered', async () =>
      (await run('reader list')).out.includes('gateway'),
    );
  },
  'recover inspect': () => cluster.kill('n2', 'n3'),
  'secret rotate': () => appendFileSync(join(folder, 'keys'), `\n${generateFieldKey().line}`),
  edit: () => writeRecords(),
  async 'delete --all -n acme --dry-run'() {
    await cluster.client.in('acme').command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    await cluster.settled();
  },
};

async function writeRecords() {
  const resource = { tenantId: 'acme', resourceId: 'db-1', node: 'n1' };
  await cluster.client.command('AssignResource', resource, { meta: { actor: 'ann' } });
  const project = { org: 'acme', name: 'shop', plan: 'free', token: 'clear-token' };
  await cluster.client.command('PutProject', project);
  await cluster.settled();
}

/** Fills in a placeholder, moves a path into a temporary folder, or removes the shell's quotes. */
async function toArgument(word) {
  if (word === '<jobId>') return (await cluster.admin('_any', 'job.list')).items[0].jobId;
  if (word.startsWith('data/')) return cluster.disk(word.slice('data/'.length));
  if (/^\/|\.json$|^<location>$/.test(word)) return join(folder, word);
  return PLACEHOLDERS[word] ?? word.replaceAll("'", '');
}

async function run(line, extraEnv = {}) {
  const args = await Promise.all(line.split(' ').map(toArgument));
  const env = {
    ...broker.envOf(userFor(line)),
    ...s3.env,
    METAD_BACKUP_STAGING: join(folder, 'staging'),
    VISUAL: 'sed -i s/n1/n2/',
    ...extraEnv,
  };
  if (!line.startsWith('backup follow')) {
    return retryMetactl(args, (words) => runMetactl(broker.url, words, env));
  }
  const following = startMetactl(broker.url, args, env);
  await eventually('the first run has ended', () => following.text.out + following.text.err !== '');
  following.signal('SIGINT');
  return following.ended;
}

/** Runs a command, which must exit with `code`, without a denial or a warning. Returns its output. */
async function expectClean(line, { code = 0, env = {} } = {}) {
  const result = await run(line, env);
  const text = result.out + result.err;
  const denials = readFileSync(join(folder, 'nats.log'), 'utf8').match(/.*Violation.*/g);
  const warnings = text.match(/warning.*/gi);
  const expected = { line, text, code, denials: null, warnings: null };
  expect({ line, text, code: result.code, denials, warnings }).toEqual(expected);
  return result.out;
}

describeWith(missingNatsServer() ?? missingS3Server(), 'the operating guides', () => {
  describe.each(Object.keys(BROKERS))('with the users of %s', (source) => {
    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'metad-guides-'));
      writeFileSync(join(folder, 'keys'), generateFieldKey().line);
      writeFileSync(join(folder, 'project.json'), JSON.stringify(PROJECT));
      s3 = await startS3Server(folder, 'bucket');
      broker = await BROKERS[source](folder);
      cluster = await TestCluster.start({
        nodes: 3,
        database: true,
        broker: { ...broker, ...DEFAULT_NAMES },
        login: broker.login,
        env: {
          ...DEFAULT_LAYOUT,
          ...FREQUENT_SNAPSHOTS,
          ...broker.envOf('node'),
          METAD_INBOX_PREFIX: '_INBOX.{namespace}',
          METAD_FIELD_KEYS_FILE: join(folder, 'keys'),
        },
      });
      await expectClean('kind apply -f project.json');
      await cluster.jobsEnded();
    });

    afterAll(async () => {
      await s3?.stop();
      await cluster?.close();
      rmSync(folder, { recursive: true, force: true });
    });

    it('a secret can be revealed in the cluster and in a restore drill', async () => {
      const reveal = 'get project acme/shop -n prod --reveal';
      await writeRecords();
      expect(await expectClean(reveal)).toContain('clear-token');
      await expectClean('backup create /drill');
      const [, prefix] = /METAD_SUBJECT_PREFIX=(\S+)/.exec(readGuide('backup-and-recovery.md'));
      const env = {
        METAD_SUBJECT_PREFIX: prefix,
        METAD_CLUSTER: 'drill',
        DATABASE_SCHEMA: 'drill',
      };
      const flags = ['--cluster', 'drill', '--node', 'd1', '--data-dir', cluster.disk('d1')];
      const args = ['restore', join(folder, 'drill'), ...flags];
      const restore = new ProcessUnderTest(join(root, 'dist/src/main.js'), args, env);
      expect(await restore.exited()).toBe(0);
      await cluster.launch('d1', { members: ['d1'], env }).ready();
      expect(await expectClean('node list', { env })).toContain('d1');
      expect(await expectClean(reveal, { env })).toContain('clear-token');
      await cluster.stop('d1');
    });

    it.each([...FIRST, ...OTHERS, ...LAST])('the commands of %s exit as it says', async (page) => {
      const guide = inRunningOrder(readGuide(page));
      await writeRecords();
      for (const [, sql] of guide.matchAll(/^```sql\n(UPDATE[^`]+)/gm))
        await cluster.rows('n1', sql);
      const commands = [...guide.matchAll(COMMAND)];
      expect(commands).toHaveLength(guide.split(/\bmetactl\s/).length - 1);
      for (const [, inline, shown, outputFile, code = '0'] of commands) {
        const written = shown ?? inline.replace(/\s+/g, ' ');
        const line = `${written} ${COMPLETIONS[written] ?? ''}`.trim();
        await Object.entries(PREPARATIONS).find(([start]) => line.startsWith(start))?.[1]();
        const out = await expectClean(line, { code: Number(code) });
        if (outputFile) writeFileSync(await toArgument(outputFile), out);
      }
      await reader?.close();
    });
  });
});

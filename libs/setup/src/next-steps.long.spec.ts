import { execSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { TestSetup } from '../../../test/fixtures/cli/setup-folder.js';
import { describeWith, missingProgram } from '../../../test/fixtures/needs.js';
import { issueCertificate } from '../../../test/fixtures/secured/dated-certificates.js';

let folder: TestSetup;
beforeEach(() => void (folder = new TestSetup()));
afterEach(() => folder.close());

const KUBERNETES = { kubernetes: true, nodes: '3' } as const;
const BROKER = ['sh setup/install-broker.sh', 'systemctl reload nats-server'];
const inTurn = (operation, nodes = ['n1', 'n2', 'n3']) =>
  nodes.flatMap((node) => [
    `sh setup/nodes/${node}/install.sh`,
    `systemctl ${operation} metad@${node}`,
    `metactl node wait ${node} --context metad`,
  ]);
const done = (revision) => expect.stringMatching(new RegExp(`^metad setup done ${revision} `));
const checkOf = (revision) =>
  expect.stringMatching(new RegExp(`^metactl check setup \\S+ --revision ${revision} `));

describe('the steps that nobody has marked as done', () => {
  beforeEach(() => folder.init());

  it('stay when another change follows', () => {
    folder.begin('rotate node-key');
    const { commands, text } = folder.begin('add-application billing --namespace billing');
    expect(commands).toEqual([...BROKER, ...inTurn('reload'), done(3)]);
    expect(text).toContain('include those of earlier changes');
    expect(text).toContain(folder.read('setup/next-steps.txt'));
    expect(folder.begin('update').commands).toEqual(commands);
  });

  it('are dropped up to the revision that is marked', () => {
    folder.begin('rotate node-key');
    folder.begin('add-bucket sites');
    expect(folder.begin('done 2').commands).toEqual([...BROKER, done(3)]);
    const { commands, text } = folder.begin('done 3');
    expect([commands, text]).toEqual([[], expect.stringContaining('rotate node-key --step 2')]);
    expect(folder.begin('update').commands).toEqual([]);
  });

  it('keep the order in which the latest files can be installed', () => {
    folder.begin('update --backup-max-age 30h');
    expect(folder.begin('rotate node-key').commands).toEqual([
      ...BROKER,
      ...inTurn('restart'),
      done(3),
    ]);
  });

  it('keep the check before a revoking step', () => {
    folder.run('rotate node-key');
    folder.begin('rotate node-key --step 2');
    expect(folder.begin('add-bucket sites').commands).toEqual([checkOf(2), ...BROKER, done(4)]);
  });

  it('add a node with its latest files, and install nothing on one that was removed', () => {
    folder.begin('add-node n4=d.example.org');
    folder.begin('rotate admin-token');
    expect(folder.begin('remove-node n2').commands).toEqual([
      ...inTurn('reload', ['n1', 'n3']),
      'sh setup/nodes/n4/install.sh',
      'systemctl enable --now metad@n4',
      'systemctl restart metad@n4',
      'metactl member add n4 --wait --context metad',
      'metactl member remove n2 --wait --context metad',
      'systemctl disable --now metad@n2 metad-backup.timer metad-verify.timer',
      done(4),
    ]);
  });
});

it('lets Helm forget the values of all pending changes, unless they have come back', () => {
  folder.init(KUBERNETES);
  const setValues = (values) =>
    folder.replace('setup/setup.yaml', /^chartValues:.*(\n .*)*/m, `chartValues: ${values}`);
  setValues('{ a: 1, b: 1 }');
  folder.run('update');
  setValues('{}');
  folder.begin('update');
  setValues('{ b: 2 }');
  expect(folder.begin('update').commands[0]).toMatch(/values.yaml --set "a=null"$/);
});

describe.each([
  ['systemd', {}],
  ['Kubernetes', KUBERNETES],
])('a change for %s', (_, flags) => {
  beforeEach(() => folder.init(flags));
  const expectCheck = (line, revision) => {
    const { commands, text } = folder.run(line);
    expect(commands[0]).toEqual(checkOf(revision));
    expect(text).toContain('To revoke anyway');
  };
  const expectNoCheck = (line) => expect(folder.run(line).text).not.toContain('--revision');

  it.each(['node-key', 'jobs-key', 'admin-key', 'admin-token', 'application:app'])(
    'begins with the check in the step that revokes %s',
    (secret) => {
      expectNoCheck(`rotate ${secret}`);
      expectCheck(`rotate ${secret} --step 2`, 2);
    },
  );

  it('begins with the check when the nodes sign with a new secret, and when they drop the old one', () => {
    expectNoCheck('rotate node-secret field-key');
    expectCheck('rotate node-secret --step 2', 2);
    expectCheck('rotate node-secret --step 3', 3);
  });

  it('begins with the check if it removes a login, a password or a field key', () => {
    expectCheck('remove-application app', 1);
    expectCheck('rotate database-password', 2);
    folder.run('rotate field-key');
    folder.replace('setup/secrets.yaml', /(?<=^field-keys:\n).*\n/m, '');
    const { commands, text } = folder.run('update');
    expect(commands[0]).toEqual(checkOf(4));
    expect(text).toContain('Do not skip this check');
    expect(text).not.toContain('revoke anyway');
  });

  it('begins with the check if it removes an authority', () => {
    const [old, next] = ['old', 'next'].map((name) => issueCertificate(name).cert);
    const trust = (text) => (folder.write('ca.pem', text), `update --ca ${folder.root}/ca.pem`);
    expectNoCheck(trust(old));
    expectNoCheck(trust(old + next));
    expectCheck(trust(next), 3);
  });

  it('begins with the check even if the record is lost', () => {
    folder.run('rotate node-key');
    rmSync(join(folder.root, 'setup/written.json'));
    expectCheck('rotate node-key --step 2', 2);
  });

  it("checks with the administrator's old key while the brokers lack the new one", () => {
    const old = folder.read('setup/admin/admin.nk');
    const [check] = folder.run('rotate admin-key database-password').commands;
    const { nkey } = JSON.parse(folder.read(check.split(`--context ${folder.root}`)[1]));
    expect(folder.read(nkey.replace(folder.root, ''))).toBe(old);
    expect(folder.run('rotate admin-key --step 2').commands[0]).toMatch(/--context metad$/);
  });
});

it('checks for a fork before it replaces the Secrets', () => {
  folder.init(KUBERNETES);
  expect(folder.run('rotate field-key').commands[0]).toMatch(/check setup \S+ --copy-only /);
});

describe('the steps of a restore', () => {
  const restoreOf = ({ commands }) => commands.find((command) => command.includes(' restore '));

  it('name the current nodes, and install no node twice', () => {
    folder.init({ root: null, backup: '/mnt/old', 'jobs-node': 'n3' });
    folder.run('add-node n4=d.example.org');
    folder.run('remove-node n2');
    const install = (node) => [
      expect.stringMatching(/^npm install --prefix \/opt\/metad \S+server-\S+ \S+metactl-\S+$/),
      `sh setup/nodes/${node}/install.sh`,
    ];
    expect(folder.run('restore --backup /mnt/new').commands).toEqual([
      ...install('n3'),
      '/opt/metad/node_modules/.bin/metad restore /mnt/old --settings /etc/metad/n3.env --members n1,n3,n4',
      'systemctl enable --now metad@n3',
      ...['n1', 'n4'].flatMap((node) => [...install(node), `systemctl enable --now metad@${node}`]),
      'systemctl start metad-backup metad-verify metad-verify-full',
      'metactl check health --strict --context metad',
    ]);
    expect(folder.readSettings('setup/nodes/n3/metad/jobs.conf').METAD_BACKUP).toBe('/mnt/new');
  });

  it('can be printed again with another time, and give the restore the login of S3', () => {
    folder.init({ root: null, 'jobs-node': 'n1' });
    folder.begin('restore --backup s3://backups/metad-2');
    expect(restoreOf(folder.begin('restore --at 2026-12-22T11:58:00Z'))).toMatch(
      /^\(set -a; \. \/etc\/metad\/jobs.conf; .* restore s3:\/\/backups\/metad .* --at 2026-12-22T11:58:00Z\)$/,
    );
  });

  it('have no check, because no node runs', () => {
    folder.init({ 'jobs-node': 'n1' });
    folder.begin('rotate database-password');
    const { commands } = folder.run('restore --backup s3://new');
    expect(commands.slice(0, 2)).toEqual([expect.stringMatching(/^psql /), expect.any(String)]);
    expect(commands.join()).not.toContain('check setup');
  });

  describeWith(missingProgram('helm'), 'on Kubernetes', () => {
    it('give the chart a restore that it accepts', () => {
      folder.init({ ...KUBERNETES, nodes: '5', backup: '/backup/a,b' });
      const { commands } = folder.run('restore --backup /backup/new --at 2026-12-22T11:58:00Z');
      expect(commands.map((command) => command.split(' ', 2).join(' '))).toEqual([
        'kubectl delete',
        'kubectl apply',
        'helm upgrade',
        'kubectl create',
        'kubectl wait',
        'metactl check',
      ]);
      const flags = commands[2].replace(/.*(?=--values)|--wait --timeout 1h/g, '');
      const rendered = execSync(`helm template metad deploy/helm/metad ${flags}`, {
        stdio: 'pipe',
      });
      const members = 'metad-0,metad-1,metad-2,metad-3,metad-4';
      expect(String(rendered).replace(/[\\" ]/g, '')).toContain(
        `[restore,/backup/a,b,--node,metad-0,--members,${members},--at,2026-12-22T11:58:00Z]`,
      );
      expect(String(rendered)).toContain('data-restored-2-metad-0');
    });
  });

  it.each([
    ['restore --backup s3://new', 'name its node with --jobs-node'],
    ['restore --jobs-node n1', 'cannot continue the backup in s3://backups/metad;'],
    ['restore --jobs-node n1 --backup s3://backups/metad/2', 'a new place outside it'],
    ['restore --jobs-node n1 --from here', '--from must be an absolute path'],
    ['restore --jobs-node n1 --backup s3://new --at noon', '--at must be a time'],
  ])('are refused for %s', (line, message) => {
    folder.init();
    expect(() => folder.run(line)).toThrow(message);
  });
});

it('restarts several brokers in turn for a new account, and only for that', () => {
  folder.init({ broker: 'tls://nats-1:4222,tls://nats-2:4222' });
  expect(folder.run('add-application shop --namespace shop').commands).toEqual(BROKER);
  folder.begin('add-application billing --namespace billing --client-account BILLING');
  const { commands, text } = folder.run('add-bucket sites');
  expect(commands).toEqual([BROKER[0], 'systemctl restart nats-server']);
  expect(text).toContain('Restart them one at a time');
});

import { chmodSync, mkdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { TestSetup } from '../../../test/fixtures/cli/setup-folder.js';

let folder: TestSetup;
beforeEach(() => {
  folder = new TestSetup();
  folder.init();
  folder.install();
});
afterEach(() => folder.close());

function expectRefusal(message, options?) {
  const before = folder.readAll('etc');
  expect(() => folder.install(options)).toThrow(message);
  expect(folder.readAll('etc')).toEqual(before);
}

it('updates only the changed files, and keeps the former ones for root', () => {
  const [key, { ino }] = [
    folder.read('etc/metad/node.nk'),
    statSync(join(folder.root, 'etc/metad/n1.env')),
  ];
  expect(folder.install()).not.toContain('Replacing');
  folder.run('rotate node-key');
  const [, replaced] = /former ones are in \S+\/(etc\S+)\.$/m.exec(folder.install());
  expect(folder.read('etc/metad/node.nk')).toBe(folder.read('setup/nodes/n1/metad/node.nk'));
  expect(folder.readAll(replaced)).toEqual({ 'node.nk': key });
  expect(statSync(join(folder.root, replaced)).mode & 0o777).toBe(0o700);
  expect(statSync(join(folder.root, 'etc/metad/n1.env')).ino).toBe(ino);
});

it("never replaces another set-up's files", () => {
  folder.init({}, 'other');
  for (const flags of ['', '--replace'])
    expectRefusal('exists and differs, so nothing was installed', { folder: 'other', flags });
});

it('refuses an old copy of the folder', () => {
  folder.copy('copy');
  folder.run('rotate node-key');
  folder.install();
  expectRefusal('older than the installed one', { folder: 'copy' });
  folder.install({ folder: 'copy', flags: '--replace' });
  expect(folder.read('etc/metad/node.nk')).toBe(folder.read('copy/nodes/n1/metad/node.nk'));
});

describe('with two copies of the folder that each got a change', () => {
  const FORK = /have forked: each has its own change as revision 2.* id ([\da-f]+), .*--replace/;
  beforeEach(() => {
    folder.copy('copy');
    folder.run('rotate field-key');
    folder.install();
    folder.run('rotate admin-token', 'copy');
  });

  it('refuses the other copy whether its revision is the same, higher or lower', () => {
    expectRefusal(FORK, { folder: 'copy' });
    folder.run('rotate node-key', 'copy');
    expectRefusal(FORK, { folder: 'copy' });
    for (const secret of ['node-key', 'jobs-key']) folder.run(`rotate ${secret}`);
    folder.install();
    expectRefusal(FORK, { folder: 'copy' });
  });

  it('names the copy to go on with, and takes the other one with --replace', () => {
    const { id } = JSON.parse(folder.read('setup/revisions.json')).ancestors.at(-1);
    expectRefusal(`has the id ${id}`, { folder: 'copy' });
    folder.install({ folder: 'copy', flags: '--replace' });
    expect(folder.readAll('etc/metad')).toMatchObject(folder.readAll('copy/nodes/n1/metad'));
    expectRefusal(FORK);
  });

  it.each(['etc/metad/.installed/n1.ancestors', 'copy/nodes/n1/ancestors'])(
    'compares only the numbers without %s',
    (path) => {
      rmSync(join(folder.root, path));
      expect(folder.install({ folder: 'copy' })).toContain('Updated');
    },
  );

  it('ignores ancestors that a script of release 0.9 has left behind', () => {
    folder.write('etc/metad/.installed/n1.revision', '3\n');
    expectRefusal('older than the installed one', { folder: 'copy' });
  });
});

it('sees no fork in the same change of two copies, or in a copy that has moved', () => {
  folder.copy('copy');
  for (const name of ['setup', 'copy']) {
    folder.run('update --broker tls://nats-2', name);
    folder.install({ folder: name });
  }
  folder.run('rotate node-key', 'copy');
  expect(folder.install({ folder: 'copy' })).toContain('Updated');
});

it('warns of a copy that has lost its modes', () => {
  expect(folder.install()).not.toContain('warning');
  chmodSync(join(folder.root, 'setup/nodes/n1/metad/node.nk'), 0o644);
  expect(folder.install()).toMatch(/warning: all users may read .* chmod -R go= \S+n1\/metad/);
});

describe('on a machine with systemd', () => {
  /** Returns the calls with which the script switches timers and gives away directories. */
  const listCalls = (node, isEnabled = false) => {
    const standIns = `systemctl() { echo "systemctl $*"; [ "$1" != is-enabled ] || ${isEnabled}; }
      chown() { echo "chown $*"; }; id() { echo 4242; }`;
    const output = folder.install({ node, standIns }).replaceAll(folder.root, '');
    return output.match(/^(systemctl (en|dis)able|chown -R).*/gm) ?? [];
  };
  const TIMERS = '--now --quiet metad-backup.timer metad-verify.timer';
  beforeEach(() => {
    mkdirSync(join(folder.root, 'run/systemd/system'), { recursive: true });
    folder.write('backup/backup.json', '{}');
    folder.run(`update --backup ${folder.root}/backup`);
  });

  it('leaves the timers and the backup alone if the set-up names no node for the jobs', () => {
    expect(listCalls('n1', true)).toEqual([]);
    rmSync(join(folder.root, 'etc'), { recursive: true });
    expect(folder.install({ standIns: 'systemctl() { :; }' })).toContain('update --jobs-node n1');
  });

  it("takes over the backup on the jobs' machine, and enables the timers once", () => {
    folder.run('update --jobs-node n1');
    const takeOver = 'chown -R metad:metad /backup/';
    expect(listCalls('n1')).toEqual([takeOver, `systemctl enable ${TIMERS}`]);
    expect(listCalls('n1')).toEqual([takeOver]);
  });

  it('disables the timers when the jobs move to another machine', () => {
    folder.run('update --jobs-node n1');
    listCalls('n1');
    folder.run('update --jobs-node n2');
    expect(listCalls('n1', true)).toEqual([`systemctl disable ${TIMERS}`]);
  });

  it('fails if it cannot take over the backup', () => {
    folder.run('update --jobs-node n1');
    const standIns = 'chown() { [ "$1" != -R ]; }; id() { echo 4242; }';
    expect(() => folder.install({ standIns })).toThrow('The jobs cannot write to');
  });
});

it("keeps the machine's own settings through several updates", () => {
  folder.append('etc/metad/n1.env', '# Ours\nMETAD_ZONE=a');
  folder.replace('etc/metad/jobs.conf', 's3://backups/metad', 's3://edited');
  for (const broker of ['tls://nats-2', 'tls://nats-3']) {
    folder.run(`update --broker ${broker}`);
    folder.install();
    expect(folder.readSettings('etc/metad/n1.env')).toEqual({
      ...folder.readSettings('setup/nodes/n1/metad/n1.env'),
      METAD_ZONE: 'a',
    });
    expect(folder.readSettings('etc/metad/jobs.conf')).toMatchObject({
      NATS_URL: broker,
      METAD_BACKUP: 's3://edited',
    });
  }
  expect(folder.read('etc/metad/n1.env')).toContain('# Ours\n');
});

it('asks before it replaces a setting that was changed on both sides', () => {
  folder.replace('etc/metad/jobs.conf', 's3://backups/metad', 's3://edited\nAWS_REGION=eu');
  folder.run('update --backup s3://new');
  expectRefusal('have changed the same setting');
  folder.install({ flags: '--replace' });
  expect(folder.readSettings('etc/metad/jobs.conf')).toMatchObject({
    METAD_BACKUP: 's3://new',
    AWS_REGION: 'eu',
  });
});

it('drops no field key that only the machine has', () => {
  const key = Buffer.alloc(32, 7).toString('base64');
  folder.append('etc/metad/field-keys', `${key}\n`);
  expect(folder.install()).toContain('field-keys, which was edited on this machine');
  folder.run('rotate field-key');
  expectRefusal('copy the file over nodes/n1/metad/field-keys in the set-up');
  folder.write('setup/nodes/n1/metad/field-keys', folder.read('etc/metad/field-keys'));
  folder.run('update');
  folder.install({ flags: '--replace' });
  expect(folder.read('etc/metad/field-keys').trim().split('\n')).toEqual([
    expect.any(String),
    expect.any(String),
    key,
  ]);
});

it('takes over a directory for backups only if it is empty', () => {
  const contents = { 'new $volume': 'lost+found', shared: '.other' };
  const modes = Object.entries(contents).map(([name, entry]) => {
    const backup = join(folder.root, name);
    mkdirSync(join(backup, entry), { recursive: true });
    chmodSync(backup, 0o755);
    folder.replace('setup/setup.yaml', /^backup: .*/m, `backup: ${backup}`);
    folder.run('update');
    folder.install();
    return statSync(backup).mode & 0o777;
  });
  expect(modes).toEqual([0o700, 0o755]);
});

it('updates two nodes on one machine', () => {
  folder.install({ node: 'n2' });
  folder.run('update --broker tls://nats-2');
  for (const node of ['n1', 'n2']) folder.install({ node });
  for (const node of ['n1', 'n2'])
    expect(folder.readSettings(`etc/metad/${node}.env`).NATS_URL).toBe('tls://nats-2');
});

import { execFileSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { TestSetup } from '../../../test/fixtures/cli/setup-folder.js';
import { hashToken } from '@metad/settings/tokens-file.js';
import { generateKey, publicKeyOf } from './secrets.js';

const NODES = ['n1', 'n2', 'n3'];
const ofNodes = (file) => NODES.map((node) => `nodes/${node}/metad/${file}`);
const envOf = (node) => `setup/nodes/${node}/metad/${node}.env`;
const BROKER = ['sh setup/install-broker.sh', 'systemctl reload nats-server'];
const inTurn = (operation) =>
  NODES.flatMap((node) => [
    `sh setup/nodes/${node}/install.sh`,
    `systemctl ${operation} metad@${node}`,
    `metactl node wait ${node} --context metad`,
  ]);
const checkOf = (revision) =>
  expect.stringMatching(new RegExp(`^metactl check setup \\S+ --revision ${revision} `));
const withoutBroker = (paths) => paths.filter((path) => !path.includes('broker'));

let folder: TestSetup;
beforeEach(() => void (folder = new TestSetup()));
afterEach(() => folder.close());

describe('for systemd', () => {
  beforeEach(() => folder.init());

  it('changes no file of an unchanged set-up', () => {
    const before = folder.readAll();
    expect(folder.run('update').commands).toEqual([]);
    expect(folder.readAll()).toEqual(before);
  });

  it('adds and removes a node without touching the others', () => {
    const added = folder.begin('add-node n4=d.example.org');
    expect(added.changed.filter((path) => !path.startsWith('nodes/n4/'))).toEqual([]);
    expect(folder.readSettings(envOf('n4')).METAD_MEMBERS).toBe('n1,n2,n3');
    expect(added.commands).toEqual([
      'sh setup/nodes/n4/install.sh',
      'systemctl enable --now metad@n4',
      'metactl member add n4 --wait --context metad',
      expect.stringMatching(/^metad setup done 2 --folder \S+\/setup$/),
    ]);
    expect(folder.read('setup/next-steps.txt')).toContain('On d.example.org, as root:\n    sh ');
    folder.run('done 2');

    const removed = folder.run('remove-node n2');
    expect(removed.changed.filter((path) => !path.startsWith('nodes/n2/'))).toEqual([]);
    expect(() => statSync(join(folder.root, 'setup/nodes/n2'))).toThrow('ENOENT');
    expect(removed.commands).toEqual([
      'metactl member remove n2 --wait --context metad',
      'systemctl disable --now metad@n2 metad-backup.timer metad-verify.timer',
    ]);
  });

  it.each([
    ['application billing', ' --namespace billing', 'applications/billing.env'],
    ['bucket sites', '', 'buckets/sites.env'],
  ])('adds and removes the %s', (subject, flags, path) => {
    const broker = folder.read('setup/broker.conf');
    const { changed, commands } = folder.run(`add-${subject}${flags}`);
    expect([withoutBroker(changed), commands]).toEqual([[path], BROKER]);
    const { username, password } = new URL(folder.readSettings(`setup/${path}`).NATS_URL);
    expect(folder.read('setup/broker.conf')).toContain(
      `user: "${username}", password: "${password}"`,
    );
    expect(withoutBroker(folder.run(`remove-${subject}`).changed)).toEqual([path]);
    const [before, after] = [broker, folder.read('setup/broker.conf')].map((text) =>
      text.replace(/ ancestors \S+/, ''),
    );
    expect(after).toBe(before.replace('revision 1', 'revision 3'));
    expect(folder.read('setup/secrets.yaml')).not.toContain(password);
  });

  const passwordIn = (text) => /:(\w+)@/.exec(text)[1];
  const hashOf = (token) => hashToken(token).toString('hex');
  const keyOf = (text) => publicKeyOf(text.trim());
  it.each([
    ['node-key', 'nodes/n2/metad/node.nk', 'broker.conf', keyOf],
    ['jobs-key', 'nodes/n2/metad/jobs.nk', 'broker.conf', keyOf],
    ['admin-key', 'admin/admin.nk', 'broker.conf', keyOf],
    ['application:app', 'application.env', 'broker.conf', passwordIn],
    [
      'admin-token',
      'admin/dashboard-token',
      'nodes/n2/metad/tokens.yml',
      (text) => hashOf(text.trim()),
    ],
    ['prometheus-token', 'monitoring/metad-token', 'nodes/n2/metad/tokens.yml', hashOf],
  ])(
    'accepts both values of %s between the steps of a rotation',
    (secret, client, server, proofOf) => {
      const inUse = () => proofOf(folder.read(`setup/${client}`));
      const accepts = (...proofs) =>
        proofs.map((proof) => folder.read(`setup/${server}`).includes(proof));
      const old = inUse();
      expect(folder.run(`rotate ${secret}`).text).toContain(
        `metad setup rotate ${secret} --step 2`,
      );
      expect(inUse()).not.toBe(old);
      expect(accepts(old, inUse())).toEqual([true, true]);
      expect(folder.run(`rotate ${secret}`).changed).toEqual([]);
      expect(folder.run(`rotate ${secret} --step 2`).changed).not.toContain(client);
      expect(accepts(old, inUse())).toEqual([false, true]);
    },
  );

  it('updates the brokers before the nodes, and restarts no node for a secret', () => {
    const { changed, commands } = folder.run('rotate node-key');
    expect([withoutBroker(changed), commands]).toEqual([
      ofNodes('node.nk'),
      [...BROKER, ...inTurn('reload')],
    ]);
    expect(folder.run('rotate node-key --step 2').commands).toEqual([checkOf(2), ...BROKER]);
  });

  it('lets every node accept a new node secret before one signs with it', () => {
    const secrets = () => folder.read('setup/nodes/n1/metad/node-secret').trim().split(',');
    const [old] = secrets();
    folder.run('rotate node-secret node-key');
    const [, next] = secrets();
    expect(secrets()).toEqual([old, next]);
    expect(() => folder.run('rotate node-secret --step 3')).toThrow('is --step 2');
    folder.run('rotate node-secret node-key --step 2');
    expect(secrets()).toEqual([next, old]);
    expect(folder.run('rotate node-secret node-key --step 3').text).not.toContain('still valid');
    expect(secrets()).toEqual([next]);
  });

  it("changes the database's password before the nodes' files", () => {
    const { changed, commands } = folder.run('rotate database-password');
    expect(changed).toEqual(['database.sql', ...ofNodes('database-url')]);
    expect(commands).toEqual([
      checkOf(1),
      expect.stringMatching(/^psql postgres:\/\/db-1\/postgres --file \S*setup\/database.sql$/),
      ...inTurn('reload'),
    ]);
  });

  it('keeps every old field key, and activates the new one last', () => {
    const keys = () => folder.read('setup/nodes/n3/metad/field-keys');
    for (let count = 1; count < 8; count++) {
      const before = keys();
      expect(folder.run('rotate field-key').commands.at(-1)).toBe(
        'metactl secret rotate --context metad',
      );
      expect([keys().startsWith(before), keys().length]).toEqual([true, before.length + 45]);
    }
    expect(() => folder.run('rotate field-key')).toThrow('at most 8 field keys');
  });

  it('removes no field key that may be active', () => {
    const original = folder.read('setup/secrets.yaml');
    const oldest = /(?<=^field-keys:\n).*\n/m;
    folder.replace('setup/secrets.yaml', oldest, `  - ${Buffer.alloc(32).toString('base64')}\n`);
    expect(() => folder.run('update')).toThrow(/may be active.*rotate field-key/);
    folder.write('setup/secrets.yaml', original);
    folder.begin('rotate field-key');
    folder.replace('setup/secrets.yaml', oldest, '');
    expect(() => folder.run('update')).toThrow(/may be active.*run the pending steps/);
    folder.begin('done');
    expect(folder.run('update').changed).toContain('nodes/n1/metad/field-keys');
  });

  it('prints no secret, and keeps each in files of mode 600', () => {
    const secretsOf = () => folder.read('setup/secrets.yaml').match(/[\w+/=-]{40,}/g);
    const old = secretsOf();
    const all =
      'node-key admin-key jobs-key node-secret database-password field-key admin-token prometheus-token application:app';
    const printed = JSON.stringify(folder.run(`rotate ${all}`));
    const secrets = [...new Set([...old, ...secretsOf()])];
    const hasSecret = (text) => secrets.some((secret) => text.includes(secret));
    expect([secrets.length, hasSecret(printed)]).toEqual([18, false]);
    const modes = Object.entries(folder.readAll())
      .filter(([, text]) => hasSecret(text))
      .map(([path]) => statSync(join(folder.root, 'setup', path)).mode & 0o777);
    expect(new Set(modes)).toEqual(new Set([0o600]));
  });

  it('applies an edit of the description, and keeps its comments', () => {
    folder.replace(
      'setup/setup.yaml',
      /^settings: \{\}/m,
      '# Ours\nsettings:\n  METAD_ELECTION_MS: 2000',
    );
    expect(folder.run('update').commands).toEqual(inTurn('restart'));
    expect(folder.readSettings(envOf('n2')).METAD_ELECTION_MS).toBe('2000');
    folder.run('add-bucket sites');
    expect(folder.read('setup/setup.yaml')).toContain('# Ours\nsettings:');
    folder.replace('setup/setup.yaml', '  METAD_ELECTION_MS: 2000\n', '');
    folder.run('update');
    expect(folder.read(envOf('n2'))).not.toContain('METAD_ELECTION_MS');
  });

  it("keeps the settings in the nodes' files, and gives a new node the common ones", () => {
    for (const node of NODES)
      folder.append(envOf(node), `METAD_ZONE=of-${node}\nMETAD_LEADER_ZONES='a, b'\n`);
    folder.replace(envOf('n1'), /^METAD_BACKUP_MAX_AGE.*\n/m, '');
    folder.append('setup/nodes/n1/metad/jobs.conf', 'AWS_REGION=eu-west-1\n');
    folder.append('setup/application.env', 'NODE_EXTRA_CA_CERTS=/ca.pem\n');
    folder.run('add-node n4=d.example.org --broker tls://nats-2');
    const [n1, n4] = ['n1', 'n4'].map((node) => folder.readSettings(envOf(node)));
    expect(n1).toMatchObject({
      NATS_URL: 'tls://nats-2',
      METAD_ZONE: 'of-n1',
      METAD_LEADER_ZONES: 'a, b',
    });
    expect([n1.METAD_BACKUP_MAX_AGE, n4.METAD_ZONE, n4.METAD_LEADER_ZONES]).toEqual([
      'none',
      undefined,
      'a, b',
    ]);
    expect(folder.read('setup/nodes/n1/metad/jobs.conf')).toContain('AWS_REGION=eu-west-1');
    expect(folder.read('setup/application.env')).toContain('NODE_EXTRA_CA_CERTS=/ca.pem');
  });

  it('lets a flag replace an own setting that would hide it', () => {
    folder.replace('setup/nodes/n1/metad/jobs.conf', 's3://backups/metad', 's3://edited');
    folder.run('update');
    expect(folder.run('update --backup s3://new').warnings).toContain(
      'the new value of METAD_BACKUP replaces your own setting',
    );
    expect(folder.readSettings('setup/nodes/n1/metad/jobs.conf').METAD_BACKUP).toBe('s3://new');
  });

  it("gives all nodes a token and a field key that were added to one node's files", () => {
    const [key, sha256] = [generateKey(), hashOf('ci')];
    folder.append('setup/nodes/n1/metad/field-keys', `${key}\n`);
    folder.append(
      'setup/nodes/n1/metad/tokens.yml',
      `  - { name: ci, role: reader, sha256: ${sha256} }\n`,
    );
    folder.run('rotate admin-token');
    folder.run('rotate admin-token --step 2');
    expect(folder.read('setup/nodes/n3/metad/field-keys')).toContain(key);
    const { tokens } = parse(folder.read('setup/nodes/n3/metad/tokens.yml'));
    expect(tokens.map(({ name }) => name)).toEqual(['admin', 'prometheus', 'ci']);
  });

  it('leaves any other edit alone, and replaces it only on request', () => {
    const path = 'admin/metad.json';
    folder.replace(`setup/${path}`, '"prod"', '"edited"');
    expect(folder.run('add-bucket sites').changed).not.toContain(path);
    expect(() => folder.run('update --broker tls://nats-2')).toThrow(
      `cannot keep your edits of ${path}`,
    );
    const [, saved] = /files are in (\S+)\./.exec(
      folder.run('update --broker tls://nats-2 --overwrite').text,
    );
    expect(folder.read(`setup/${saved}/${path}`)).toContain('edited');
  });

  it('finishes an interrupted run with the same secrets', () => {
    const before = folder.readAll();
    folder.run('rotate node-key application:app');
    const after = folder.readAll();
    for (const path of ['written.json', 'nodes/n3/metad/node.nk'])
      folder.write(`setup/${path}`, before[path]);
    expect(folder.run('update').commands).toEqual([...BROKER, ...inTurn('reload')]);
    expect(folder.readAll()).toEqual(after);
  });

  it.each([
    ['add-node n1=x', 'already has the node n1'],
    ['add-node n4=a.example.org', 'port 8080 of a.example.org twice'],
    ['remove-node n1 n2 n3', '--nodes must give 1 to 15'],
    ['remove-node n9', 'has no node n9'],
    ['add-application billing', 'needs --namespace'],
    ['add-application ../x --namespace a', 'name "../x" must be'],
    ['add-application x --namespace a --client-account METAD', 'is reserved'],
    ['add-bucket a.b', 'name "a.b" must be'],
    ['add-bucket', 'needs the name'],
    ['rotate constructor', 'has no secret constructor, but only node-key,'],
    ['rotate node-key --step 2', 'no rotation of node-key is under way'],
    ['rotate field-key --step 2', 'has no step 2'],
    ['update --step 2', 'update does not take --step'],
    ['update --backup-max-age 1m', 'must be a duration of at least 2m'],
    ['update --database postgres://u:hunter2@db/a', 'must have no password'],
    ['update --jobs-node n9', 'pass --jobs-node with one of n1, n2, n3'],
    ['remove-node n1 --jobs-node n1', 'pass --jobs-node with one of n2, n3'],
    ['update --database-admin=', 'must be the name of a role'],
    ['update --from /mnt', 'update does not take --from'],
    ['done 2', 'the latest one of this folder is 1'],
    ['done x', 'done takes one revision'],
    ['done --backup /mnt', 'done does not take --backup'],
    ['renew', 'the operation must be one of update,'],
  ])('rejects %s and changes nothing', (line, message) => {
    expect(() => folder.run(line)).toThrow(message);
  });

  it.each([
    ['setup.yaml', 'format: 1', 'format: 2', /line 2: format: .*a later release/],
    ['setup.yaml', 'buckets: []', 'bucket: [a]', /setup.yaml in .*buckets/],
    ['secrets.yaml', /- SU/, '- hunter2', /^(?!.*hunter2).*line \d+: node-key.0: must be the seed/],
    ['nodes/n1/metad/n1.env', /^/, 'export A=hunter2\n', /n1.env cannot be used: line 1 must be/],
    ['nodes/n1/metad/field-keys', /$/, 'short\n', /line 2 of field-keys is not a key/],
  ])('names the fault in an edited %s', (path, pattern, replacement, message) => {
    folder.replace(`setup/${path}`, pattern, replacement);
    expect(() => folder.run('update')).toThrow(message);
  });
});

describe('for Kubernetes', () => {
  beforeEach(() => folder.init({ kubernetes: true, nodes: '3' }));
  const values = () => parse(folder.read('setup/kubernetes/values.yaml'));
  const programs = ({ commands }) => commands.map((command) => command.split(' ', 2).join(' '));

  it('starts a pod before it is a member, and removes a member before its pod', () => {
    folder.append('setup/kubernetes/values.yaml', 'image: { repository: ours }\n');
    expect(() => folder.run('add-node metad-7')).toThrow('only the next one');
    expect(programs(folder.run('add-node metad-3'))).toEqual([
      'helm upgrade',
      'metactl member',
      'kubectl rollout',
    ]);
    expect(values()).toMatchObject({
      replicas: 4,
      initialMembers: 3,
      image: { repository: 'ours' },
    });
    expect(programs(folder.run('remove-node metad-3'))).toEqual([
      'metactl node',
      'kubectl wait',
      'metactl member',
      'helm upgrade',
      'kubectl rollout',
      'kubectl delete',
    ]);
  });

  it('rotates a secret without a new rollout', () => {
    const rotation = folder.run('rotate node-secret');
    expect(rotation.changed).toEqual(['kubernetes/secrets.yaml']);
    expect(programs(rotation)).toEqual(['metactl check', 'kubectl apply', 'kubectl annotate']);
  });

  it('restarts the pods for a new key, so that they log in with it before the old one is revoked', () => {
    expect(folder.run('rotate node-key').commands.join()).toContain('rollout restart');
  });

  it('restarts the pods for another secret only if they have it in a variable', () => {
    folder.replace('setup/kubernetes/values.yaml', /asFiles: true/, 'asFiles: false');
    folder.run('update');
    const restarts = (secret) => folder.run(`rotate ${secret}`).commands.join().includes('restart');
    const secrets = ['node-secret', 'admin-token', 'database-password'];
    expect(secrets.map(restarts)).toEqual([true, false, true]);
  });

  it('makes Helm forget a value that the set-up no longer has', () => {
    const own = 'chartValues: { podLabels: { example.org/team: a }, backup: { keep: 30d } }';
    folder.replace('setup/setup.yaml', /^chartValues: .*/m, own);
    expect(folder.run('update').commands[0]).not.toContain('--set');
    folder.replace('setup/setup.yaml', /^chartValues:.*(\n .*)*/m, 'chartValues: {}');
    const [upgrade] = folder.run('update').commands;
    expect(execFileSync('sh', ['-c', `printf '%s ' ${upgrade}`], { encoding: 'utf8' })).toContain(
      '--set backup.keep=null --set podLabels.example\\.org/team=null',
    );
  });
});

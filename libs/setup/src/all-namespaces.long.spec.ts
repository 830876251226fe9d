import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { TestSetup } from '../../../test/fixtures/cli/setup-folder.js';
import { removeBrokerRevision } from './broker-stamp.js';

const ADD = 'add-application backend --namespace fleet --all-namespaces --client-account BACK';
const FILE = 'setup/applications/backend.env';

let folder: TestSetup;
beforeEach(() => void (folder = new TestSetup()));
afterEach(() => folder.close());

it.each([{}, { kubernetes: true, nodes: '3' }])('is written by metad init with %j', (flags) => {
  folder.init({ ...flags, 'all-namespaces': true });
  // Docker and kubectl would keep quotes in the value.
  expect(folder.read('setup/application.env')).toContain(
    'METAD_NAMESPACE=prod\nMETAD_BROKER_ROLE=service\nNATS_INBOX_PREFIX=_INBOX.{namespace}.app\n',
  );
  expect(folder.read('setup/broker.conf')).toContain(
    'subscribe: { allow: [ "_INBOX.*.app.>", "metad.v1.evt.*.>" ] }',
  );
  expect(folder.run('update').changed).toEqual([]);
});

it.each(['reveal', 'router'])('cannot have the name %s, which other applications can', (name) => {
  const refusal = `cannot have the name ${name}`;
  expect(() => folder.init({ 'application-user': name, 'all-namespaces': true })).toThrow(refusal);
  folder.init();
  expect(() => folder.run(ADD.replace('backend', name))).toThrow(refusal);
  expect(folder.run(`add-application ${name} --namespace a`).changed).toContain('broker.conf');
});

describe('beside an application of one namespace', () => {
  beforeEach(() => folder.init());

  it('leaves nothing behind when it is removed', () => {
    const broker = folder.read('setup/broker.conf');
    expect(folder.read('setup/setup.yaml')).not.toContain('allNamespaces');
    folder.run(ADD);
    expect(folder.read('setup/broker.conf')).toContain(
      'deny: [ "_INBOX.prod.reveal.>", "_INBOX.prod.backend.>" ]',
    );
    expect(folder.run('remove-application backend').changed).toContain('applications/backend.env');
    expect(removeBrokerRevision(folder.read('setup/broker.conf'))).toBe(
      removeBrokerRevision(broker),
    );
  });

  it('keeps its inboxes through a rotation', () => {
    folder.run(ADD);
    const countUsers = () =>
      folder.read('setup/broker.conf').split('allow: [ "_INBOX.*.backend.>"').length - 1;
    folder.run('rotate application:backend');
    expect(countUsers()).toBe(2);
    folder.run('rotate application:backend --step 2');
    expect(countUsers()).toBe(1);
    expect(folder.readSettings(FILE)).toMatchObject({
      NATS_URL: expect.stringContaining('//backend.2:'),
      NATS_INBOX_PREFIX: '_INBOX.{namespace}.backend',
    });
  });

  it('follows an edit of setup.yaml in both directions', () => {
    const before = folder.read('setup/application.env');
    folder.replace('setup/setup.yaml', /^( +)account: APPS$/m, '$&\n$1allNamespaces: true');
    folder.run('update');
    expect(folder.readSettings('setup/application.env').NATS_INBOX_PREFIX).toMatch(/\.app$/);
    folder.replace('setup/setup.yaml', 'allNamespaces: true', 'allNamespaces: false');
    folder.run('update');
    expect(folder.read('setup/application.env')).toBe(before);
    expect(folder.read('setup/broker.conf')).not.toContain('_INBOX.*');
  });

  it("shares no clients' account with it, in either order", () => {
    expect(() => folder.run(ADD.replace('BACK', 'APPS'))).toThrow('pass another --client-account');
    folder.run(ADD);
    const plain = 'add-application shop --namespace shop --client-account BACK';
    expect(() => folder.run(plain)).toThrow('pass another --client-account');
    expect(folder.run(`${plain} --broker-form global`).changed).toContain('broker.conf');
  });

  const addUser = (permission) =>
    folder.replace(
      'setup/broker.conf',
      '# jobs may',
      `{ user: ann, password: a, permissions: { ${permission} } }\n$&`,
    );

  describe.each([
    ['a user', () => addUser('subscribe: { allow: [ "_INBOX.prod.backend.>" ] }')],
    ['a user without a list', () => addUser('subscribe: _INBOX.*.backend.one')],
    [
      'an application',
      () => folder.append('setup/application.env', 'NATS_INBOX_PREFIX=_INBOX.prod.backend\n'),
    ],
    [
      'a job',
      () =>
        folder.replace(
          'setup/setup.yaml',
          /^jobSettings: \{\}$/m,
          'jobSettings: { NATS_INBOX_PREFIX: _INBOX._all.backend }',
        ),
    ],
  ])('and %s with its name in an inbox', (_, edit) => {
    it('is not added after that login', () => {
      edit();
      folder.run('update');
      expect(() => folder.run(ADD)).toThrow('would receive the replies at _INBOX.');
    });

    it('keeps that login from being added', () => {
      folder.run(ADD);
      edit();
      expect(() => folder.run('update')).toThrow('would receive the replies at _INBOX.');
    });
  });

  it('accepts a user that is denied its inboxes', () => {
    folder.run(ADD);
    addUser('subscribe: { allow: "_INBOX.prod.>", deny: "_INBOX.prod.backend.>" }');
    expect(folder.run('update').text).toContain('now has your edits of broker.conf');
  });
});

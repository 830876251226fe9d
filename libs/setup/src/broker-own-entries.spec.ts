import { describe, expect, it } from '@jest/globals';
import {
  application,
  readBrokerFileOfRelease08,
} from '../../../test/fixtures/secured/generated-broker.js';
import { BROKER_FORMS, renderBrokerInclude } from './broker-file.js';
import { ownBrokerEntriesSchema, readOwnBrokerEntries } from './broker-own-entries.js';

const { text: RELEASED, options } = readBrokerFileOfRelease08();
const ANN = '{ user: ann, password: "a \\"b\\" # }" }';
const COMMANDS = '{ service: "metad.v1.cmd.prod.*", accounts: [ "APPS" ] }';

const entries = (accounts) => ownBrokerEntriesSchema.parse(accounts);
const render = (own, changes = {}) =>
  renderBrokerInclude({ ...options, ownEntries: entries(own), ...changes });
const before = (anchor, text) => (file) => file.replace(anchor, (found) => `${text}\n${found}`);
const replace = (anchor, text) => (file) => file.replace(anchor, () => text);

const EDITS = {
  'a user with a comment': [
    before('# jobs may', `# Ann is on call.\n      ${ANN}`),
    { METAD: { users: [`# Ann is on call.\n${ANN}`] } },
  ],
  "a user of the clients' account": [
    before('# app may', ANN),
    { APPS: { users: [ANN], settings: ['jetstream: enabled'] } },
  ],
  'an account with an import, and its export': [
    (file) =>
      file
        .replace('{ stream: "metad', '{ stream: a.b, accounts: [OWN] },\n$&')
        .replace(
          /^}/m,
          `  OWN = {\n    Users [\n      { user: b,\n        password: $B } // B\n    ]\n    imports: [{stream: {account: METAD, subject: a.b}}]\n  }\n}`,
        ),
    {
      METAD: { exports: ['{ stream: a.b, accounts: [OWN] }'] },
      OWN: {
        users: ['{ user: b,\n  password: $B }'],
        imports: ['{stream: {account: METAD, subject: a.b}}'],
      },
    },
  ],
  'an empty account': [before(/^}/m, 'SYS: {}'), { SYS: {} }],
  'another account in a generated export': [
    replace(COMMANDS, COMMANDS.replace('"APPS"', '"APPS", OWN')),
    { METAD: { exports: [COMMANDS.replace('APPS', 'OWN')] } },
  ],
  'a generated export that is made public': [
    replace(COMMANDS, '{ service: "metad.v1.cmd.prod.*" }'),
    { METAD: { exports: ['{ service: "metad.v1.cmd.prod.*" }'] } },
  ],
  'limits of JetStream': [
    replace('jetstream: enabled', 'jetstream { max_file: 1G }'),
    { METAD: { settings: ['jetstream { max_file: 1G }'] } },
  ],
  'an account without JetStream': [
    replace('jetstream: enabled', ''),
    { METAD: { settings: ['jetstream: disabled'] } },
  ],
  'a setting at the top level': [
    before(/^ACCOUNTS/m, 'no_auth_user: app'),
    { '(top level)': { settings: ['no_auth_user: app'] } },
  ],
};

const INEXPRESSIBLE = {
  'an added permission': replace('"_INBOX._all.>"', '"_INBOX._all.>", "a"'),
  'a removed permission': replace('"metad.v1.cmd.prod.*", "', '"'),
  'a changed password': replace('app-password', 'other'),
  'a removed export': replace(COMMANDS, ''),
  'an export that is taken from the clients': replace(COMMANDS, COMMANDS.replace('APPS', 'OWN')),
  'a renamed account': replace('"APPS": {', '"OWN": {'),
  'a second list of users': before('exports: [', `users: [ ${ANN} ]`),
  'a second definition of an account': before(/^}/m, 'APPS: {}'),
  'an include among the accounts': before(/^}/m, 'include own.conf'),
  'a variable among the accounts': before(/^}/m, 'P: { publish: a }\nOWN: { limits: $P }'),
  'a string of several lines': before('# app may', '{ user: a, password: "a\n b" }'),
  'a missing bracket': replace(/^}/m, ''),
  'a surplus bracket': replace(/^}/m, '}}'),
  'endless nesting': before('# app may', '['.repeat(100_000)),
};

describe.each([
  ['release 0.8', RELEASED, null],
  ['metad setup', render({}), render({})],
])("the broker's file of %s", (_, file, written) => {
  it('has no entries if only its layout and comments are changed', () => {
    expect(readOwnBrokerEntries(file, written, options)).toEqual({});
    const edited = file.replaceAll('"APPS"', "'APPS'").replaceAll('\n', ' # A comment\r\n');
    expect(readOwnBrokerEntries(edited, written, options)).toEqual({});
  });

  it.each(Object.keys(EDITS))('keeps %s', (name) => {
    const [edit, own] = EDITS[name];
    const ownEntries = readOwnBrokerEntries(edit(file), written, options);
    expect(ownEntries).toEqual(entries(own));
    const next = render(own);
    expect(readOwnBrokerEntries(next, render({}), options)).toEqual(ownEntries);
    expect(readOwnBrokerEntries(`${next}\n`, next, { ...options, ownEntries })).toEqual(ownEntries);
  });

  it.each(Object.keys(INEXPRESSIBLE))('cannot keep %s', (name) => {
    expect(readOwnBrokerEntries(INEXPRESSIBLE[name](file), written, options)).toBeNull();
  });
});

describe("the operator's entries", () => {
  it.each(BROKER_FORMS)('can be changed and removed in the form %s', (form) => {
    const own = { METAD: { users: [ANN, '{ user: bob }'] } };
    const written = render(own, { form });
    const edited = written.replace(ANN, '').replace('user: bob', 'user: bob, password: b');
    expect(
      readOwnBrokerEntries(edited, written, { ...options, form, ownEntries: entries(own) }),
    ).toEqual(entries({ METAD: { users: ['{ user: bob, password: b }'] } }));
  });

  it('are not repeated when a new application needs the same import', () => {
    const shared = '{ service: { subject: "_INBOX.prod.>", account: APPS } }';
    expect(render({ METAD: { imports: [shared] } }).match(/account: "?APPS/g)).toHaveLength(1);
  });

  it.each([
    [{ METAD: { users: ['{ user: app }'] } }, {}, 'two users app'],
    [{ METAD: { users: ['{ user: a } ]'] } }, {}, 'each of the users of METAD must be one entry'],
    [{ OWN: {} }, { form: 'global' }, 'no place for the entries of OWN'],
    [{ '(top level)': { settings: ['port: 1'] } }, { form: 'nested' }, 'no place for the entries'],
    [{}, { bucketReaders: [{ bucket: '*', logins: [] }] }, 'the bucket name must'],
    [
      {},
      { applications: [application('a', 'prod', 'A'), application('b', 'prod', 'B')] },
      'pass --client-account A',
    ],
  ])('are rejected as %j with %j', (own, changes, reason) => {
    expect(() => render(own, changes)).toThrow(reason);
  });
});

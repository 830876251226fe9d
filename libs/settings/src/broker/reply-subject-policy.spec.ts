import { describe, expect, it } from '@jest/globals';
import { ReplySubjectPolicy, createNodeInboxPrefix } from './reply-subject-policy.js';

const anywhere = new ReplySubjectPolicy(null);
const elsewhere = new ReplySubjectPolicy('acme.inbox');
const apart = new ReplySubjectPolicy('_INBOX.{namespace}');

describe('an allowed reply subject', () => {
  it.each(['_INBOX.a.1', '_INBOX_ops.x', '_R_.Gm3dUa.TzqT2b', '_R_.Gm3dUa', 'acme.inbox.7'])(
    'is an inbox, an imported reply subject or under the configured prefix: %s',
    (subject) => expect(elsewhere.isAnswerable(subject, 'prod')).toBe(true),
  );

  it.each([
    '_R_',
    '_R_.',
    '_R_x.y',
    '_R_.a b',
    '_R_.*',
    '_R_.>',
    'x._R_.y',
    '_INBOX',
    '_INBOX.>',
    'metad.v1.cmd.prod.PlaceTenant',
    'acme.inbox',
    'acme.inboxes.7',
    '$SYS.REQ',
    '',
  ])('is nothing else: %p', (subject) => {
    for (const inboxes of [anywhere, elsewhere, apart]) {
      expect(inboxes.isAnswerable(subject, 'prod')).toBe(false);
      expect(inboxes.isAnswerableToNodes(subject)).toBe(false);
    }
  });

  it('must be a real inbox for the events of a watch', () => {
    expect(anywhere.isClientInbox('_R_.Gm3dUa.TzqT2b', 'prod')).toBe(false);
  });

  it('may be the inbox of a node only on subjects that nodes use', () => {
    const inbox = `${createNodeInboxPrefix()}.1`;
    for (const inboxes of [anywhere, elsewhere, apart]) {
      for (const namespace of ['prod', '$node', null]) {
        expect(inboxes.isAnswerable(inbox, namespace)).toBe(false);
      }
      expect(inboxes.isAnswerableToNodes(inbox)).toBe(true);
    }
  });
});

describe('a per-namespace inbox prefix', () => {
  it('is the only allowed prefix for requests to that namespace', () => {
    expect(apart.isClientInbox('_INBOX.prod.7', 'prod')).toBe(true);
    for (const other of ['_INBOX.test.7', '_INBOX.production.7', '_INBOX.7', '_INBOX_prod.7']) {
      expect(apart.isClientInbox(other, 'prod')).toBe(false);
    }
    expect(apart.isAnswerable('_R_.Gm3dUa', 'prod')).toBe(true);
  });

  it('does not restrict requests without a namespace', () => {
    const own = new ReplySubjectPolicy('acme.{namespace}');
    for (const subject of ['_INBOX.ops.7', 'acme.ops.7']) {
      expect(own.isAnswerable(subject, null)).toBe(true);
      expect(own.isAnswerable(subject, 'prod')).toBe(false);
    }
  });

  it('is named in the description of the allowed inboxes', () => {
    expect([anywhere, elsewhere, apart].map((inboxes) => inboxes.describeAllowed('prod'))).toEqual([
      '_INBOX.…',
      '_INBOX.… or acme.inbox.…',
      '_INBOX.prod.…',
    ]);
  });
});

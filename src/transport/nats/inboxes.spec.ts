import { describe, expect, it } from '@jest/globals';
import { Inboxes, newNodeInbox } from './inboxes.js';

const anywhere = new Inboxes(null);
const elsewhere = new Inboxes('acme.inbox');
const apart = new Inboxes('_INBOX.{namespace}');

describe('where an answer may go', () => {
  it.each(['_INBOX.a.1', '_INBOX_ops.x', '_R_.Gm3dUa.TzqT2b', '_R_.Gm3dUa', 'acme.inbox.7'])(
    'is an inbox, what stands for one of another account, or what is configured: %s',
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

  it('is an inbox alone where events are sent for as long as a watch lasts', () => {
    expect(anywhere.isOfClient('_R_.Gm3dUa.TzqT2b', 'prod')).toBe(false);
  });

  it('is an inbox of a node only where nodes ask', () => {
    const inbox = `${newNodeInbox()}.1`;
    for (const inboxes of [anywhere, elsewhere, apart]) {
      for (const namespace of ['prod', '$node', null]) {
        expect(inboxes.isAnswerable(inbox, namespace)).toBe(false);
      }
      expect(inboxes.isAnswerableToNodes(inbox)).toBe(true);
    }
  });
});

describe('a prefix for each namespace', () => {
  it('is the only one where that namespace is answered', () => {
    expect(apart.isOfClient('_INBOX.prod.7', 'prod')).toBe(true);
    for (const other of ['_INBOX.test.7', '_INBOX.production.7', '_INBOX.7', '_INBOX_prod.7']) {
      expect(apart.isOfClient(other, 'prod')).toBe(false);
    }
    expect(apart.isAnswerable('_R_.Gm3dUa', 'prod')).toBe(true);
  });

  it('leaves open where what is about no namespace is answered', () => {
    const own = new Inboxes('acme.{namespace}');
    for (const subject of ['_INBOX.ops.7', 'acme.ops.7']) {
      expect(own.isAnswerable(subject, null)).toBe(true);
      expect(own.isAnswerable(subject, 'prod')).toBe(false);
    }
  });

  it('is named to who asked for another place', () => {
    expect([anywhere, elsewhere, apart].map((inboxes) => inboxes.placesOf('prod'))).toEqual([
      '_INBOX.…',
      '_INBOX.… or acme.inbox.…',
      '_INBOX.prod.…',
    ]);
  });
});

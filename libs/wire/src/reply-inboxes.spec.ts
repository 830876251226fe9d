import { beforeEach, describe, expect, it } from '@jest/globals';
import { ReplyInboxes, type ReplyInboxOptions } from './reply-inboxes.js';
import type { WireConnection, WireMessage, NatsSubscribeOptions } from './wire-connection.js';

let open: Map<string, NonNullable<NatsSubscribeOptions['callback']>>;
beforeEach(() => {
  open = new Map();
});
const connection = {
  subscribe: (subject: string, { callback }: Required<NatsSubscribeOptions>) => {
    open.set(subject, callback);
    return { unsubscribe: () => open.delete(subject) };
  },
  isClosed: () => false,
} as unknown as WireConnection;

function inboxes(options: ReplyInboxOptions) {
  const replies: string[] = [];
  const made = new ReplyInboxes(connection, 'me', options, (token) => replies.push(token));
  const ask = (token: string, namespace?: string) => {
    made.release(made.acquire(namespace));
    return made.subjectOf(token, namespace);
  };
  return { made, ask, replies };
}

describe('the reply inbox', () => {
  it('has one prefix per namespace, and is opened by the first request', () => {
    const { made, ask, replies } = inboxes({ namespace: 'prod' });
    expect(open.size).toBe(0);
    const subjects = [ask('1'), ask('2', 'test'), ask('3', 'prod')];
    expect(subjects).toEqual(['_INBOX.prod.me.1', '_INBOX.test.me.2', '_INBOX.prod.me.3']);
    expect([...open.keys()]).toEqual(['_INBOX.prod.me.*', '_INBOX.test.me.*']);
    open.get('_INBOX.test.me.*')?.(null, { subject: '_INBOX.test.me.2' } as WireMessage);
    expect(replies).toEqual(['2']);
    made.close();
    expect(open.size).toBe(0);
  });

  it('is shared by all namespaces if the prefix has no namespace placeholder', () => {
    const { ask } = inboxes({ inboxPrefix: '_INBOX.ops' });
    expect([ask('1', 'prod'), ask('2', 'test')]).toEqual(['_INBOX.ops.me.1', '_INBOX.ops.me.2']);
    expect(open.size).toBe(1);
  });

  it('is subscribed again after the broker denied it', () => {
    const { ask } = inboxes({});
    ask('1', 'prod');
    const [[subject, refuse]] = [...open] as [[string, (error: Error) => void]];
    open.clear();
    refuse(new Error('permissions violation'));
    ask('2', 'prod');
    expect([...open.keys()]).toEqual([subject]);
  });

  it('is closed, least recently used first, when there are too many', () => {
    const { ask } = inboxes({});
    for (let at = 0; at < 1_024; at += 1) ask('1', `n${at}`);
    ask('1', 'n0');
    ask('1', 'more');
    expect(open.size).toBe(1_024);
    expect([open.has('_INBOX.n0.me.*'), open.has('_INBOX.n1.me.*')]).toEqual([true, false]);
  });
});

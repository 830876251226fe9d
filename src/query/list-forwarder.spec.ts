import { expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { forwardedListsMax, ListForwarder } from './list-forwarder.js';
import type { QueryAnswer } from '@metad/reads';

const list = { namespace: 'prod', name: 'ListTenants', request: { limit: 3 } };
const replyOf = (node: string): QueryAnswer => ({ items: [], position: node, lagMs: 0 });
const answerLocally = async (): Promise<QueryAnswer> => replyOf('n1');
const never = (): Promise<never> => new Promise(() => undefined);

function setUp(answer = async (node: string): Promise<QueryAnswer> => replyOf(node)) {
  const asked: unknown[] = [];
  let notify = (): void => undefined;
  const link = {
    reason: null as string | null,
    substitutes: () => ['n2', 'n3'],
    onChange: (listener: () => void) => void (notify = listener),
  };
  const askNode = (node: string, _: unknown, noun: string, verb: string, body: object) => {
    asked.push([`${noun}.${verb}`, body]);
    return answer(node);
  };
  const setReason = (reason: string | null): void => {
    link.reason = reason;
    notify();
  };
  return { forwarder: new ListForwarder(link, { askNode } as never), asked, setReason };
}

it('a node answers its own lists, except while it has withdrawn', async () => {
  const { forwarder, asked, setReason } = setUp();
  expect(await forwarder.run(list, answerLocally)).toEqual(replyOf('n1'));
  setReason('silent');
  const replies = await Promise.all([1, 2].map(() => forwarder.run(list, answerLocally)));
  expect(new Set(replies)).toEqual(new Set([replyOf('n2'), replyOf('n3')]));
  setReason(null);
  expect(await forwarder.run(list, answerLocally)).toEqual(replyOf('n1'));
  expect(asked).toEqual([1, 2].map(() => ['tables.query', list]));
});

it('a list that hangs is forwarded when the node withdraws, and only once', async () => {
  const { forwarder, asked, setReason } = setUp();
  const reply = forwarder.run(list, never);
  for (const reason of ['silent', null, 'silent']) setReason(reason);
  expect(await reply).toEqual(replyOf('n3'));
  expect(asked).toHaveLength(1);
});

it('a forwarded list keeps the mark of a page that may be torn', async () => {
  const { forwarder, setReason } = setUp(async (node) => ({ ...replyOf(node), mayBeTorn: true }));
  setReason('silent');
  expect(await forwarder.run(list, answerLocally)).toMatchObject({ mayBeTorn: true });
});

it('a local error is not a reason to forward', async () => {
  const { forwarder, asked } = setUp();
  const error = new MetadError('RESTORING', 'the tables cannot be read now');
  await expect(forwarder.run(list, () => Promise.reject(error))).rejects.toBe(error);
  expect(asked).toEqual([]);
});

it.each([
  ['OVERLOADED', { limit: 'lists' }, 'OVERLOADED'],
  ['NO_LEADER', { partition: 1 }, 'NO_LEADER'],
  ['NO_LEADER', { node: 'n3', nobody: false }, 'RESTORING'],
  ['UNKNOWN_COMMAND', {}, 'RESTORING'],
  ['OUTCOME_UNKNOWN', { limit: 'max_payload' }, 'TOO_LARGE'],
] as const)('%s %j from the peer ends the list with %s', async (code, details, expected) => {
  const { forwarder, asked, setReason } = setUp(() =>
    Promise.reject(new MetadError(code, 'failed', details)),
  );
  setReason('silent');
  await expect(forwarder.run(list, answerLocally)).rejects.toMatchObject({ code: expected });
  expect(asked).toHaveLength(1);
});

it('the number of forwarded lists is limited', async () => {
  const { forwarder, setReason } = setUp(never);
  setReason('silent');
  for (let count = 0; count < forwardedListsMax; count += 1) void forwarder.run(list, never);
  await expect(forwarder.run(list, never)).rejects.toMatchObject({
    code: 'OVERLOADED',
    details: { limit: 'forwardedListsMax' },
  });
});

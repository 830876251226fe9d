import { describe, expect, it } from '@jest/globals';
import { MetadError, createNatsSubjectBuilders, type ErrorCode } from '@metad/contract';
import { asPartitionId } from '@metad/foundation';
import type { NatsRequester, RequestOutcome } from '@metad/wire';
import { ManualClock } from '../../libs/client/src/testing/index.js';
import { CommandForwarder, forwardTimeoutMs } from './command-forwarder.js';

const NOBODY: RequestOutcome = { kind: 'noResponders', reason: 'nobody' };
const GONE: RequestOutcome = { kind: 'timeout' };

const answered = (body: object, code = ''): RequestOutcome => ({
  kind: 'reply',
  message: {
    subject: '_INBOX.a',
    data: Buffer.from(JSON.stringify(body)),
    headers: { get: () => code } as never,
  },
});
const refused = (code: ErrorCode, details = {}): RequestOutcome =>
  answered(new MetadError(code, 'no', details).toBody(), code);

/**
 * Forwards a request to leaders that give these answers in turn, repeating the last, and returns
 * the caller's result.
 */
async function told(kind: 'command' | 'query', ...outcomes: RequestOutcome[]): Promise<string> {
  const clock = new ManualClock();
  const askLeader = async (): Promise<RequestOutcome> =>
    (outcomes.length > 1 ? outcomes.shift() : outcomes[0]) as RequestOutcome;
  const requester = { askLeader } as unknown as NatsRequester;
  const subjects = createNatsSubjectBuilders('metad.v1');
  const forwarder = new CommandForwarder(requester, subjects, clock);
  const body = Buffer.from('{}');
  const answer = forwarder.forward(asPartitionId(1), kind, {}, body).then(
    (reply) => (reply instanceof MetadError ? reply.code : Buffer.from(reply).toString()),
    (error: MetadError) => error.code,
  );
  await clock.advance(2 * forwardTimeoutMs);
  return answer;
}

describe('a forwarded command', () => {
  it('certainly had no effect if no leader is subscribed', async () => {
    expect(await told('command', NOBODY)).toBe('NO_LEADER');
    expect(await told('command', refused('NOT_LEADER'))).toBe('NOT_LEADER');
  });

  it('is sent again to the next leader if the first one does not reply', async () => {
    const done = answered({ outcome: 'applied' });
    expect(await told('command', GONE, NOBODY, refused('NOT_LEADER'), done)).toMatch(/applied/);
    expect(await told('command', GONE, refused('VERSION_CONFLICT'))).toBe('VERSION_CONFLICT');
    const logged = refused('RULE_VIOLATED', { position: 'm1.aa.1.7' });
    expect(await told('command', GONE, logged)).toBe('RULE_VIOLATED');
  });

  it('is marked as resent only if it is a duplicate that this node may have caused', async () => {
    const [duplicate, applied] = ['duplicate', 'applied'].map((outcome) => answered({ outcome }));
    expect(await told('command', GONE, duplicate)).toBe('{"outcome":"duplicate","resent":true}');
    expect(await told('command', duplicate)).toBe('{"outcome":"duplicate"}');
    expect(await told('command', GONE, applied)).toBe('{"outcome":"applied"}');
  });

  it.each([
    'NOT_LEADER',
    'QUOTA_EXCEEDED',
    'TOO_LARGE',
    'STORAGE_FULL',
    'RATE_LIMITED',
    'RULE_VIOLATED',
    'INVALID_ARGUMENT',
    'UNKNOWN_COMMAND',
    'COMMAND_ID_REUSED',
  ] as const)('has an unknown outcome even if the next leader replies %s', async (code) => {
    expect(await told('command', refused(code))).toBe(code);
    expect(await told('command', GONE, refused(code))).toBe('OUTCOME_UNKNOWN');
  });

  it('waits briefly for an overloaded leader, and leaves a long wait to its caller', async () => {
    const overloaded = (retryAfterMs) =>
      answered(new MetadError('OVERLOADED', 'no', { retryAfterMs }).toBody(), 'OVERLOADED');
    const done = answered({ outcome: 'applied' });
    expect(await told('command', GONE, overloaded(250), done)).toMatch(/applied/);
    expect(await told('command', GONE, overloaded(5_000), done)).toBe('OUTCOME_UNKNOWN');
  });

  it('stops waiting once this node has closed its connection', async () => {
    const closed: RequestOutcome = { kind: 'noResponders', reason: 'closed' };
    expect(await told('command', GONE, closed, answered({ late: true }))).toBe('OUTCOME_UNKNOWN');
  });
});

it('returns any rejection as it is if the request is a query', async () => {
  expect(await told('query', GONE, refused('OVERLOADED'))).toBe('OVERLOADED');
});

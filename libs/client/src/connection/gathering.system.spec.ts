import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { DEFAULT_API_LIMITS, loadKeyHashFunction, MetadError, PartitionMap } from '@metad/contract';
import type { ClientOptions } from '../client-options.js';
import { MetadClient } from '../metad-client.js';
import {
  ManualClock,
  MemoryBroker,
  type JsonMessageBody,
  type MemoryConnection,
} from '../testing/index.js';

const CMD = 'metad.v1.p.1.cmd';
const anyNode = 'metad.v1.cmd.prod.AssignResource';

let clock: ManualClock;
let broker: MemoryBroker;
let connection: MemoryConnection;
let client: MetadClient;

/** Creates a client that has loaded the map of a cluster with one partition. */
async function start(options: Partial<ClientOptions> = {}): Promise<void> {
  clock = new ManualClock();
  broker = new MemoryBroker();
  connection = broker.connect();
  const { data: map } = PartitionMap.withEqualRanges(1);
  broker.answer('metad.v1.admin._any.cluster.map', () => ({ incarnation: 'aa', map }));
  broker.answer('metad.v1.cmd.*.*', (body) => applied(body, 'any node'));
  const random = { fraction: () => 0.5, below: () => 0 };
  client = await MetadClient.over(connection, { namespace: 'prod', clock, random, ...options });
  await assign(0);
  await clock.advance(10);
  broker.published.length = 0;
}

const applied = (body: JsonMessageBody, by = 'leader'): JsonMessageBody => ({
  outcome: 'applied',
  version: 1,
  position: 'm1.aa.1.5',
  events: [],
  record: { id: resourceOf(body), by },
});
const resourceOf = (body: JsonMessageBody): unknown =>
  (body['data'] as JsonMessageBody)['resourceId'];
const refusal = (code: MetadError['code'], details = {}): JsonMessageBody => ({
  ...new MetadError(code, 'as scripted', details).toBody(),
});

/** A fake leader that answers each request of a batch, or the entire batch with `whole`. */
function lead(
  answer: (body: JsonMessageBody) => JsonMessageBody,
  whole: () => JsonMessageBody | null | undefined = () => undefined,
) {
  return broker.answer(CMD, (body) => {
    const said = whole();
    if (said !== undefined) return said;
    return Array.isArray(body)
      ? (body as JsonMessageBody[]).map((each) => answer(each))
      : answer(body);
  });
}

const assign = (at: number, options = {}): Promise<string> =>
  client
    .command('AssignResource', { tenantId: 'a', resourceId: `r${at}`, node: 'n' }, options)
    .then(
      ({ outcome, record }) => {
        const { id, by } = record as unknown as { id: string; by: string };
        return `${id} ${outcome} by ${by}`;
      },
      (error: unknown) => (error instanceof MetadError ? error.code : String(error)),
    );
const assignAll = (count: number): Promise<string[]> =>
  Promise.all(Array.from({ length: count }, (_, at) => assign(at)));

/** Returns the number of requests in each message published to a subject. */
const lengths = (subject = CMD): number[] =>
  broker.published
    .filter((message) => message.subject === subject)
    .map(({ text }) => JSON.parse(text) as unknown)
    .map((body) => (Array.isArray(body) ? body.length : 1));

const by = (who: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `r${at} applied by ${who}`);

beforeEach(async () => {
  await loadKeyHashFunction();
  await start();
});
afterEach(() => connection.close());

describe('requests to one leader', () => {
  it('are sent at once if nothing is in flight', async () => {
    lead(applied);
    const call = assign(0);
    expect(lengths()).toEqual([1]);
    expect(await call).toBe('r0 applied by leader');
    await assign(1);
    expect(lengths()).toEqual([1, 1]);
  });

  it('are batched under load, and each gets its own reply', async () => {
    lead(applied);
    expect(await assignAll(300)).toEqual(by('leader', 300));
    const messages = lengths();
    expect(messages.reduce((sum, length) => sum + length, 0)).toBe(300);
    expect(messages.length).toBeLessThan(8);
    expect(Math.max(...messages)).toBe(DEFAULT_API_LIMITS.listRequestsMax);
    expect(client.statistics()).toMatchObject({ pending: 0, retries: 0 });
  });

  it('are never batched into an oversized message', async () => {
    lead(applied);
    const node = 'n'.repeat(30_000);
    const data = (at: number) => ({ tenantId: 'a', resourceId: `r${at}`, node });
    await Promise.all(
      Array.from({ length: 9 }, (_, at) => client.command('AssignResource', data(at))),
    );
    expect(Math.max(...lengths())).toBe(2);
  });

  it('fail individually, and only the failed ones are retried', async () => {
    const moved = refusal('PARTITION_MOVED', { partition: 1 });
    lead((body) =>
      resourceOf(body) === 'r2'
        ? refusal('NOT_LEADER')
        : resourceOf(body) === 'r3'
          ? moved
          : resourceOf(body) === 'r4'
            ? refusal('VERSION_CONFLICT')
            : applied(body),
    );
    const calls = assignAll(6);
    await clock.advance(100);
    const answers = by('leader', 6);
    answers.splice(2, 3, 'r2 applied by any node', 'r3 applied by any node', 'VERSION_CONFLICT');
    expect(await calls).toEqual(answers);
    expect(lengths(anyNode)).toEqual([1, 1]);
  });

  it('go through any node when there is no leader, or the whole list is refused', async () => {
    expect(await assignAll(5)).toEqual(by('any node', 5));
    lead(applied, () => refusal('NO_LEADER'));
    expect(await assignAll(5)).toEqual(by('any node', 5));
  });

  it('go through any node when the broker denies calls to leaders', async () => {
    connection.forbidden.add(CMD);
    const calls = assignAll(5);
    await clock.advance(10);
    expect(await calls).toEqual(by('any node', 5));
  });

  it('have an unknown outcome if the reply is malformed', async () => {
    await start({ timeoutMs: 15 });
    lead(applied, () => [applied({ data: {} })] as unknown as JsonMessageBody);
    const calls = assignAll(3);
    await clock.advance(100);
    expect(await calls).toEqual([expect.any(String), 'OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN']);
  });
});

describe('while a leader is silent', () => {
  it('each request times out individually', async () => {
    lead(applied, () => null);
    const ends: string[] = [];
    for (const timeoutMs of [1_000, 300, 600]) {
      void assign(timeoutMs, { timeoutMs }).then((end) => ends.push(`${timeoutMs} ${end}`));
    }
    const aborted = new AbortController();
    const call = assign(0, { signal: aborted.signal });
    await clock.advance(100);
    aborted.abort(new Error('enough'));
    expect([await call, ends]).toEqual(['Error: enough', []]);
    await clock.advance(1_000);
    expect(ends).toEqual(['300 OUTCOME_UNKNOWN', '600 OUTCOME_UNKNOWN', '1000 OUTCOME_UNKNOWN']);
    expect(client.statistics().pending).toBe(1);
  });

  it('later requests do not wait for its answers', async () => {
    let isSilent = true;
    const leader = lead(applied, () => (isSilent ? null : undefined));
    const stuck = assignAll(4);
    await clock.advance(1);
    expect(lengths()).toEqual([1, 3]);
    leader.isUp = false;
    const later = Promise.all([4, 5, 6, 7].map((at) => assign(at)));
    await clock.advance(100);
    expect(await later).toEqual(by('any node', 8).slice(4));
    isSilent = false;
    await clock.advance(5_000);
    expect(await stuck).toEqual(by('any node', 4));
  });

  it('queued requests are resent after the connection was lost', async () => {
    let isSilent = true;
    lead(applied, () => (isSilent ? null : undefined));
    const calls = [assignAll(4)];
    await clock.advance(1);
    calls.push(assignAll(4));
    await clock.advance(1);
    connection.cut();
    isSilent = false;
    await clock.advance(100);
    connection.restore();
    await clock.advance(1_000);
    expect(await Promise.all(calls)).toEqual([by('leader', 4), by('leader', 4)]);
    const sent = broker.published.filter(({ subject }) => subject === CMD);
    const ids = sent.flatMap(({ text }) => text.match(/"commandId":"[^"]+"/g) ?? []);
    expect([ids.length, new Set(ids).size]).toEqual([16, 8]);
  });
});

describe('a reply that did not fit into a batched message', () => {
  const cut = (body: JsonMessageBody): JsonMessageBody => ({
    ...applied(body),
    brief: true,
    record: null,
  });

  it('is requested again alone, and then returned in full', async () => {
    lead((body) => (resourceOf(body) === 'r2' ? cut(body) : applied(body)));
    const answers = by('leader', 4);
    answers[2] = 'r2 applied by any node';
    expect(await assignAll(4)).toEqual(answers);
  });

  it('is not requested again for a rejection, because the command might then run', async () => {
    let refusals = 0;
    const busy = refusal('OVERLOADED', { brief: true });
    lead((body) => ((refusals += 1) > 1 ? applied(body) : busy));
    const call = assign(0);
    await clock.advance(1_000);
    expect(await call).toBe('r0 applied by leader');
    expect(lengths(anyNode)).toEqual([]);
  });

  it('stays shortened if the full reply is unavailable', async () => {
    lead(cut);
    broker.answer('metad.v1.cmd.*.*', () => refusal('NO_LEADER'));
    const reply = await client.command('AssignResource', {
      tenantId: 'a',
      resourceId: 'r',
      node: 'n',
    });
    expect(reply).toMatchObject({ outcome: 'applied' });
  });

  it('is requested again alone for a lookup', async () => {
    const found = { item: { node: 'n' }, position: 'm1.aa.1.9', lagMs: 0 };
    const details = { limit: 'listReplyBytesMax' };
    broker.answer('metad.v1.p.1.query', () => refusal('TOO_LARGE', details));
    broker.answer('metad.v1.query.*.*', () => found);
    const look = client.query('GetResource', { tenantId: 'a', resourceId: 'r' });
    expect(await look).toEqual(found);
  });

  it('makes later batches smaller', async () => {
    lead((body) => ({ ...applied(body), filler: 'x'.repeat(16 * 1024) }));
    await assignAll(40);
    broker.published.length = 0;
    await assignAll(40);
    expect(Math.max(...lengths())).toBe(15);
  });
});

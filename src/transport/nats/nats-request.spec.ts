import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { DEFAULT_API_LIMITS, MetadError } from '@metad/contract';
import type { Msg } from '@nats-io/transport-node';
import { EndpointStatistics } from './endpoint-statistics.js';
import {
  createUnbatchedNatsRequest,
  handleRequestBatch,
  type NatsEndpoint,
  type NatsRequest,
} from './nats-request.js';

type Handler = NatsEndpoint['handle'];

interface Sent {
  readonly body: unknown;
  readonly status: number | null;
}

afterEach(() => void jest.restoreAllMocks());

/** Sends one message to an endpoint with this handler; `sent` gets what it publishes. */
function send(text: string, handle: Handler) {
  const sent: Sent[] = [];
  const statistics = new EndpointStatistics();
  const endpoint: NatsEndpoint = {
    settings: { requestBytesMax: 64, logger: { error: () => undefined } },
    handle,
    takesLists: true,
    isForClients: false,
    isReadOnly: false,
    payloadBytesMax: () => 1024 * 1024,
    addressOf: () => ({ names: ['1', 'cmd'], provedBy: null }),
    since: performance.now() - 5_000,
    statistics,
    unanswered: new Set(),
    publish: (_reply, payload, failure) =>
      sent.push({
        body: JSON.parse(Buffer.from(payload).toString()),
        status: failure?.status ?? null,
      }),
  };
  handleRequestBatch(endpoint, { data: Buffer.from(text), reply: '_INBOX.a' } as unknown as Msg);
  const ask = (): void =>
    handleRequestBatch(endpoint, { data: Buffer.from('[]'), reply: '_INBOX.a' } as unknown as Msg);
  return { sent, statistics, ask, endpoint };
}

/** Replies to `{"say": …}` with the given value, and to any other request with an error. */
const echo: Handler = (request) => {
  try {
    const { value, body } = request.read();
    request.reply(value['say']);
    expect(JSON.parse(Buffer.from(body).toString())).toEqual(value);
  } catch (error) {
    request.reject(error);
  }
};

const codes = (body: unknown): unknown[] =>
  (body as { error?: { code: string } }[]).map((each) => each.error?.code ?? each);

describe('a parked request', () => {
  it('is neither in flight nor unanswered, and is counted once', () => {
    const { sent, statistics, endpoint } = send('[]', echo);
    const request = createUnbatchedNatsRequest(endpoint, {
      data: Buffer.from('{"say":1}'),
    } as never);
    request.markParked();
    expect([statistics.inFlight, endpoint.unanswered.size]).toEqual([0, 0]);
    echo(request);
    expect([sent.at(-1)?.body, statistics.inFlight, statistics.requests]).toEqual([1, 0, 1]);
  });
});

describe('a message with a list of requests', () => {
  it('gets one reply that lists the answers in request order', () => {
    const taken: NatsRequest[] = [];
    const { sent, statistics } = send('[{"say":1},{"say":2},{"say":3}]', (request) =>
      taken.push(request),
    );
    expect(statistics.inFlight).toBe(3);
    for (const request of [taken[2], taken[0]]) echo(request as NatsRequest);
    expect([sent, statistics.inFlight]).toEqual([[], 1]);
    echo(taken[1] as NatsRequest);
    expect(sent).toEqual([{ body: [1, 2, 3], status: null }]);
    expect(statistics).toMatchObject({ inFlight: 0, requests: 3, errors: 0 });
  });

  it('gets an error for each failed request without affecting the others', () => {
    const long = JSON.stringify({ say: 'x'.repeat(64) });
    const { sent, statistics } = send(`[{"say":1},{bad},7,${long},{"say":2}]`, echo);
    const [{ body } = { body: [] }] = sent;
    expect(codes(body)).toEqual([1, 'INVALID_ARGUMENT', 'INVALID_ARGUMENT', 'TOO_LARGE', 2]);
    expect(statistics).toMatchObject({ inFlight: 0, requests: 5, errors: 3 });
    expect(statistics.lastError).toMatch(/^TOO_LARGE/);
  });

  it('may be empty, and the reply then gives the age of the subscription', () => {
    jest.spyOn(performance, 'now').mockReturnValue(8_000);
    const { sent, statistics } = send('[]', () => {
      throw new Error('was taken');
    });
    expect(sent).toEqual([{ body: { listensForMs: 5_000, oldestMs: 0 }, status: null }]);
    expect(statistics).toMatchObject({ inFlight: 0, requests: 0, errors: 0 });
  });

  it('has its age reported to an empty list until it is answered', async () => {
    const taken: NatsRequest[] = [];
    const { sent, ask } = send('[{"say":1}]', (request) => taken.push(request));
    await new Promise((resolve) => setTimeout(resolve, 5));
    ask();
    echo(taken[0] as NatsRequest);
    ask();
    const ages = sent.map(({ body }) => (body as { oldestMs?: number }).oldestMs);
    expect(ages).toEqual([expect.any(Number), undefined, 0]);
    expect(ages[0]).toBeGreaterThan(0);
  });

  it.each([
    ['[{"say":1}', 'INVALID_ARGUMENT', 400],
    ['[{"say":1},]', 'INVALID_ARGUMENT', 400],
    [`[${'{},'.repeat(DEFAULT_API_LIMITS.listRequestsMax)}{}]`, 'TOO_LARGE', 413],
  ])('is rejected as a whole, naming the limit, if it is %.12s', (text, code, status) => {
    const { sent, statistics } = send(text, () => {
      throw new Error('was taken');
    });
    const message = expect.stringMatching(/listRequestsMax/);
    expect(sent).toEqual([{ body: { error: expect.objectContaining({ code, message }) }, status }]);
    expect(statistics).toMatchObject({ inFlight: 0, requests: 1, errors: 1 });
  });
});

describe('answers that are too large for one message', () => {
  const record = { id: 'a', data: 'x'.repeat(DEFAULT_API_LIMITS.listReplyBytesMax / 2) };
  const applied = { outcome: 'applied', version: 3, events: [{ type: 'a' }], record };
  const refused = new MetadError('VERSION_CONFLICT', 'is 3', { version: 3, record }).toBody();
  const found = { item: record, position: 'm1.a.1.1', lagMs: 0 };

  const answered = (...answers: object[]): unknown => {
    let at = 0;
    const { sent } = send(`[${answers.map(() => '{}').join(',')}]`, (request) =>
      request.reply(answers[(at += 1) - 1]),
    );
    return sent[0]?.body;
  };

  it('are shortened, starting with the last', () => {
    const brief = { ...applied, brief: true, events: [], record: null };
    const small = { outcome: 'noop', version: 1, events: [], record: null };
    expect(answered(applied, small, applied)).toEqual([applied, small, brief]);
    expect(answered(small, small)).toEqual([small, small]);
  });

  it('omit the record of a rejection, and ask for a look-up to be repeated', () => {
    const error = { ...refused.error, details: { version: 3, brief: true } };
    const [first, second, third] = answered(applied, refused, found) as Record<string, unknown>[];
    expect([first, second]).toEqual([applied, { error }]);
    expect(third).toMatchObject({
      error: { code: 'TOO_LARGE', details: { limit: 'listReplyBytesMax' } },
    });
  });
});

describe('an error reply', () => {
  it('has a text that is valid in a header', () => {
    const error = new MetadError('NOT_FOUND', `no tenant é\r\nX: y ${'z'.repeat(300)}`);
    const { statistics } = send('[{}]', (request) => request.reject(error));
    expect(statistics.lastError).toMatch(/^NOT_FOUND: no tenant X: y z+$/);
    expect(statistics.lastError).toHaveLength(200);
  });

  it('replaces a reply that cannot be encoded', () => {
    const { sent } = send('[{}]', (request) => request.reply({ count: 1n }));
    expect(codes(sent[0]?.body)).toEqual(['OUTCOME_UNKNOWN']);
  });
});

import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { createNatsSubjectBuilders } from '@metad/contract';
import { asNodeName, seededRandom, type NodeName } from '@metad/foundation';
import { MemoryNetwork } from '@metad/raft/testing';
import { NatsTransport, type SenderMembershipCheckOptions, type Transport } from '@metad/raft';
import type { NatsConnection } from '@nats-io/transport-node';
import { connectTo, openTestBroker, type TestBroker } from '../fixtures/broker/test-broker.js';
import { eventually, patienceMs } from '../fixtures/eventually.js';
import { realTime } from '../integration/raft/test-time.js';

const { clock } = realTime;
const [n1, n2] = ['n1', 'n2'].map(asNodeName) as [NodeName, NodeName];
const text = (frame: Uint8Array | null): string => Buffer.from(frame ?? []).toString();

interface Fixture {
  start(): Promise<void>;
  open(self: NodeName, membership?: SenderMembershipCheckOptions): Promise<Transport>;
  stop(): Promise<void>;
}

function memory(): Fixture {
  const memoryNetwork = new MemoryNetwork(clock);
  return {
    start: async () => {},
    open: (self, membership) => Promise.resolve(memoryNetwork.transport(self, membership)),
    stop: async () => {},
  };
}

function nats(secrets: readonly string[]): Fixture {
  let broker: TestBroker;
  const connections: NatsConnection[] = [];
  return {
    start: async () => {
      broker = await openTestBroker();
    },
    open: async (self, membership) => {
      const connection = await connectTo(broker.url);
      connections.push(connection);
      const random = seededRandom(connections.length);
      const subjects = createNatsSubjectBuilders(broker.prefix);
      const cluster = 'c1';
      return new NatsTransport({
        connection,
        clock,
        random,
        self,
        cluster,
        subjects,
        secrets,
        ...membership,
      });
    },
    stop: async () => {
      for (const connection of connections) await connection.close();
      await broker.close();
    },
  };
}

const fixtures: [string, Fixture][] = [
  ['in memory', memory()],
  ['over NATS', nats([])],
  ['over NATS with signed frames', nats(['the present secret', 'the coming secret'])],
];

describe.each(fixtures)('a transport %s', (_name, fixture) => {
  const opened: Transport[] = [];

  const open = async (
    self: NodeName,
    membership?: SenderMembershipCheckOptions,
  ): Promise<Transport> => {
    const transport = await fixture.open(self, membership);
    opened.push(transport);
    return transport;
  };
  const ask = (
    from: Transport,
    to: NodeName,
    frame: Uint8Array,
    timeoutMs = patienceMs,
  ): Promise<string> =>
    new Promise((resolve) => {
      from.request(to, frame, timeoutMs, (failure, reply) => resolve(failure ?? text(reply)));
    });

  beforeAll(() => fixture.start());
  afterEach(async () => {
    for (const transport of opened.splice(0)) await transport.close();
  });
  afterAll(() => fixture.stop());

  it('delivers a request to its recipient and returns the reply', async () => {
    const [a, b] = [await open(n1), await open(n2)];
    await a.listen(() => {});
    await b.listen((from, frame, respond) => respond(Buffer.from(`${from} said ${text(frame)}`)));
    expect(await ask(a, n2, Buffer.from('hello'))).toBe('n1 said hello');
  });

  it('matches each of many concurrent requests with its own reply', async () => {
    const [a, b] = [await open(n1), await open(n2)];
    await a.listen(() => {});
    await b.listen((_from, frame, respond) => {
      const copy = new Uint8Array(frame);
      if (copy[0] === 0x31) clock.after(5, () => respond(copy));
      else respond(copy);
    });
    const numbers = Array.from({ length: 500 }, (_, at) => String(at));
    const answers = await Promise.all(numbers.map((number) => ask(a, n2, Buffer.from(number))));
    expect(answers).toEqual(numbers);
  });

  it('copies a frame before request or respond returns', async () => {
    const [a, b] = [await open(n1), await open(n2)];
    await a.listen(() => {});
    await b.listen((_from, frame, respond) => {
      const answer = Buffer.from(text(frame));
      respond(answer);
      answer.fill('x');
    });
    const frame = Buffer.from('mine');
    const answer = ask(a, n2, frame);
    frame.fill('x');
    expect(await answer).toBe('mine');
  });

  it('rejects frames from a node whose disk id does not match its name', async () => {
    const knowsBoth = (_node: NodeName, disk: string): boolean => disk !== 'of nobody';
    const a = await open(n1, { disk: 'of n1', isMember: knowsBoth });
    const b = await open(n2, { disk: 'of nobody', isMember: knowsBoth });
    const heard: string[] = [];
    const answer = (from: NodeName, frame: Uint8Array, respond: (reply: Uint8Array) => void) => {
      heard.push(`${from}: ${text(frame)}`);
      respond(frame);
    };
    await a.listen(answer);
    await b.listen(answer);
    expect(
      await Promise.all([ask(a, n2, Buffer.from('a'), 50), ask(b, n1, Buffer.from('b'), 50)]),
    ).toEqual(['timeout', 'timeout']);
    await eventually('both are refused', () => a.stats().refused['sender'] === 2);
    expect(heard).not.toContain('n2: b');
  });

  it('delivers only the first reply', async () => {
    const [a, b] = [await open(n1), await open(n2)];
    await a.listen(() => {});
    await b.listen((_from, _frame, respond) => {
      respond(Buffer.from('first'));
      respond(Buffer.from('second'));
    });
    expect(await ask(a, n2, Buffer.from('?'))).toBe('first');
    expect(await ask(a, n2, Buffer.from('?'))).toBe('first');
  });

  it('fails with "gone" when the recipient is not listening', async () => {
    const a = await open(n1);
    await a.listen(() => {});
    expect(await ask(a, n2, Buffer.from('?'))).toBe('gone');
  });

  it('fails with "gone" after the recipient has closed', async () => {
    const [a, b] = [await open(n1), await open(n2)];
    await a.listen(() => {});
    await b.listen((_from, _frame, respond) => respond(Buffer.from('here')));
    expect(await ask(a, n2, Buffer.from('?'))).toBe('here');
    await b.close();
    expect(await ask(a, n2, Buffer.from('?'))).toBe('gone');
  });

  it('fails with "timeout" when no reply arrives', async () => {
    const [a, b] = [await open(n1), await open(n2)];
    await a.listen(() => {});
    await b.listen(() => {});
    expect(await ask(a, n2, Buffer.from('?'), 50)).toBe('timeout');
  });

  it('fails pending and later requests with "closed" once it is closed', async () => {
    const [a, b] = [await open(n1), await open(n2)];
    await a.listen(() => {});
    await b.listen(() => {});
    const waiting = ask(a, n2, Buffer.from('?'));
    await a.close();
    expect(await waiting).toBe('closed');
    expect(await ask(a, n2, Buffer.from('?'))).toBe('closed');
  });

  it('accepts a frame of the maximum size and rejects a larger one', async () => {
    const [a, b] = [await open(n1), await open(n2)];
    await a.listen(() => {});
    await b.listen((_from, frame, respond) => respond(Buffer.from(String(frame.length))));
    const max = a.frameBytesMax;
    expect(await ask(a, n2, new Uint8Array(max))).toBe(String(max));
    expect(await ask(a, n2, new Uint8Array(max + 1))).toBe('refused');
  });

  it('counts frames and bytes in both directions', async () => {
    const [a, b] = [await open(n1), await open(n2)];
    await a.listen(() => {});
    await b.listen((_from, _frame, respond) => respond(Buffer.from('12345')));
    await ask(a, n2, Buffer.from('123'));
    const [before, there] = [a.stats(), b.stats()];
    await ask(a, n2, Buffer.from('123'));
    const after = a.stats();
    expect(after.framesSent - before.framesSent).toBe(1);
    expect(after.framesReceived - before.framesReceived).toBe(1);
    expect(after.bytesSent - before.bytesSent).toBeGreaterThanOrEqual(3);
    expect(b.stats().bytesSent - there.bytesSent).toBeGreaterThanOrEqual(5);
    expect(after.refused).toEqual({});
  });
});

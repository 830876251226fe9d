import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { delay } from '@metad/foundation';
import { DatabaseLinkMonitor } from './database-link-monitor.js';

/** The round trip of a link in milliseconds, or the way in which the link fails. */
type Link = number | 'silent' | 'refused';

/** A node with a simulated link to its database. */
class SimulatedNode {
  link: Link = 1;
  isCaughtUp = true;
  /** False for a node that does not know the operation of the peers. */
  answersPeers = true;
  reconnects = 0;
  silences = 0;
  refusalMs = 0;
  hasOneSession = false;
  readonly withdrawals: boolean[] = [];
  /** The value of `isWithdrawn` in the last request from each peer. */
  readonly notices = new Map<string, boolean>();
  readonly monitor: DatabaseLinkMonitor;
  private aborts: (() => void)[] = [];
  private stalled: (() => void)[] = [];

  constructor(
    name: string,
    private readonly clock: ManualClock,
    nodes: ReadonlyMap<string, SimulatedNode>,
  ) {
    this.monitor = new DatabaseLinkMonitor({
      clock,
      probe: () => this.probe(),
      abortProbe: () => this.aborts.splice(0).forEach((abort) => abort()),
      peers: {
        names: () => [...nodes.keys()].filter((other) => other !== name),
        checkLink: (other, isWithdrawn, timeoutMs) => {
          const peer = nodes.get(other) as SimulatedNode;
          if (!peer.answersPeers) return Promise.reject(new Error('unknown operation'));
          peer.notices.set(name, isWithdrawn);
          return Promise.race([peer.monitor.check(), delay(clock, timeoutMs).then(() => false)]);
        },
      },
      isCaughtUp: () => this.isCaughtUp,
      reconnect: () => void (this.reconnects += 1),
      hasOneSession: () => this.hasOneSession,
      onSilence: () => void (this.silences += 1),
      onTrouble: () => undefined,
    });
    this.monitor.onChange(() => this.withdrawals.push(this.monitor.reason !== null));
  }

  /** Ends a silence, and delivers the replies that it has delayed. */
  resume(): void {
    this.link = 1;
    for (const reply of this.stalled.splice(0)) reply();
  }

  private async probe(): Promise<void> {
    if (this.refusalMs > 0) await delay(this.clock, this.refusalMs);
    if (this.link === 'refused') throw new Error('connection refused');
    if (this.link !== 'silent') return delay(this.clock, this.link);
    return new Promise((resolve, reject) => {
      this.stalled.push(resolve);
      this.aborts.push(() => reject(new Error('connection terminated')));
    });
  }
}

async function startNodes(count = 3) {
  const clock = new ManualClock();
  const nodes = new Map<string, SimulatedNode>();
  for (let at = 1; at <= count; at += 1) {
    const node = new SimulatedNode(`n${at}`, clock, nodes);
    nodes.set(`n${at}`, node);
    node.monitor.start();
    await clock.advance(330);
  }
  await clock.advance(2_000);
  const all = [...nodes.values()];
  const [n1, n2, n3] = all as [SimulatedNode, SimulatedNode, SimulatedNode];
  return { clock, all, n1, n2, n3 };
}

describe.each<[Link, RegExp]>([
  ['silent', /does not reply/],
  ['refused', /connection refused/],
  [150, /takes 150 ms/],
  [700, /does not reply/],
])('a node whose link is %s', (link, cause) => {
  it('withdraws within three seconds, names the cause and tells its peers', async () => {
    const { clock, n1, n2, n3 } = await startNodes();
    n1.link = link;
    await clock.advance(link === 700 ? 3_500 : 3_000);
    expect(n1.monitor.reason).toMatch(cause);
    expect(n1.monitor.substitutes()).toEqual(['n2', 'n3']);
    expect([n2.notices.get('n1'), n3.notices.get('n1')]).toEqual([true, true]);
    expect(await n1.monitor.check()).toBe(false);
  });

  it('returns once, and only after the link has been good for a while', async () => {
    const { clock, n1, n2 } = await startNodes();
    for (let flap = 0; flap < 4; flap += 1) {
      n1.link = link;
      await clock.advance(5_000);
      n1.link = 1;
      await clock.advance(3_000);
    }
    expect(n1.withdrawals).toEqual([true]);
    await clock.advance(7_000);
    expect(n1.withdrawals).toEqual([true, false]);
    expect(n1.monitor.substitutes()).toEqual([]);
    expect(n2.notices.get('n1')).toBe(false);
  });

  it('does not withdraw if all nodes have that link', async () => {
    const { clock, all } = await startNodes();
    for (const node of all) node.link = link;
    await clock.advance(20_000);
    for (const node of all) node.resume();
    await clock.advance(5_000);
    expect(all.flatMap(({ withdrawals }) => withdrawals)).toEqual([]);
    expect(all.map(({ reconnects }) => reconnects)).toEqual([0, 0, 0]);
  });
});

it.each([600, 1_050, 1_550, 2_050, 2_550])(
  'no node withdraws after the database has stalled for %i ms',
  async (stallMs) => {
    const { clock, all } = await startNodes();
    for (const node of all) node.link = 'silent';
    await clock.advance(stallMs);
    for (const node of all) node.resume();
    await clock.advance(5_000);
    expect(all.flatMap(({ withdrawals }) => withdrawals)).toEqual([]);
  },
);

it('a node does not withdraw in favour of peers that are only a little faster', async () => {
  const { clock, n1, n2, n3 } = await startNodes();
  [n1.link, n2.link, n3.link] = [120, 80, 80];
  await clock.advance(20_000);
  expect(n1.withdrawals).toEqual([]);
});

it('only the peers that answer and have a good link are substitutes', async () => {
  const { clock, n1, n2, n3 } = await startNodes();
  n1.link = 'silent';
  n2.answersPeers = false;
  await clock.advance(3_000);
  expect(n1.monitor.substitutes()).toEqual(['n3']);
  n3.link = 'refused';
  await clock.advance(2_000);
  expect(n1.withdrawals).toEqual([true, false]);
  expect(n3.withdrawals).toEqual([]);
});

it('a node replaces its connections when a silent link returns, but not after a slow one', async () => {
  const { clock, n1, n2 } = await startNodes();
  [n1.link, n2.link] = ['silent', 300];
  await clock.advance(10_000);
  expect(n1.reconnects).toBe(0);
  [n1.link, n2.link] = [1, 1];
  await clock.advance(10_000);
  expect([n1.reconnects, n2.reconnects]).toEqual([1, 0]);
});

it('a node waits for its tables before it returns, but for a limited time', async () => {
  const { clock, n1 } = await startNodes();
  n1.link = 'refused';
  n1.isCaughtUp = false;
  await clock.advance(3_000);
  n1.link = 1;
  await clock.advance(50_000);
  expect(n1.withdrawals).toEqual([true]);
  await clock.advance(15_000);
  expect(n1.withdrawals).toEqual([true, false]);
});

it.each([
  [1, 'silent', 'PostgreSQL does not reply to this node'],
  [3, 'silent', 'PostgreSQL does not reply to this node'],
  [1, 'refused', 'connection refused'],
  [3, 'refused', 'connection refused'],
  [3, 2_000, null],
] as const)('%i nodes whose links are %s report the outage %s', async (count, link, outage) => {
  const { clock, all } = await startNodes(count);
  for (const node of all) node.link = link;
  await clock.advance(7_000);
  for (let second = 0; second < 10; second += 1) {
    expect(all.map(({ monitor }) => monitor.outage)).toEqual(all.map(() => outage));
    await clock.advance(1_000);
  }
  expect(all.map(({ silences }) => silences)).toEqual(all.map(() => Number(link === 'silent')));
  for (const node of all) node.resume();
  await clock.advance(3_000);
  expect(all.map(({ monitor }) => monitor.outage)).toEqual(all.map(() => null));
});

it('a silent connection is no outage if its replacement works', async () => {
  const { clock, n1 } = await startNodes(1);
  n1.link = 'silent';
  await clock.advance(2_500);
  n1.link = 1;
  await clock.advance(10_000);
  expect(n1.silences).toBe(0);
});

it('slow refusals are no silence', async () => {
  const { clock, n1 } = await startNodes(1);
  Object.assign(n1, { refusalMs: 1_200, link: 'refused' });
  await clock.advance(20_000);
  expect([n1.monitor.outage, n1.silences]).toEqual(['connection refused', 0]);
});

it('a long transaction on a database with one session is no outage', async () => {
  const { clock, n1 } = await startNodes(1);
  Object.assign(n1, { hasOneSession: true, link: 'silent' });
  await clock.advance(20_000);
  expect([n1.monitor.outage, n1.silences]).toEqual([null, 0]);
});

it('healthy nodes send each other nothing', async () => {
  const { all } = await startNodes();
  expect(all.map(({ notices }) => notices.size)).toEqual([0, 0, 0]);
});

import { describe, expect, it } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import { due } from '../../fixtures/share.js';
import { CLIENTS, World, type Request, type SimulatedNode } from './world.js';

const TYPES = ['command', 'other', 'read'] as const;
const othersThan = (world: World, name: string) => [
  CLIENTS,
  ...world.names.filter((other) => other !== name),
];

/** Faults of one node that close no connection. */
const SILENCES = {
  'is frozen': (world: World, name: string) => world.freeze(name),
  'cannot send': (world: World, name: string) => world.stall([name], othersThan(world, name)),
  'cannot receive': (world: World, name: string) => world.stall(othersThan(world, name), [name]),
  'is cut off from its peers'(world: World, name: string) {
    const ends = [world.stall([name], world.names), world.stall(world.names, [name])];
    return () => ends.forEach((end) => end());
  },
};

async function startWorld(count = 3, isBrokerAlone = true): Promise<World> {
  const world = new World(seededRandom(1), count, isBrokerAlone);
  await world.pass(2_000);
  return world;
}

/** Sends a request every 20 ms, and returns the requests once each could have been answered. */
async function requestsDuring(world: World, ms: number, type = 'command', subject?: string) {
  const requests: Request[] = [];
  await world.pass(ms, () => world.now % 20 === 0 && requests.push(world.publish(type, subject)));
  await world.pass(20);
  return requests;
}

const actorCounts = (requests: Request[]) => new Set(requests.map(({ actors }) => actors.length));

describe.each([3, 5, 7])('in a cluster of %i nodes', (count) => {
  it.each(Object.entries(SILENCES))('service resumes while a node %s', async (_, silence) => {
    const world = await startWorld(count);
    const end = silence(world, 'n2');
    await requestsDuring(world, 3_000);
    const during = await requestsDuring(world, 3_000);
    expect(actorCounts(during)).toEqual(new Set([1]));

    end();
    await requestsDuring(world, 1_000);
    const after = await requestsDuring(world, 2_000);
    expect(actorCounts(after)).toEqual(new Set([1]));
    expect(after.every(({ copies }) => copies === 1)).toBe(true);
    expect(after.flatMap(({ actors }) => actors)).toContain('n2');
    expect(world.groups).toEqual(Array(count).fill(1));
    expect(during.flatMap((one) => [...one.actors, ...one.uncertainActors])).not.toContain('n2');
  });
});

it.each([
  ['all reads that only it received during a short stall', 2_000, false],
  ['only a part of the reads of a long stall', 30_000, true],
])('a node that wakes up serves %s', async (_, stallMs, refuses) => {
  const world = await startWorld();
  const wake = world.freeze('n2');
  const requests = await requestsDuring(world, stallMs, 'read');
  wake();
  await world.pass(1_500);
  expect(world.groups).toEqual([1, 1, 1]);
  expect(requests.some(({ uncertainActors }) => uncertainActors.includes('n2'))).toBe(true);
  expect(requests.some(({ refusers }) => refusers.length > 0)).toBe(refuses);
});

describe('the group stays', () => {
  it('if a node is killed, and every request is served', async () => {
    const world = await startWorld();
    world.kill('n2');
    expect(actorCounts(await requestsDuring(world, 5_000))).toEqual(new Set([1]));
    expect(world.groups).toEqual([0, 0, 0]);
  });

  it('if all nodes stall together, and they then act on what has arrived', async () => {
    const world = await startWorld();
    const ends = world.names.map((name) => world.freeze(name));
    const requests = await requestsDuring(world, 5_000);
    for (const end of ends) end();
    await world.pass(3_000);
    expect([world.groups, actorCounts(requests)]).toEqual([[0, 0, 0], new Set([1])]);
  });

  it('if the broker stalls, although the replies then arrive one after another', async () => {
    const world = await startWorld();
    const ends = ['n1', 'n2'].map((name) => world.stall([name], world.names));
    const endLast = world.stall(['n3'], world.names);
    await world.pass(5_000);
    for (const end of ends) end();
    await world.pass(200);
    endLast();
    await world.pass(3_000);
    expect(world.groups).toEqual([0, 0, 0]);
  });

  it('if only the route between two nodes closes', async () => {
    const world = await startWorld();
    world.closeRoute('n1', 'n2');
    expect(actorCounts(await requestsDuring(world, 6_000))).toEqual(new Set([1]));
    expect(world.groups).toEqual([0, 0, 0]);
  });

  it('if the silent node has no subscriptions', async () => {
    const world = await startWorld();
    void world.node('n2').subscriptions.remove('shared');
    await world.pass(50);
    world.freeze('n2');
    await world.pass(5_000);
    expect(world.groups).toEqual([0, 0, 0]);
  });

  it("if a node's permissions name the queue", async () => {
    const world = await startWorld();
    world.restricted.add('n1');
    world.freeze('n2');
    await world.pass(5_000);
    expect(world.groups).toEqual([0, 0, 0]);
  });
});

it('the nodes return to the plain queue if a numbered one is no longer permitted', async () => {
  const world = await startWorld();
  world.freeze('n2');
  await world.pass(3_000);
  world.restricted.add('n1');
  await world.pass(2_000);
  expect(world.groups).toEqual([2, 0, 2]);
  expect(new Set([...world.subscriptions].map(({ queue }) => queue))).toEqual(new Set(['metad']));
});

it("a leader's subject is served without a gap while a follower is left behind", async () => {
  const world = await startWorld();
  world.node('n1').listen('leader', true);
  await world.pass(10);
  world.freeze('n2');
  const requests: Request[] = [];
  await world.pass(3_000, () => requests.push(world.publish('command', 'leader')));
  await world.pass(20);
  expect(world.groups).toEqual([1, 0, 1]);
  const unserved = requests.filter((one) => one.actors.length + one.uncertainActors.length !== 1);
  // The links of the simulation can deliver the unsubscription 2 ms before the subscription.
  expect(unserved.filter(({ copies }) => copies > 0)).toEqual([]);
  expect(unserved.length).toBeLessThanOrEqual(2);
});

describe('a single cut link', () => {
  const CUTS = {
    closes: (world: World) => world.closeRoute('n1', 'n3'),
    stalls(world: World) {
      const ends = [world.stall(['n1'], ['n3']), world.stall(['n3'], ['n1'])];
      return () => ends.forEach((end) => end());
    },
    'stalls in one direction': (world: World) => world.stall(['n1'], ['n3']),
  };

  /** Sends requests from every zone, and returns who has acted on them. */
  async function actorsOfAllZones(world: World): Promise<Set<string>> {
    const requests: Request[] = [];
    const publish = (zone: string) => requests.push(world.publish('command', 'shared', zone));
    await world.pass(1_000, () => world.now % 20 === 0 && world.names.forEach(publish));
    await world.pass(20);
    return new Set(requests.map(({ actors }) => actors.join()));
  }

  const cutPeersOf = (world: World) => world.names.map((name) => world.node(name).links.cutPeers);

  describe.each([3, 5])('among %i nodes', (count) => {
    it.each(Object.entries(CUTS))('is bypassed in every zone if it %s', async (_, cut) => {
      const world = await startWorld(count, false);
      const heal = cut(world);
      await world.pass(6_000);
      const inBetween = world.names.filter((name) => name !== 'n1' && name !== 'n3');
      expect(await actorsOfAllZones(world)).toEqual(new Set(inBetween));
      expect(cutPeersOf(world).slice(0, 3)).toEqual([['n3'], [], ['n1']]);

      heal();
      await world.pass(7_000);
      expect(await actorsOfAllZones(world)).toEqual(new Set(world.names));
      expect(cutPeersOf(world).flat()).toEqual([]);
    });
  });

  it('is bypassed if it keeps breaking', async () => {
    const world = await startWorld(3, false);
    for (let round = 0; round < 6; round += 1) {
      const heal = CUTS.closes(world);
      await world.pass(750);
      heal();
      await world.pass(500);
    }
    expect(await actorsOfAllZones(world)).toEqual(new Set(['n2']));
  });

  it('changes the group only once, although both ends go on listening', async () => {
    const world = await startWorld(3, false);
    for (const name of ['n1', 'n3']) world.node(name).listen(`leader-${name}`, true);
    CUTS['stalls in one direction'](world);
    await world.pass(12_000);
    expect(world.groups).toEqual([1, 1, 1]);
  });

  it('is not bypassed while the node in between does not serve', async () => {
    const world = await startWorld(3, false);
    CUTS.closes(world);
    await world.pass(5_000);
    void world.node('n2').subscriptions.remove('shared');
    await world.pass(1_000);
    expect(await actorsOfAllZones(world)).toEqual(new Set(['n1', 'n3']));
  });

  it('leaves every node serving if each has one', async () => {
    const world = await startWorld(4, false);
    world.closeRoute('n1', 'n3');
    world.closeRoute('n2', 'n4');
    await world.pass(5_000);
    expect(await actorsOfAllZones(world)).toEqual(new Set(world.names));
  });

  it('is not seen in a congested link, whose replies come too late', async () => {
    const world = await startWorld(3, false);
    world.delay('n1', 'n3', 2_000);
    await world.pass(10_000);
    expect(world.node('n1').agreement.silentPeers).toEqual(['n3']);
    expect([cutPeersOf(world).flat(), world.groups]).toEqual([[], [0, 0, 0]]);
  });

  it.each(['kill', 'freeze'] as const)('is not seen in a failed node (%s)', async (fault) => {
    const world = await startWorld(3, false);
    const expectNoCut = () => world.now % 50 === 0 && expect(cutPeersOf(world).flat()).toEqual([]);
    for (const ms of [300, 1_700, 5_000]) {
      const end = world[fault]('n3');
      await world.pass(ms, expectNoCut);
      end();
      await world.pass(1_000, expectNoCut);
    }
  });
});

it('a node reports the round trip of each link, without the stalls of its peer', async () => {
  const world = await startWorld();
  world.delay('n1', 'n3', 150);
  await world.pass(6_000);
  world.after(600, world.freeze('n3'));
  world.kill('n2');
  await world.pass(800);
  const [gone, far] = world.node('n1').links.reports();
  expect(gone).toEqual({ peer: 'n2', isCut: false, roundTripMs: null });
  expect(Math.floor(far.roundTripMs / 10)).toBe(15);
});

it('a node knows for how long a peer has been gone', async () => {
  const world = await startWorld();
  await world.pass(2_000);
  world.kill('n2');
  await world.pass(20_400);
  const { links } = world.node('n1');
  expect(Math.floor(links.silenceMsOf('n2') / 1_000)).toBe(20);
  expect(links.silenceMsOf('n3')).toBeNull();
});

describe('a node without a majority', () => {
  async function outcomesOn(world: World) {
    await world.pass(3_000);
    const subject = 'own';
    world.node('n1').listen(subject, false);
    await world.pass(10);
    const requests = TYPES.map((type) => world.publish(type, subject));
    const outcomes = () =>
      requests.map(({ actors, uncertainActors, refusers }) =>
        actors.length
          ? 'acts'
          : uncertainActors.length
            ? 'acts in doubt'
            : refusers.length
              ? 'refuses'
              : 'waits',
      );
    await world.pass(300);
    const early = outcomes();
    await world.pass(2_000);
    return [early, outcomes()];
  }

  it('answers reads late, and refuses the rest, if its peers are silent', async () => {
    const world = await startWorld();
    for (const name of ['n2', 'n3']) world.freeze(name);
    expect(await outcomesOn(world)).toEqual([
      ['waits', 'waits', 'waits'],
      ['refuses', 'refuses', 'acts in doubt'],
    ]);
  });

  it('also tries commands if its peers are gone from a cluster of brokers', async () => {
    const world = await startWorld(3, false);
    for (const name of ['n2', 'n3']) world.kill(name);
    expect(await outcomesOn(world)).toEqual([
      ['waits', 'waits', 'waits'],
      ['acts in doubt', 'refuses', 'acts in doubt'],
    ]);
  });

  it('acts on everything at once if its peers are gone from the only broker', async () => {
    const world = await startWorld();
    for (const name of ['n2', 'n3']) world.kill(name);
    expect((await outcomesOn(world))[0]).toEqual(['acts', 'acts', 'acts']);
  });

  it('discards its backlog if its peers have moved on and died while it was frozen', async () => {
    const world = await startWorld();
    const wake = world.freeze('n1');
    const requests = await requestsDuring(world, 4_000);
    for (const name of ['n2', 'n3']) world.kill(name);
    wake();
    await world.pass(3_000);
    expect(requests.flatMap((one) => [...one.actors, ...one.uncertainActors])).not.toContain('n1');
  });
});

describe('a node behind a leaf node, whose peers have moved on', () => {
  /** The link stalls and then closes. The clients still reach both sides, as when it has returned. */
  async function startCutOff(): Promise<World> {
    const world = await startWorld();
    world.leaves.add('n3');
    await world.pass(1_000);
    SILENCES['is cut off from its peers'](world, 'n3');
    await world.pass(3_000);
    world.sever('n3');
    await world.pass(1_000);
    expect(world.groups).toEqual([1, 1, 0]);
    return world;
  }

  it.each(['command', 'other'])('does not take its broker for the only one (%s)', async (type) => {
    const requests = await requestsDuring(await startCutOff(), 2_000, type);
    expect(requests.every(({ copies }) => copies === 2)).toBe(true);
    expect(actorCounts(requests)).toEqual(new Set([1]));
  });

  it("drops an application's messages, even if it has never seen its peers' broker", async () => {
    const world = await startCutOff();
    world.kill('n3')();
    for (const node of world.nodes.values()) node.listen('application', false, true);
    await world.pass(1_000);
    expect(world.node('n3').agreement.hasLease).toBe(true);
    const requests = await requestsDuring(world, 2_000, 'other', 'application');
    await world.pass(500);
    expect(actorCounts(requests)).toEqual(new Set([1]));
    expect(requests.every(({ refusers }) => refusers.join() === 'n3')).toBe(true);
  });
});

it('a node that has subscribed without a majority drops what its peers have served', async () => {
  const world = await startWorld();
  const reconnect = world.sever('n3');
  // The node has moved to the next group, but was cut off before it could tell its peers.
  world.storedGroups.set('n3', 1);
  world.kill('n3')();
  for (const node of world.nodes.values()) node.listen('application', false, true);
  await world.pass(2_000);
  world.after(500, reconnect);
  const requests = await requestsDuring(world, 2_000, 'other', 'application');
  expect(world.groups).toEqual([1, 1, 1]);
  expect(Math.max(...actorCounts(requests))).toBe(1);
});

/** Injects overlapping faults, heals them, and returns the violations. */
async function runSeed(seed: number, plant?: (node: SimulatedNode) => void): Promise<string[]> {
  const random = seededRandom(seed);
  const pick = (items) => items[random.below(items.length)];
  const world = new World(random, pick([3, 3, 4, 5, 6]), seed % 2 === 0, plant);
  const ofBrokers = [
    SILENCES['is cut off from its peers'],
    (_, name) => world.stall([name], [pick(world.names)]),
    (_, name) => world.stall([CLIENTS], [name]),
    (_, name) => world.sever(name),
    (_, name) => world.closeRoute(name, pick(world.names)),
  ];
  const faults = [
    ...Object.values(SILENCES).slice(0, 3),
    (_, name) => world.kill(name),
    ...(world.isBrokerAlone ? [] : ofBrokers),
  ];
  const faulty = new Set<string>();
  await world.pass(30_000, () => {
    if (world.now % 7 === 0) world.publish(pick(TYPES));
    if (random.below(1_500) > 0) return;
    const name = pick(world.names);
    if (faulty.has(name)) return;
    faulty.add(name);
    const end = pick(faults)(world, name);
    world.after(random.below(5_000), () => {
      faulty.delete(name);
      end();
    });
  });
  await world.pass(9_000);
  const healed = await requestsDuring(world, 1_000);
  return [
    ...world.requests
      .filter(({ type, actors }) => type !== 'read' && actors.length > 1)
      .map(({ sentAt, actors }) => `${actors.join(' and ')} acted on the request of ${sentAt}`),
    ...healed
      .filter(({ actors, copies }) => actors.length !== 1 || copies !== 1)
      .map(({ sentAt }) => `the request of ${sentAt} was not served by one group`),
  ];
}

describe('under random faults', () => {
  const count = Number(process.env['METAD_SCHEDULES'] ?? 48);
  const seeds = Array.from({ length: count }, (_, at) => at + 1);

  it.each(due(seeds))('at most one node acts on each request (seed %i)', async (seed) => {
    expect(await runSeed(seed)).toEqual([]);
  });

  it.each(
    due([
      [
        'the backlog is executed',
        ({ agreement, subscriptions }) => {
          const hasLease = { get: () => true };
          subscriptions.lease = Object.create(agreement, { hasLease });
        },
      ],
      ['two groups hold leases at once', ({ agreement }) => (agreement.isCleared = () => true)],
    ]),
  )('the check finds the planted bug that %s', async (_, plant) => {
    let violations: string[] = [];
    for (let seed = 1; seed <= 200 && violations.length === 0; seed += 1) {
      violations = await runSeed(seed, plant);
    }
    expect(violations[0]).toMatch(/acted on the request/);
  });
});

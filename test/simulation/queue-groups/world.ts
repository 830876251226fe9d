import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Random } from '@metad/foundation';
import { QUEUE } from '../../../src/transport/nats/queue-group/group-status.js';
import { LinkMonitor } from '../../../src/transport/nats/link-monitor.js';
import {
  QueueGroupAgreement,
  ticksPerLease,
  type QueueGroupPorts,
} from '../../../src/transport/nats/queue-group/queue-group-agreement.js';
import { QueueGroupSubscriptions } from '../../../src/transport/nats/queue-group/queue-group-subscriptions.js';

export const leaseMs = 1_000;
/** The end of a link at which the clients and their broker are. */
export const CLIENTS = 'clients';

export interface Request {
  readonly type: 'read' | 'command' | 'other';
  readonly sentAt: number;
  readonly data: Uint8Array;
  /** The nodes that have acted on the request as its only recipient. */
  readonly actors: string[];
  /** The nodes that have acted on it although another node may have a copy. */
  readonly uncertainActors: string[];
  readonly refusers: string[];
  copies: number;
}

interface Subscription {
  readonly node: SimulatedNode;
  readonly subject: string;
  readonly queue: string;
  /** The nodes whose brokers know of the subscription. */
  readonly zones: Set<string>;
  readonly deliver: (request: Request, from: string) => void;
}

const routeOf = (...ends: string[]): string => ends.sort().join();

/** One process of a node, with the real agreement and subscriptions. */
export class SimulatedNode {
  readonly agreement: QueueGroupAgreement;
  readonly subscriptions: QueueGroupSubscriptions<Request>;
  readonly links = new LinkMonitor();
  isAlive = true;
  private hasLeftShared = false;
  /** The events that wait while the process is frozen, or null while it runs. */
  backlog: (() => void)[] | null = null;

  constructor(
    private readonly world: World,
    readonly name: string,
  ) {
    const clock = {
      monotonic: () => world.now,
      after: (ms, callback) => world.after(ms, () => this.run(callback)),
    };
    this.subscriptions = new QueueGroupSubscriptions(
      (subject, queue, onMessage) => this.subscribe(subject, queue, onMessage),
      clock,
    );
    const stored = world.storedGroups.get(name) ?? 0;
    this.agreement = new QueueGroupAgreement(this.ports(clock), stored);
    if (stored > 0) void this.subscriptions.leave();
    this.subscriptions.lease = this.agreement;
    this.subscriptions.onListeningChange = () => void this.agreement.update();
    world.plant(this);
    this.listen('shared', false);
    const tick = () => {
      this.agreement.tick();
      this.followSubstitute();
      clock.after(leaseMs / ticksPerLease, tick);
    };
    clock.after(world.random.below(leaseMs / ticksPerLease), tick);
  }

  listen(subject: string, isOfLeader: boolean, needsMajority = false): void {
    this.subscriptions.add(subject, {
      queue: QUEUE,
      isOfLeader,
      needsMajority,
      typeOf: ({ type }) => type,
      receive: (request, mayHaveCopy) =>
        (mayHaveCopy ? request.uncertainActors : request.actors).push(this.name),
      refuse: (request) => request.refusers.push(this.name),
    });
  }

  run(event: () => void): void {
    if (this.backlog !== null) this.backlog.push(event);
    else if (this.isAlive) event();
  }

  /** Leaves the shared subject while the node is bypassed, as a real node does. */
  private followSubstitute(): void {
    if (this.links.hasSubstitute === this.hasLeftShared) return;
    this.hasLeftShared = !this.hasLeftShared;
    if (this.hasLeftShared) void this.subscriptions.remove('shared');
    else this.listen('shared', false);
  }

  private subscribe(subject: string, queue: string, onMessage: (request: Request) => void) {
    const { world, name } = this;
    const deliver = (request, from) =>
      world.send(from, name, () => this.run(() => onMessage(request)));
    const subscription = { node: this, subject, queue, zones: new Set<string>(), deliver };
    world.send(name, CLIENTS, () => world.subscriptions.add(subscription));
    world.subscriptionsEver.push(subscription);
    for (const zone of world.names) world.send(name, zone, () => subscription.zones.add(zone));
    const drain = () =>
      new Promise<void>((resolve) => {
        const end = () => this.run(() => world.resume(resolve));
        world.after(1_000, end);
        for (const zone of world.names)
          world.send(name, zone, () => subscription.zones.delete(zone));
        world.send(name, CLIENTS, () => {
          world.subscriptions.delete(subscription);
          world.send(CLIENTS, name, end);
        });
      });
    return { drain };
  }

  private ports(clock): QueueGroupPorts {
    const { world, name, subscriptions } = this;
    const connectedAt = world.now;
    return {
      self: name,
      clock,
      leaseMs,
      links: this.links,
      members: () => world.names,
      voterSets: () => [world.voters],
      ask: (peer, status, onReply) => {
        let isAnswered = false;
        const answer = (reply) =>
          this.run(() => {
            if (!isAnswered) onReply(reply);
            isAnswered = true;
          });
        world.after(leaseMs, () => answer(null));
        const other = world.nodes.get(peer);
        if (!other?.isAlive || world.areSevered(name, peer)) {
          return void world.after(1, () => answer('gone'));
        }
        world.send(name, peer, () =>
          other.run(() => {
            const reply = other.agreement.answer(name, status);
            world.send(peer, name, () => answer(reply));
          }),
        );
      },
      connectedAt: () => connectedAt,
      isBrokerAlone: () => world.isBrokerAlone,
      brokerId: () => (world.leaves.has(name) ? name : 'hub'),
      mayMove: () => !world.restricted.has(name),
      isListening: () => subscriptions.isListening,
      isServing: () => subscriptions.isServing,
      leave: (next) => {
        world.storedGroups.set(name, next);
        world.resume(() => undefined);
        return subscriptions.leave();
      },
      join: (group) => subscriptions.join(group),
      onLease: (coversThePast) => subscriptions.onLease(coversThePast),
    };
  }
}

/**
 * Nodes and a broker in virtual time. Each direction between two nodes, or between a node and the
 * clients, is an ordered link that can stall, as a TCP connection or a route between brokers does.
 */
export class World {
  now = 0;
  readonly names: string[];
  voters: string[];
  readonly nodes = new Map<string, SimulatedNode>();
  /** The subscriptions of which the broker of `CLIENTS` knows. */
  readonly subscriptions = new Set<Subscription>();
  readonly subscriptionsEver: Subscription[] = [];
  readonly storedGroups = new Map<string, number>();
  /** The nodes whose permissions name the queue. */
  readonly restricted = new Set<string>();
  /** The nodes whose broker has closed its routes to the others. The clients reach both sides. */
  readonly severed = new Set<string>();
  /** The nodes whose broker is a leaf node. Such a broker is in no cluster, and so seems alone. */
  readonly leaves = new Set<string>();
  readonly requests: Request[] = [];
  private readonly closedRoutes = new Set<string>();
  private readonly events = new Map<number, (() => void)[]>();
  private readonly links = new Map<
    string,
    { dueAt: number; delayMs: number; stalls: number; queue: (() => void)[] }
  >();
  private hasPromises = false;

  constructor(
    readonly random: Random,
    count: number,
    readonly isBrokerAlone: boolean,
    /** Changes each new process, to plant a bug. */
    readonly plant: (node: SimulatedNode) => void = () => undefined,
  ) {
    this.names = Array.from({ length: count }, (_, at) => `n${at + 1}`);
    this.voters = this.names.slice(0, 5);
    for (const name of this.names) this.start(name);
  }

  get groups(): number[] {
    return [...this.nodes.values()].map(({ agreement }) => agreement.group);
  }

  node(name: string): SimulatedNode {
    return this.nodes.get(name)!;
  }

  start(name: string): void {
    this.nodes.set(name, new SimulatedNode(this, name));
  }

  /** Each of the faults returns the function that ends it. */
  kill(name: string): () => void {
    this.node(name).isAlive = false;
    return () => this.start(name);
  }

  freeze(name: string): () => void {
    const node = this.node(name);
    node.backlog = [];
    return () => {
      const backlog = node.backlog ?? [];
      node.backlog = null;
      for (const event of backlog) node.run(event);
    };
  }

  stall(froms: readonly string[], tos: readonly string[]): () => void {
    const pairs = froms.flatMap((from) => tos.map((to) => [from, to] as const));
    for (const [from, to] of pairs) this.linkOf(from, to).stalls += 1;
    return () => {
      for (const [from, to] of pairs) {
        const link = this.linkOf(from, to);
        link.stalls -= 1;
        for (const event of link.queue.splice(0)) this.send(from, to, event);
      }
    };
  }

  delay(from: string, to: string, ms: number): void {
    this.linkOf(from, to).delayMs = ms;
  }

  sever(name: string): () => void {
    this.severed.add(name);
    return () => void this.severed.delete(name);
  }

  /** Closes only the route between the brokers of two nodes. */
  closeRoute(one: string, other: string): () => void {
    this.closedRoutes.add(routeOf(one, other));
    return () => void this.closedRoutes.delete(routeOf(one, other));
  }

  areSevered(one: string, other: string): boolean {
    if (this.closedRoutes.has(routeOf(one, other))) return true;
    return this.severed.has(one) !== this.severed.has(other);
  }

  /**
   * Like the broker, gives a request to one member of each queue group. If `from` names a node, the
   * client uses that node's broker, and so shares that node's links.
   */
  publish(type: Request['type'], subject = 'shared', from = CLIENTS): Request {
    const request = {
      type,
      sentAt: this.now,
      data: new Uint8Array(1),
      copies: 0,
      actors: [],
      uncertainActors: [],
      refusers: [],
    };
    const isKnownInZone = ({ zones, node }) => zones.has(from) && !this.areSevered(from, node.name);
    const known =
      from === CLIENTS ? [...this.subscriptions] : this.subscriptionsEver.filter(isKnownInZone);
    const open = known.filter((one) => one.node.isAlive && one.subject === subject);
    for (const name of new Set(open.map(({ queue }) => queue))) {
      const members = open.filter(({ queue }) => queue === name);
      members[this.random.below(members.length)].deliver(request, from);
      request.copies += 1;
    }
    this.requests.push(request);
    return request;
  }

  send(from: string, to: string, event: () => void): void {
    const link = this.linkOf(from, to);
    if (link.stalls > 0) return void link.queue.push(event);
    link.dueAt = Math.max(link.dueAt, this.now + link.delayMs + 1 + this.random.below(3));
    this.after(link.dueAt - this.now, event);
  }

  after(ms: number, event: () => void): () => void {
    const at = this.now + Math.max(1, Math.round(ms));
    let isCancelled = false;
    if (!this.events.has(at)) this.events.set(at, []);
    this.events.get(at)!.push(() => isCancelled || event());
    return () => void (isCancelled = true);
  }

  /** Resolves a promise, whose continuations then run before time advances. */
  resume(resolve: () => void): void {
    this.hasPromises = true;
    resolve();
  }

  /** Lets time pass, and calls `everyMillisecond` meanwhile. */
  async pass(ms: number, everyMillisecond: () => void = () => undefined): Promise<void> {
    for (const end = this.now + ms; this.now < end;) {
      this.now += 1;
      for (const event of this.events.get(this.now) ?? []) event();
      this.events.delete(this.now);
      if (this.hasPromises) {
        this.hasPromises = false;
        await nextTurn();
      }
      everyMillisecond();
    }
  }

  private linkOf(from: string, to: string) {
    const key = `${from}>${to}`;
    if (!this.links.has(key)) this.links.set(key, { dueAt: 0, delayMs: 0, stalls: 0, queue: [] });
    return this.links.get(key)!;
  }
}

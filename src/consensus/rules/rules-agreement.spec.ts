import { describe, expect, it } from '@jest/globals';
import {
  encodeJsonLogEntry,
  SystemStateMachine,
  type BusinessRulesFingerprint,
  type SystemCommand,
  type SystemCommandResult,
} from '@metad/state-machine';
import { asLogIndex, asLogTime, asNodeName, asRaftTerm } from '@metad/foundation';
import { compileKinds } from '@metad/kinds/typescript';
import type { Logger } from '../../common/logger.js';
import type { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { RulesAgreement, type NodeFingerprintAndZoneReport } from './rules-agreement.js';

const names = ['n1', 'n2', 'n3'];
const first = { pool: 'rules 1' };
const second = { pool: 'rules 2' };

interface Started {
  readonly agreement: RulesAgreement;
  readonly heard: { opened: number; readonly errors: string[]; fatal: string | null };
  readonly waiting: (() => void)[];
}

/** Creates three nodes that all apply each entry of partition 0 immediately. */
class Cluster {
  private readonly machine = new SystemStateMachine((state) => {
    for (const { agreement } of this.nodes.values()) agreement.learn(state);
  });
  private readonly nodes = new Map<string, Started>();
  private index = 0;

  constructor(rules: BusinessRulesFingerprint) {
    const disks = Object.fromEntries(names.map((name) => [name, name]));
    const about = { clusterId: 'c', incarnation: 'i', began: { disks, partitions: 1 } };
    this.commit({ type: 'InitCluster', ...about, rules });
    for (const name of names) this.start(name, rules);
  }

  start(node: string, rules: BusinessRulesFingerprint): void {
    const heard: Started['heard'] = { opened: 0, errors: [], fatal: null };
    const waiting: (() => void)[] = [];
    const peers = {
      ask: async (
        leader: string,
        _noun: string,
        _verb: string,
        body: NodeFingerprintAndZoneReport,
      ) => this.nodes.get(leader)?.agreement.register(body),
    };
    const rulesAgreement = new RulesAgreement(
      { node: asNodeName(node), zone: null },
      { fingerprint: rules },
      {
        linearize: async () => asLogIndex(1),
        leaderOf: () => asNodeName('n1'),
        serves: () => node === 'n1',
        proposeSystem: async (_stamp, command) => this.commit(command),
      },
      peers as unknown as PeerAdminClient,
      { report: ({ message }) => void (heard.fatal = message) },
      {
        now: () => 1,
        monotonic: () => 1,
        after: (_ms, round) => (waiting.push(round), () => undefined),
      },
      {
        error: (_about: object, text: string) => heard.errors.push(text),
        debug: ({ err }: { err: Error }) => {
          throw err;
        },
      } as unknown as Logger,
    );
    this.nodes.set(node, { agreement: rulesAgreement, heard, waiting });
    rulesAgreement.onAgreed(() => (heard.opened += 1));
    rulesAgreement.start();
    const state = this.machine.state();
    if (state !== null) rulesAgreement.learn(state);
  }

  /** Runs the periodic task of every node. */
  async round(): Promise<void> {
    for (const { waiting } of this.nodes.values()) waiting.shift()?.();
    await new Promise((resolve) => setImmediate(resolve));
  }

  of(node: string) {
    const { agreement, heard } = this.nodes.get(node) as Started;
    return { mayDecide: agreement.mayDecide, ...heard };
  }

  private commit(command: SystemCommand): SystemCommandResult {
    this.index += 1;
    const stamp = { time: asLogTime(1), monotonic: 1, level: 1 };
    const data = encodeJsonLogEntry('system', stamp, command);
    const about = {
      index: asLogIndex(this.index),
      term: asRaftTerm(1),
      kind: 'command',
      change: null,
    };
    return this.machine.apply({ ...about, data } as never, undefined) as SystemCommandResult;
  }
}

describe('a TypeScript kind', () => {
  const cpu = { type: 'integer' };
  const lifecycle = { reconciled: true, finalizers: ['dns'] };
  const fingerprintOf = (more: object | null) =>
    compileKinds(more ? [{ kind: 'pool', about: 'Pools', key: ['name'], ...more }] : [])
      .fingerprint;

  async function upgrade(from: object | null, to: object) {
    const cluster = new Cluster(fingerprintOf(from));
    for (const name of names) cluster.start(name, fingerprintOf(to));
    await cluster.round();
    return cluster;
  }

  it.each<[object, object]>([
    [{}, { reconciled: true }],
    [lifecycle, {}],
    [lifecycle, { ...lifecycle, finalizers: ['dns', 'cloud'] }],
    [{ fields: { cpu } }, { fields: { cpu, free: { ...cpu, remainderOf: 'cpu' } } }],
  ])('cannot change from %j to %j, and the old binary still starts', async (from, to) => {
    const cluster = await upgrade(from, to);
    expect(cluster.of('n1')).toMatchObject({
      mayDecide: false,
      fatal: expect.stringContaining('kind pool cannot change its options'),
    });
    cluster.start('n1', fingerprintOf(from));
    await cluster.round();
    expect(cluster.of('n1')).toMatchObject({ mayDecide: true, fatal: null });
  });

  it.each([[null], [lifecycle]])('can have managed fields after %j', async (from) => {
    const cluster = await upgrade(from, {
      ...lifecycle,
      fields: { cpu: { ...cpu, optional: true } },
    });
    expect(cluster.of('n1')).toMatchObject({ mayDecide: true, fatal: null });
  });
});

describe('nodes agree on their rules', () => {
  it('at once if no node has custom rules', () => {
    const cluster = new Cluster({});
    expect(names.map((name) => cluster.of(name).mayDecide)).toEqual([true, true, true]);
  });

  it('as soon as they have caught up with partition 0', async () => {
    const cluster = new Cluster(first);
    expect(cluster.of('n2').mayDecide).toBe(false);
    await cluster.round();
    for (const name of names) {
      expect(cluster.of(name)).toEqual({ mayDecide: true, opened: 1, errors: [], fatal: null });
    }
  });

  it('before they serve: a node with different rules waits, and all nodes log its name', async () => {
    const cluster = new Cluster(first);
    await cluster.round();
    cluster.start('n3', second);
    await cluster.round();
    const told = expect.stringMatching(
      /^n3 has different rules from n1, n2 for kind pool \(rules 2 instead of rules 1\)/,
    );
    expect(cluster.of('n3')).toEqual({ mayDecide: false, opened: 0, errors: [told], fatal: null });
    expect(cluster.of('n1')).toEqual({ mayDecide: true, opened: 1, errors: [told], fatal: null });
  });

  it('by majority: the waiting nodes then serve, and the others stop', async () => {
    const cluster = new Cluster(first);
    await cluster.round();
    cluster.start('n3', second);
    await cluster.round();
    cluster.start('n2', second);
    await cluster.round();
    await cluster.round();
    expect(cluster.of('n3')).toMatchObject({ mayDecide: true, opened: 1, fatal: null });
    expect(cluster.of('n2')).toMatchObject({ mayDecide: true, opened: 1, fatal: null });
    expect(cluster.of('n1').fatal).toMatch(
      /^n1 has different rules from n2, n3 for kind pool \(rules 1 instead of rules 2\)/,
    );
  });

  it('even if one has only the built-in kinds', async () => {
    const cluster = new Cluster({ tenant: 'left out', ...first });
    await cluster.round();
    cluster.start('n2', {});
    await cluster.round();
    expect(cluster.of('n2')).toMatchObject({ mayDecide: false, opened: 0 });
    expect(cluster.of('n2').errors[0]).toContain(
      'pool (unknown instead of rules 1), tenant (built in instead of left out)',
    );
  });
});

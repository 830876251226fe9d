import { Global, Module, type InjectionToken, type Provider } from '@nestjs/common';
import { Faults } from '../common/faults.js';
import { made, madeFrom } from '../common/made-from.js';
import { NodeFacts } from '../common/node-facts.js';
import { NatsRequester } from '@metad/client';
import * as tokens from '../common/tokens.js';
import { LiveEventSource } from '../events/live-event-source.js';
import { ClockWatch, type ToldTime } from './comparison/clock-watch.js';
import { StateComparison, type ToldMarks } from './comparison/state-comparison.js';
import { ClusterBirth } from './membership/cluster-birth.js';
import { Consensus } from './consensus.js';
import { ConsensusStage, type ConsensusParts } from './consensus-stage.js';
import { KindsBarrier } from './kinds/kinds-barrier.js';
import { KindChanges, type AskLeader } from './kinds/kind-changes.js';
import { KindCheck } from './kinds/kind-check.js';
import { KindsUptake } from './kinds/kinds-uptake.js';
import { KnownKinds } from './known-kinds.js';
import { LeaseExpiry } from './log/lease-expiry.js';
import { openRaft } from './open-raft.js';
import { Membership } from './membership/membership.js';
import { OpenedRaft } from './opened-raft.js';
import { PartitionDirectory } from './partition-directory.js';
import { PartitionMachines, type MachineListener } from './partition-machines.js';
import { PeerAdmin } from './membership/peer-admin.js';
import { Quotas } from './quotas.js';
import { ReplayFeed } from './log/replay-feed.js';
import { LevelRaises, type ToldProgram } from './membership/level-raises.js';
import { RulesAgreement } from './membership/rules-agreement.js';

const SURROUNDINGS = {
  configuration: tokens.CONFIGURATION,
  connection: tokens.CONNECTION,
  subjects: tokens.SUBJECTS,
  tracing: tokens.TRACING,
  program: tokens.PROGRAM_KINDS,
  clock: tokens.CLOCK,
  logger: tokens.LOGGER,
  requester: NatsRequester,
  faults: Faults,
  facts: NodeFacts,
};

/** The parts need one another, so they are made in one place, in the order of that need. */
const stage = made(ConsensusStage, SURROUNDINGS, async (around) => {
  const { configuration, connection, tracing, program, clock, logger, faults, facts } = around;
  const directory = new PartitionDirectory();
  const kinds = new KnownKinds(program.registry);
  const feed = new ReplayFeed(program.registry);
  const events = new LiveEventSource(feed.ports());
  const listener: MachineListener = {
    applied: (entry, bytes) => {
      tracing?.applied(entry);
      events.applied(entry, bytes);
    },
    restored: (partition, index) => events.restored(partition, index),
    kindsTakenUp: (taken) => kinds.learn({ kinds: taken }),
    clusterChanged: (state) => {
      kinds.learn(state);
      rules.learn(state);
      directory.update(state);
    },
  };
  const machines = new PartitionMachines(listener, program);
  const peers = new PeerAdmin(around.requester, around.subjects);
  const onFatal = (error: Error): void => faults.report(error);
  const needed = { configuration, connection, machines, clock, logger, peers, onFatal };
  const raft = await openRaft(needed);
  feed.attach(raft);
  const { node, disk } = raft;
  const consensus = new Consensus(node);
  const birth = new ClusterBirth(configuration, consensus, machines, disk, clock, logger);
  const rules = new RulesAgreement({
    node: node.self,
    rules: program.fingerprint,
    zone: configuration.zone,
    consensus,
    clock,
    logger,
    onFatal,
    tell: (leader, told) => peers.ask(leader, 'node', 'rules', told),
  });
  const levels = new LevelRaises({
    self: node.self,
    version: facts.version,
    consensus,
    machines,
    clock,
    logger,
    ask: (peer, ms) => peers.askOrNull<ToldProgram>(peer, 'node', 'describe', {}, ms),
  });
  const membership = new Membership({
    consensus,
    machines,
    clock,
    logger,
    onFatal,
    hello: () => opened.hello(),
    ask: () => opened.greet(),
  });
  const leases = new LeaseExpiry(consensus, machines, directory, clock, logger);
  const askMarks = (peer: string, partitions: readonly number[], timeoutMs: number) =>
    peers.askOrNull<ToldMarks>(peer, 'partition', 'marks', { partitions }, timeoutMs);
  const states = new StateComparison(consensus, machines, directory, askMarks, clock, logger);
  const uptake = new KindsUptake(consensus, machines, kinds, directory, clock);
  const check = new KindCheck(consensus, machines, uptake, directory, clock);
  const askKinds: AskLeader = (peer, question) =>
    peer === node.self ? check.answer(question) : peers.askOrNull(peer, 'kind', 'check', question);
  const changes = new KindChanges(consensus, kinds, directory, askKinds, clock, logger);
  const members = () => (directory.known ? directory.members() : []);
  const ports = {
    others: () => members().filter((member) => member !== node.self),
    ask: (peer: string, timeoutMs: number) =>
      peers.askOrNull<ToldTime>(peer, 'node', 'clock', {}, timeoutMs),
    raft: node,
    isServing: () => facts.state === 'serving',
  };
  const clocks = new ClockWatch(ports, clock, logger);
  const applied = { kinds, uptake, check, changes, rules, levels };
  const parts = { raft, events, consensus, directory, machines, birth, leases, peers, clocks };
  const all = { ...parts, ...applied, members: membership, states };
  const opened: ConsensusStage = new ConsensusStage(configuration, all, clock, logger);
  return opened;
});

const part = (type: InjectionToken, name: keyof ConsensusParts): Provider =>
  made(type, { stage: ConsensusStage }, (found) => found.stage.parts[name]);

/** What the floors above may ask for by its class. */
const PARTS = [
  part(OpenedRaft, 'raft'),
  part(LiveEventSource, 'events'),
  part(Consensus, 'consensus'),
  part(PartitionDirectory, 'directory'),
  part(KnownKinds, 'kinds'),
  part(KindsUptake, 'uptake'),
  part(KindCheck, 'check'),
  part(KindChanges, 'changes'),
  part(PartitionMachines, 'machines'),
  part(LeaseExpiry, 'leases'),
  part(PeerAdmin, 'peers'),
  part(LevelRaises, 'levels'),
  part(ClockWatch, 'clocks'),
  part(StateComparison, 'states'),
  part(Membership, 'members'),
  madeFrom(KindsBarrier, [Consensus, KnownKinds]),
  madeFrom(Quotas, [PartitionDirectory]),
];

/** Stage 2: the Raft node of this process and everything that speaks with it. */
@Global()
@Module({ providers: [stage, ...PARTS], exports: [stage, ...PARTS] })
export class ConsensusModule {}

import { Module } from '@nestjs/common';
import { Door } from '../transport/door.js';
import { joined, orNull } from '../common/made-from.js';
import { NatsRequester } from '@metad/client';
import { NodeFacts } from '../common/node-facts.js';
import { CLOCK, CONFIGURATION, LOGGER, PROGRAM_KINDS, SUBJECTS } from '../common/tokens.js';
import { passedSetting, settingEnvelope } from '@metad/contract';
import { CommandModule } from '../command/command.module.js';
import { LeaderSearches } from '../command/leader-search.js';
import { RecordSetting } from '../command/record-setting.js';
import { Consensus } from '../consensus/consensus.js';
import { ConsensusStage } from '../consensus/consensus-stage.js';
import { LevelRaises } from '../consensus/membership/level-raises.js';
import { PeerAdmin } from '../consensus/membership/peer-admin.js';
import { KindChanges } from '../consensus/kinds/kind-changes.js';
import { KindCheck } from '../consensus/kinds/kind-check.js';
import { KindsBarrier } from '../consensus/kinds/kinds-barrier.js';
import { KnownKinds } from '../consensus/known-kinds.js';
import { OpenedRaft } from '../consensus/opened-raft.js';
import { PartitionMachines } from '../consensus/partition-machines.js';
import { Quotas } from '../consensus/quotas.js';
import { ProjectionModule } from '../projection/projection.module.js';
import { ProjectionService } from '../projection/projection.service.js';
import { AdminEntry } from './admin-entry.js';
import { registerBackupVerbs } from './log/backup-verbs.js';
import { AdminRouter, changes } from './admin-router.js';
import { KindAdministration } from './kind-administration.js';
import { registerKindVerbs } from './kind-verbs.js';
import { registerLogLevelVerbs } from './log-level-verbs.js';
import { registerLogVerbs } from './log/log-verbs.js';
import { registerClusterVerbs, registerNodeVerbs } from './node-verbs.js';
import { MemberAdministration } from './members/member-administration.js';
import { registerMemberVerbs } from './members/member-verbs.js';
import { PartitionTransfer } from './partition-transfer.js';
import { registerPartitionVerbs } from './partition-verbs.js';
import { registerQuotaVerbs } from './quota-verbs.js';
import { registerProjectionVerbs } from './projection-verbs.js';
import { SystemLeader } from './system-leader.js';

/** Administration: what can be asked about this node and done with it. */
const administration = joined(
  {
    router: AdminRouter,
    door: Door,
    configuration: CONFIGURATION,
    raft: OpenedRaft,
    stage: ConsensusStage,
    machines: PartitionMachines,
    barrier: KindsBarrier,
    consensus: Consensus,
    kinds: KnownKinds,
    program: PROGRAM_KINDS,
    changes: KindChanges,
    check: KindCheck,
    levels: LevelRaises,
    quotas: Quotas,
    peers: PeerAdmin,
    searches: LeaderSearches,
    setting: RecordSetting,
    requester: NatsRequester,
    subjects: SUBJECTS,
    facts: NodeFacts,
    clock: CLOCK,
    logger: LOGGER,
    projections: orNull(ProjectionService),
  },
  ({ router, door, raft, stage, requester, subjects, facts, clock, ...parts }) => {
    const { node } = raft;
    const { directory } = stage;
    const entry = new AdminEntry(
      router,
      requester,
      subjects,
      parts.configuration.node,
      parts.barrier,
    );
    door.serve('admin', (request) => entry.take(request));
    door.serve('peer', (request) => entry.take(request, 'node'));
    registerLogVerbs(router, raft, () => directory.cluster().incarnation);
    registerLogLevelVerbs(router, parts.logger);
    const leader = new SystemLeader(parts.consensus, parts.peers, parts.searches);
    registerBackupVerbs(router, { ...parts, raft, directory, leader, facts, clock });
    registerClusterVerbs(router, directory, node, leader, parts.levels);
    registerNodeVerbs(router, {
      facts,
      levels: parts.levels,
      hello: () => stage.hello(),
      now: () => clock.now(),
      onHello: (asker) => stage.parts.members.heard(asker),
      onRules: (told) => stage.parts.rules.register(told),
    });
    const members = new MemberAdministration({
      node,
      machines: parts.machines,
      membership: stage.parts.members,
      leader,
      greet: async () => [stage.hello(), ...(await stage.greet())],
    });
    registerMemberVerbs(router, members);
    const transfer = new PartitionTransfer(node, requester, subjects, parts.searches);
    registerPartitionVerbs(router, node, parts.machines, transfer);
    registerQuotaVerbs(router, { ...parts, members: stage.parts.members, leader });
    registerProjectionVerbs(router, parts.projections);
    const about = new KindAdministration({
      ...parts,
      leader,
      directory,
      clock,
      shows: async (known, ms) => parts.projections?.shows(known, ms) ?? true,
    });
    registerKindVerbs(router, about, parts.check);
    router.register('record', {
      set: changes(settingEnvelope, (body, { provedBy }) => parts.setting.set(body, provedBy)),
      // Whoever is no node can say nothing of who was proved.
      change: changes(passedSetting, ({ setting, provedBy }, caller) =>
        parts.setting.lead(setting, caller.via === 'node' ? provedBy : caller.provedBy),
      ),
    });
  },
);

@Module({ imports: [CommandModule, ProjectionModule], providers: [administration] })
export class AdminModule {}

import { Inject, Injectable } from '@nestjs/common';
import type { ProgramKinds } from '@metad/kinds/custom';
import { Rounds, type Clock } from '@metad/foundation';
import { sameContent } from '@metad/eventsourcing';
import {
  BUILT_IN_RULES,
  type AgreedRules,
  type RulesFingerprint,
  type SystemState,
} from '@metad/state-machine';
import { Faults } from '../../common/faults.js';
import type { Logger } from '../../common/logger.js';
import { CLOCK, CONFIGURATION, LOGGER, PROGRAM_KINDS } from '../../common/tokens.js';
import type { Configuration } from '../../config/configuration.js';
import { Consensus } from '../consensus.js';
import { entryStamp } from '../entry-stamp.js';
import { SYSTEM_PARTITION } from '../system-partition.js';
import { PeerAdmin } from './peer-admin.js';

const roundMs = 200;
const catchUpTimeoutMs = 1_000;

/** What a node tells the leader of partition 0. */
export interface ToldRules {
  readonly node: string;
  readonly rules: RulesFingerprint;
  /** What fails together with it; null where nobody has said. */
  readonly zone: string | null;
}

/**
 * Keeps nodes with different rules from deciding together: their replicas would differ. Every node
 * tells partition 0 which rules its program has. Until the cluster agrees on these, the node holds
 * no partition of users; when it agrees on others, the node stops.
 */
@Injectable()
export class RulesAgreement {
  readonly rounds: Rounds;
  /** The cluster decides by the rules that this program has. */
  mayDecide = false;
  private state: SystemState | null = null;
  /** What is known of partition 0 is not from before this node was started. */
  private isCurrent = false;
  private told: AgreedRules['others'] = {};
  private onAgreed: () => void = () => undefined;

  constructor(
    @Inject(CONFIGURATION) private readonly configuration: Pick<Configuration, 'node' | 'zone'>,
    @Inject(PROGRAM_KINDS) private readonly application: Pick<ProgramKinds, 'fingerprint'>,
    @Inject(Consensus)
    private readonly consensus: Pick<
      Consensus,
      'linearize' | 'leaderOf' | 'serves' | 'proposeSystem'
    >,
    @Inject(PeerAdmin) private readonly peers: Pick<PeerAdmin, 'ask'>,
    @Inject(Faults) private readonly faults: Pick<Faults, 'report'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    const onTrouble = (error: unknown): void =>
      logger.debug({ err: error }, 'partition 0 has not taken the rules of this node yet');
    this.rounds = new Rounds(clock, roundMs, () => this.round(), onTrouble);
  }

  /** `onAgreed` is called when this node may decide, which it could not before. */
  start(onAgreed: () => void): void {
    this.onAgreed = onAgreed;
    this.rounds.start(0);
  }

  /** Called with what partition 0 says, whenever that has changed. */
  learn(state: SystemState): void {
    this.state = state;
    this.judge(state);
  }

  /** For the leader of partition 0: a node says which rules it has. */
  async register({ node, rules, zone }: ToldRules): Promise<void> {
    const { consensus, clock } = this;
    const stamp = entryStamp(clock, this.state?.featureLevel ?? 1);
    const command = { type: 'SetRules', node, rules, ...(zone !== null && { zone }) } as const;
    await consensus.proposeSystem(stamp, command);
  }

  private async round(): Promise<void> {
    const { consensus, peers } = this;
    const { node, zone } = this.configuration;
    const rules = this.application.fingerprint;
    if (this.state === null) return;
    if (!this.isCurrent) {
      await consensus.linearize(SYSTEM_PARTITION, catchUpTimeoutMs);
      this.isCurrent = true;
      this.judge(this.state);
    }
    const { agreed, others } = this.state.rules ?? BUILT_IN_RULES;
    const own = this.state.members.find((member) => member.node === node);
    const isKnown = own?.zone === (zone ?? undefined) && sameContent(others[node] ?? agreed, rules);
    if (own === undefined || isKnown) return;
    const leader = consensus.leaderOf(SYSTEM_PARTITION);
    if (consensus.serves(SYSTEM_PARTITION)) await this.register({ node, rules, zone });
    else if (leader !== null) await peers.ask(leader, 'node', 'rules', { node, rules, zone });
  }

  private judge({ rules, members }: SystemState): void {
    const { logger, faults } = this;
    const self = this.configuration.node;
    const own = this.application.fingerprint;
    // Where nobody has ever had rules of their own, a node need not wait for partition 0.
    const isUsual = rules === undefined && Object.keys(own).length === 0;
    if (!this.isCurrent && !isUsual) return;
    const { agreed, others } = rules ?? BUILT_IN_RULES;
    const agreeing = members.map(({ node }) => node).filter((node) => !Object.hasOwn(others, node));
    if (!sameContent(agreed, own)) {
      if (this.mayDecide) faults.report(new Error(refusalOf(self, own, agreed, agreeing)));
    } else if (!this.mayDecide) {
      this.mayDecide = true;
      this.onAgreed();
    }
    for (const [node, theirs] of Object.entries(others)) {
      if (sameContent(this.told[node], theirs)) continue;
      logger.error({ node }, refusalOf(node, theirs, agreed, agreeing));
    }
    this.told = others;
  }
}

/** In which kinds a node differs from the nodes that agree, and what to do about it. */
function refusalOf(
  node: string,
  own: RulesFingerprint,
  agreed: RulesFingerprint,
  agreeing: readonly string[],
): string {
  const told = (kind: string, rules: RulesFingerprint, others: RulesFingerprint): string =>
    rules[kind] ?? (others[kind] === 'left out' ? 'built in' : 'unknown');
  const kinds = [...new Set([...Object.keys(own), ...Object.keys(agreed)])].sort();
  const differing = kinds
    .filter((kind) => own[kind] !== agreed[kind])
    .map((kind) => `${kind} (${told(kind, own, agreed)} instead of ${told(kind, agreed, own)})`);
  return (
    `${node} has other rules than ${agreeing.join(', ')} for kind ${differing.join(', ')}. It ` +
    'decides nothing until it runs the program that they run, or most nodes run the one that it has'
  );
}

import { Inject, Injectable } from '@nestjs/common';
import { SYSTEM_PARTITION } from '@metad/contract';
import { findPermanentOptionChange, type CompiledInKinds } from '@metad/kinds/typescript';
import { PeriodicTask, type Clock } from '@metad/foundation';
import { hasSameJsonContent } from '@metad/eventsourcing';
import {
  DEFAULT_BUSINESS_RULES_FINGERPRINTS,
  type ClusterBusinessRulesFingerprints,
  type BusinessRulesFingerprint,
  type SystemState,
} from '@metad/state-machine';
import { FatalErrorReporter } from '../../common/fatal-error-reporter.js';
import type { Logger } from '../../common/logger.js';
import {
  CLOCK,
  NODE_CONFIGURATION_TOKEN,
  LOGGER,
  COMPILED_RECORD_KINDS_TOKEN,
} from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { catchUpTimeoutMs } from '../catch-up-timeout.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';

const roundMs = 200;

/**
 * What a node reports to the system partition's leader: its failure zone, and a fingerprint of the
 * command-handling rules compiled into its binary.
 */
export interface NodeFingerprintAndZoneReport {
  readonly node: string;
  readonly rules: BusinessRulesFingerprint;
  /** The node's failure zone, or null if none is configured. */
  readonly zone: string | null;
}

/**
 * Ensures that all nodes apply the log with the same rules (the application's command-handling
 * code), because otherwise their replicas would diverge. Every node registers a fingerprint of its
 * rules in the system partition. A node opens no data partition until its fingerprint matches the
 * cluster's active one, and it stops if the active fingerprint changes to a different one.
 *
 * The active fingerprint is the one that a majority of the members has, so commands pause during a
 * rollout. The author states the version of the rules, because a hash of the code would change with
 * the compiler and miss imports.
 *
 * Each node records a digest per entry in a local journal. `RulesChangeGuard` compares a replay
 * under new rules with that journal before the node reports their fingerprint.
 */
@Injectable()
@RunsInBackground()
export class RulesAgreement implements BackgroundTask {
  private readonly rounds: PeriodicTask;
  /**
   * True once this binary's command-handling rules match those that the cluster uses, so that this
   * node may apply commands.
   */
  mayDecide = false;
  /** True once the cluster has replaced the rules with which this node was serving. */
  isSuperseded = false;
  private state: SystemState | null = null;
  /** True once this node has caught up with the system partition since the process started. */
  private isCurrent = false;
  private loggedMismatches: ClusterBusinessRulesFingerprints['others'] = {};
  private agreementListener: () => void = () => undefined;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN)
    private readonly configuration: Pick<Configuration, 'node' | 'zone'>,
    @Inject(COMPILED_RECORD_KINDS_TOKEN)
    private readonly application: Pick<CompiledInKinds, 'fingerprint'>,
    @Inject(ConsensusService)
    private readonly consensus: Pick<
      ConsensusService,
      'linearize' | 'leaderOf' | 'serves' | 'proposeSystem'
    >,
    @Inject(PeerAdminClient) private readonly peers: Pick<PeerAdminClient, 'ask'>,
    @Inject(FatalErrorReporter) private readonly fatalErrors: Pick<FatalErrorReporter, 'report'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    const onError = (error: unknown): void =>
      logger.debug(
        { err: error },
        "failed to register the fingerprint of this node's command-handling code; retrying",
      );
    this.rounds = new PeriodicTask(clock, roundMs, () => this.round(), onError);
  }

  start(): void {
    this.rounds.start(0);
  }

  stop(): Promise<void> {
    return this.rounds.stop();
  }

  /** Sets the function to call when this node's fingerprint first matches the cluster's. */
  onAgreed(listener: () => void): void {
    this.agreementListener = listener;
  }

  /**
   * Checks that this node's command-handling rules match those that the cluster uses. Called
   * whenever the system partition's state changes.
   */
  learn(state: SystemState): void {
    this.state = state;
    this.compareFingerprints(state);
  }

  /**
   * Commits a node's failure zone and the fingerprint of its command-handling rules. Must be called
   * on the system partition's leader.
   */
  async register({ node, rules, zone }: NodeFingerprintAndZoneReport): Promise<void> {
    const { consensus, clock } = this;
    const stamp = createLogEntryHeaderFields(clock, this.state?.featureLevel ?? 1);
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
      this.compareFingerprints(this.state);
    }
    const { agreed, others } = this.state.rules ?? DEFAULT_BUSINESS_RULES_FINGERPRINTS;
    const forbidden = findPermanentOptionChange(agreed, rules);
    if (forbidden !== null) {
      this.fatalErrors.report(new Error(forbidden));
      return;
    }
    const own = this.state.members.find((member) => member.node === node);
    const isKnown =
      own?.zone === (zone ?? undefined) && hasSameJsonContent(others[node] ?? agreed, rules);
    if (own === undefined || isKnown) return;
    const leader = consensus.leaderOf(SYSTEM_PARTITION);
    if (consensus.serves(SYSTEM_PARTITION)) await this.register({ node, rules, zone });
    else if (leader !== null) await peers.ask(leader, 'node', 'rules', { node, rules, zone });
  }

  private compareFingerprints({ rules, members }: SystemState): void {
    const { logger, fatalErrors } = this;
    const self = this.configuration.node;
    const own = this.application.fingerprint;
    // Normally, compare the fingerprints of the command-handling code only after this node has
    // caught up with the system partition. There is no need to wait if both this node and the
    // cluster use only the built-in code.
    const isUsual = rules === undefined && Object.keys(own).length === 0;
    if (!this.isCurrent && !isUsual) return;
    const { agreed, others } = rules ?? DEFAULT_BUSINESS_RULES_FINGERPRINTS;
    const agreeing = members.map(({ node }) => node).filter((node) => !Object.hasOwn(others, node));
    if (!hasSameJsonContent(agreed, own)) {
      this.isSuperseded = this.mayDecide;
      if (this.isSuperseded)
        fatalErrors.report(new Error(describeRulesMismatch(self, own, agreed, agreeing)));
    } else if (!this.mayDecide) {
      this.mayDecide = true;
      this.agreementListener();
    }
    for (const [node, theirs] of Object.entries(others)) {
      if (hasSameJsonContent(this.loggedMismatches[node], theirs)) continue;
      logger.error({ node }, describeRulesMismatch(node, theirs, agreed, agreeing));
    }
    this.loggedMismatches = others;
  }
}

/**
 * Builds the error message for a node whose command-handling rules differ from the cluster's. The
 * message lists the affected kinds (record types) and the remedy.
 */
function describeRulesMismatch(
  node: string,
  own: BusinessRulesFingerprint,
  agreed: BusinessRulesFingerprint,
  agreeing: readonly string[],
): string {
  const describe = (
    kind: string,
    rules: BusinessRulesFingerprint,
    others: BusinessRulesFingerprint,
  ): string => rules[kind] ?? (others[kind] === 'left out' ? 'built in' : 'unknown');
  const kinds = [...new Set([...Object.keys(own), ...Object.keys(agreed)])].sort();
  const differing = kinds
    .filter((kind) => own[kind] !== agreed[kind])
    .map(
      (kind) =>
        `${kind} (${describe(kind, own, agreed)} instead of ${describe(kind, agreed, own)})`,
    );
  return (
    `${node} has different rules from ${agreeing.join(', ')} for kind ${differing.join(', ')}. ` +
    `${node} serves no data until it runs the same binary as those nodes, or until a majority of ` +
    `the nodes run the same binary as ${node}`
  );
}

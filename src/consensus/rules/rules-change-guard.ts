import { join } from 'node:path';
import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import { SYSTEM_PARTITION } from '@metad/contract';
import { hasSameJsonContent } from '@metad/eventsourcing';
import { parseJson, type PartitionId } from '@metad/foundation';
import { findPermanentOptionChange } from '@metad/kinds/typescript';
import { ActiveKinds, hasConditions, referenceTargetErrors } from '@metad/kinds/rules';
import { readWholeFile, realFileSystem, writeFileAtomically } from '@metad/raft';
import type { BusinessRulesFingerprint, SystemState } from '@metad/state-machine';
import type { Logger } from '../../common/logger.js';
import { LOGGER, NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { RulesAgreement } from './rules-agreement.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';
import { DecisionComparison } from './decision-comparison.js';
import { decisionDigest, DecisionJournal } from './decision-journal.js';
import { replayRetainedLog, replayRetainedSystemState } from './replay-retained-log.js';

/**
 * Names the rules that last applied this data directory's log. Partition 0 cannot say that, because
 * a majority may have activated other rules without this node.
 */
const RULES_FILE = 'rules.json';
const rulesFile = z.object({ format: z.literal(1), rules: z.record(z.string(), z.string()) });

/** Keeps a node from starting with TypeScript rules that would change the results of its log. */
@Injectable()
export class RulesChangeGuard {
  private saved: BusinessRulesFingerprint | null = null;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly configuration: Configuration,
    private readonly raft: RaftNodeResources,
    private readonly machines: PartitionStateMachines,
    private readonly rulesAgreement: RulesAgreement,
    private readonly decisionJournal: DecisionJournal,
    private readonly peers: PeerAdminClient,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  /**
   * Returns true if the rules have changed since this node last served. Throws if they decide the
   * retained log differently, or if rules of the same version decide its last entries differently.
   * Must be called before any replica is opened, and writes nothing.
   */
  async check(): Promise<boolean> {
    const own = this.machines.program.fingerprint;
    this.saved = this.readRulesFile();
    const previous = this.saved ?? (await this.readAgreedRules()) ?? own;
    const changedKinds = Object.keys({ ...previous, ...own }).filter(
      (kind) => previous[kind] !== own[kind],
    );
    if (changedKinds.length === 0) {
      for (const partition of this.hasOwnRules ? this.userPartitions() : [])
        await this.checkEntriesAfterSnapshot(partition);
      return false;
    }
    const forbidden = findPermanentOptionChange(previous, own);
    if (forbidden !== null) throw new Error(forbidden);
    await this.checkReferences();
    this.logger.info({ kinds: changedKinds }, 'checking the new rules against the retained log');
    for (const partition of this.userPartitions())
      await this.checkPartition(partition, changedKinds);
    return true;
  }

  /** Starts to record this program's decisions. Called once the cluster has agreed on its rules. */
  async activate(): Promise<void> {
    const { machines } = this;
    if (this.hasOwnRules) {
      machines.onApplied = (partition) => this.record(partition);
      for (const partition of machines.localPartitions()) this.record(partition);
    }
    const rules = machines.program.fingerprint;
    if (hasSameJsonContent(this.saved ?? {}, rules)) return;
    const bytes = Buffer.from(JSON.stringify({ format: 1, rules }));
    // A node with a full disk must still start. The next start then repeats the check.
    await writeFileAtomically(realFileSystem, this.configuration.dataDir, RULES_FILE, bytes).catch(
      (err: unknown) => this.logger.warn({ err }, `failed to write ${RULES_FILE}`),
    );
  }

  private get hasOwnRules(): boolean {
    return Object.keys(this.machines.program.fingerprint).length > 0;
  }

  private userPartitions(): PartitionId[] {
    const partitions = this.raft.log.recovered().map(({ partition }) => partition);
    return partitions.filter((partition) => partition !== SYSTEM_PARTITION);
  }

  private record(partition: PartitionId): void {
    if (this.rulesAgreement.isSuperseded) return;
    const machine = this.machines.user(partition);
    this.decisionJournal.record(partition, machine.appliedIndex(), decisionDigest(machine));
  }

  /** Throws if the program removes the target kind of a reference, lets its records expire, or breaks a condition. */
  private async checkReferences(): Promise<void> {
    const state = await this.readSystemState();
    if (state === null) return;
    const { registry } = ActiveKinds.only(this.machines.program.registry).following(state.kinds);
    const all = registry.kinds.flatMap(({ declaration, next }) =>
      next ? [declaration, next.declaration] : [declaration],
    );
    for (const referrer of all.filter(
      (kind) => kind.references !== undefined || hasConditions(kind),
    )) {
      const [error] = referenceTargetErrors(referrer, all);
      if (error === undefined) continue;
      throw new Error(
        `the new rules break a reference or condition of the kind ${referrer.kind} (${error.reason}). No data was changed. ` +
          'Start the previous program, remove it, and start the new rules again',
      );
    }
  }

  private async checkPartition(partition: PartitionId, changedKinds: string[]): Promise<void> {
    const { raft } = this;
    const { registry } = this.machines.program;
    const recorded = this.decisionJournal.read(partition);
    const options = { partition, registry, changedKinds, recorded, snapshots: raft.snapshots };
    const replayed = await replayRetainedLog(
      raft,
      partition,
      () => new DecisionComparison(options),
    );
    const entries = await replayed?.finish((index) => this.askPeers(partition, index));
    if (entries === 0) return;
    this.logger.warn(
      { partition, entries },
      'the last entries of a log have no recorded results with which to compare the new rules',
    );
  }

  /**
   * Rules may have changed although their version has not. The start applies the entries after the
   * newest snapshot again, where other results would lose acknowledged writes.
   */
  private async checkEntriesAfterSnapshot(partition: PartitionId): Promise<void> {
    const { raft } = this;
    const { snapshots } = raft;
    const recorded = this.decisionJournal.read(partition);
    const snapshotIndex = snapshots.indexes(partition).at(-1) ?? 0;
    let lastRecorded: number = raft.log.partition(partition).lastIndex();
    while (lastRecorded > snapshotIndex && recorded(lastRecorded) === null) lastRecorded -= 1;
    if (lastRecorded <= snapshotIndex) return;
    const { registry } = this.machines.program;
    const options = { partition, registry, changedKinds: [], recorded, snapshots };
    await replayRetainedLog(raft, partition, () => new DecisionComparison(options), 'newest');
  }

  private askPeers(partition: PartitionId, index: number): Promise<unknown[]> {
    const members = Object.keys(this.machines.members?.disks ?? {});
    const body = { partitions: [], decidedAt: { partition, index } };
    const ask = async (node: string): Promise<unknown> =>
      (await this.peers.askOrNull<{ decision?: unknown }>(node, 'partition', 'marks', body))
        ?.decision;
    return Promise.all(members.filter((node) => node !== this.configuration.node).map(ask));
  }

  private readRulesFile(): BusinessRulesFingerprint | null {
    const bytes = readWholeFile(realFileSystem, join(this.configuration.dataDir, RULES_FILE));
    if (bytes === null) return null;
    try {
      return rulesFile.parse(parseJson(Buffer.from(bytes).toString())).rules;
    } catch (err) {
      this.logger.warn({ err }, `ignoring the damaged file ${RULES_FILE}`);
      return null;
    }
  }

  /** Reads the rules of a directory that a restore or a release up to 0.4 has written. */
  private async readAgreedRules(): Promise<BusinessRulesFingerprint | null> {
    const state = this.hasOwnRules ? await this.readSystemState() : null;
    return state ? (state.rules?.agreed ?? {}) : null;
  }

  private readSystemState(): Promise<SystemState | null> {
    return replayRetainedSystemState(this.raft, this.machines.levels);
  }
}

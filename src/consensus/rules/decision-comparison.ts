import type { RecordChange, Rejection } from '@metad/eventsourcing';
import { parseJson, type LogIndex, type PartitionId } from '@metad/foundation';
import type { KindRegistry } from '@metad/kinds/rules';
import { SnapshotCorruption, type Entry, type SnapshotMeta, type SnapshotStore } from '@metad/raft';
import {
  decodeStateMachineEntry,
  FEATURE_LEVELS,
  PartitionStateMachine,
  type CommandResult,
  type DecodedStateMachineEntry,
  type StateDigestAtLogIndex,
} from '@metad/state-machine';
import { decisionDigest, type RecordedDigests } from './decision-journal.js';
import { targetsOf } from './entry-targets.js';

/** The number of entries, and of records per entry, that a message names. */
const namedMax = 5;

/** These rejections depend on the request and the stored record, but not on a kind's rules. */
const REQUEST_RULES = /^(expect-|command-id-|deadline|record-exists$|claimed-when-free$)/;

interface ComparisonOptions {
  readonly partition: PartitionId;
  readonly registry: KindRegistry;
  /** The kinds with another version or declaration. If there are none, any rules may have changed unannounced. */
  readonly changedKinds: readonly string[];
  readonly recorded: RecordedDigests;
  readonly snapshots: SnapshotStore;
}

/** An entry for which the new rules reject a write or delete a record, and may thus lose data. */
interface Suspect extends StateDigestAtLogIndex {
  readonly text: string;
}

/**
 * Applies a partition's log with new rules, and throws if the state differs from what the previous
 * rules left behind: the decision journal, the snapshots, and the digests in the log.
 */
export class DecisionComparison {
  /** The first suspects after the last state that was found equal, and the latest one. */
  private suspects: Suspect[] = [];
  private equalThrough = 0;
  private changes: readonly RecordChange[] = [];
  private readonly machine: PartitionStateMachine;
  private readonly snapshotIndexes: ReadonlySet<number>;

  constructor(private readonly options: ComparisonOptions) {
    const { partition, registry, snapshots } = options;
    this.snapshotIndexes = new Set(snapshots.indexes(partition));
    this.machine = new PartitionStateMachine({
      partition,
      registry,
      sink: ({ changes }) => void (this.changes = changes),
    });
  }

  appliedIndex(): LogIndex {
    return this.machine.appliedIndex();
  }

  async restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    await this.machine.restore(meta, chunks);
    this.confirm(meta.index);
  }

  apply(entry: Entry): void {
    const { machine } = this;
    const { index } = entry;
    const rejection = this.applyAndCompareMark(entry);
    const recorded = this.options.recorded(index);
    if (recorded !== null && recorded === decisionDigest(machine)) return this.confirm(index);
    if (recorded !== null && this.equalThrough === index - 1) {
      throw this.createDifference(this.describe(entry, rejection));
    }
    if (this.isSuspect(entry, rejection)) {
      const text = this.describe(entry, rejection);
      this.suspects.splice(namedMax - 1, 1, { index, digest: decisionDigest(machine), text });
    }
    if (recorded !== null) throw this.createRangeDifference();
  }

  afterEntry({ index }: Entry): Promise<void> | undefined {
    const isDue = this.equalThrough < index && this.snapshotIndexes.has(index);
    return isDue ? this.compareWithSnapshot(index) : undefined;
  }

  /**
   * Throws unless every suspect is known to have had the same result before. `askPeers` returns the
   * digests that other nodes recorded at an index. Returns the number of entries at the end of the
   * log for which there was nothing to compare with.
   */
  async finish(askPeers: (index: number) => Promise<readonly unknown[]>): Promise<number> {
    const last = this.suspects.at(-1);
    if (last && (await askPeers(last.index)).includes(last.digest)) this.confirm(last.index);
    if (this.suspects.length === 0) return this.appliedIndex() - this.equalThrough;
    throw new Error(
      `${this.subject} may decide the log of partition ${this.options.partition} differently: ` +
        `${this.listSuspects()}. No node has recorded what the previous rules decided there. ` +
        'No data was changed. Start the previous rules with this release of metad, wait until ' +
        'the node is ready, and then start the new rules again',
    );
  }

  /** Applies an entry and returns its rejection. The state machine compares the log's digests. */
  private applyAndCompareMark(entry: Entry): Rejection | null {
    const { machine } = this;
    const { mark } = machine;
    let result: CommandResult | undefined;
    try {
      result = machine.apply(entry, undefined) as CommandResult | undefined;
    } catch (error) {
      throw machine.differs ? this.createRangeDifference() : error;
    }
    if (mark !== null && machine.mark !== mark) {
      const { agreed } = parseJson(decode(entry).body) as { agreed: StateDigestAtLogIndex | null };
      if (agreed?.index === mark.index) this.confirm(mark.index);
    }
    if (!result || !('duplicate' in result) || result.duplicate) return null;
    return result.outcome.accepted ? null : result.outcome.rejection;
  }

  private async compareWithSnapshot(index: LogIndex): Promise<void> {
    const { partition, registry, snapshots } = this.options;
    const meta = snapshots.newestUpTo(partition, index)?.meta;
    if (meta?.index !== index) return;
    const stored = new PartitionStateMachine({ partition, registry, sink: () => undefined });
    try {
      await stored.restore(meta, snapshots.read(partition, index));
    } catch (error) {
      if (error instanceof SnapshotCorruption) return;
      throw error;
    }
    if (decisionDigest(stored) !== decisionDigest(this.machine)) throw this.createRangeDifference();
    this.confirm(index);
  }

  private confirm(index: number): void {
    this.equalThrough = Math.max(this.equalThrough, index);
    this.suspects = this.suspects.filter((suspect) => suspect.index > index);
  }

  private isSuspect(entry: Entry, rejection: Rejection | null): boolean {
    const { changedKinds } = this.options;
    const isChanged = (kind: string | null): boolean =>
      kind === null || changedKinds.length === 0 || changedKinds.includes(kind);
    if (rejection === null) {
      const deletes = this.changes.some(({ kind, after }) => after === null && isChanged(kind));
      return deletes && !['expiry', 'transcribed'].includes(decode(entry).type);
    }
    if (REQUEST_RULES.test(rejection.rule)) return false;
    return targetsOf(decode(entry), this.machine.kinds.registry).some(({ kind }) =>
      isChanged(kind),
    );
  }

  private describe(entry: Entry, rejection: Rejection | null): string {
    const { registry } = this.machine.kinds;
    const targets = entry.kind === 'command' ? targetsOf(decode(entry), registry) : [];
    const names =
      targets.length > 0
        ? targets.map(({ text }) => text)
        : this.changes.map(
            ({ kind, key, namespace }) => `${kind} ${key} in namespace ${namespace}`,
          );
    const result = rejection ? `rejected (${rejection.rule}: ${rejection.message})` : 'accepted';
    return `entry ${entry.index}, ${names.slice(0, namedMax).join(', ')}, is ${result}`;
  }

  private listSuspects(): string {
    return this.suspects.map(({ text }) => text).join('; ');
  }

  private get subject(): string {
    return `the new rules of kind ${this.options.changedKinds.join(', ')}`;
  }

  private createRangeDifference(): Error {
    const range = `the results differ in entries ${this.equalThrough + 1} to ${this.appliedIndex()}`;
    return this.createDifference(
      this.suspects.length === 0 ? range : `${range}, where ${this.listSuspects()}`,
    );
  }

  private createDifference(detail: string): Error {
    if (this.options.changedKinds.length === 0) {
      return new Error(
        `the TypeScript rules decide the log of partition ${this.options.partition} differently ` +
          `than before, although their version is the same: ${detail}. No data was changed. Start ` +
          'the previous program, and increase the version of the rules that you have changed. If ' +
          'the program is the same, see "A node refuses new rules" in the runbook',
      );
    }
    return new Error(
      `${this.subject} decide the log of partition ${this.options.partition} differently from ` +
        `the previous rules: ${detail}. No data was changed, and the previous program still ` +
        'starts. Either apply the new rule only from a time after the rollout, or start the ' +
        'previous program, remove the history with "metactl retention trim --before now --yes ' +
        '--wait", and start the new rules again',
    );
  }
}

const decode = ({ data }: Entry): DecodedStateMachineEntry =>
  decodeStateMachineEntry(data, true, FEATURE_LEVELS);

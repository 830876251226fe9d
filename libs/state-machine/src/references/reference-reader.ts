import { LEVEL_OF } from '@metad/contract';
import type { JsonRecordData, RecordChange, Rejection } from '@metad/eventsourcing';
import { awaitsChildren, isBeingDeleted } from '@metad/kinds';
import type { CountedReference } from '../records/reference-counts.js';
import type { EntryExecution } from '../state/entry-execution.js';
import type { UserPartitionState } from '../state/machine-state.js';
import { recordName } from '../transactions/part-effects.js';
import { partsDelayingKindCheck } from '../transactions/read-waits.js';
import type { TransactionsReader } from '../transactions/transactions-reader.js';
import type { Probe, ProbeAnswer, ReferrerCount } from './probe.js';
import {
  targetName,
  type ReferenceChange,
  type ReferenceEffects,
  type RequiredTarget,
  type StepTarget,
  type TargetName,
} from './reference-effects.js';
import { inUseRejection, missingTargetRejection } from './reference-rejections.js';

/** A record before the first and after the last step that writes it. */
interface NetWrite extends Pick<RecordChange, 'kind' | 'key' | 'before' | 'after'> {
  readonly at: number | undefined;
}

interface Tally {
  readonly counted: CountedReference;
  readonly id: string;
  gained: number;
  lost: number;
  /** The referrers that remain for now, but that the cascade of their target will delete. */
  cascading: number;
  /** The position of a step that gains the reference. */
  at: number | undefined;
}

/** One partition's side of references: finds what a request does to them, and answers probes. */
export class ReferenceReader {
  constructor(
    private readonly state: UserPartitionState,
    private readonly transactionsReader: TransactionsReader,
  ) {}

  /** The store must still hold the execution's changes. Returns undefined if there is no effect. */
  effectsOf(namespace: string, execution: EntryExecution): ReferenceEffects | undefined {
    if (!execution.changes.some(this.isInvolved)) return undefined;
    const { records, kinds } = this.state;
    const writes = netWritesOf(execution);
    const changes: ReferenceChange[] = [];
    const required: RequiredTarget[] = [];
    const { level } = execution.context;
    for (const tally of this.talliesOf(namespace, writes, level)) {
      const { counted, id, gained, lost, cascading, at } = tally;
      changes.push({ reference: counted.name, id, gained, lost: lost + cascading });
      if (gained === 0) continue;
      const { kind, by } = counted.declaration;
      required.push(
        withPosition({ kind, id, by, hasWitness: this.hasWitness(namespace, tally, level) }, at),
      );
    }
    const [created, deleted]: [TargetName[], StepTarget[]] = [[], []];
    for (const { kind, key: id, before, after, at } of writes) {
      if (records.references.to(kind).length === 0) continue;
      const [was, is] = [this.isLive(kind, before?.value), this.isLive(kind, after?.value)];
      if (is && !was) created.push({ kind, id });
      const leavesReferrers =
        level >= LEVEL_OF.wholeCascades &&
        before !== null &&
        after === null &&
        this.hasReferringDescendants(kind, namespace, id);
      if ((was && !is) || leavesReferrers) deleted.push(withPosition({ kind, id }, at));
    }
    if (changes.length + created.length + deleted.length === 0) return undefined;
    return { generation: kinds.generation, changes, required, created, deleted };
  }

  answer(probe: Probe): Omit<ProbeAnswer, 'entry'> {
    const { records } = this.state;
    const [missing, referrers]: [string[], ReferrerCount[]] = [[], []];
    let isBusy = false;
    for (const target of probe.required) {
      const exists = this.targetExists(probe, target);
      if (exists === null) isBusy = true;
      else if (!exists) missing.push(targetName(target));
    }
    for (const target of probe.deleted) {
      for (const counted of records.references.to(target.kind)) {
        const count = this.countReferrers(probe, counted, target.id);
        if (count === null) isBusy = true;
        else if (count > 0)
          referrers.push({ target: targetName(target), kind: counted.referringKind, count });
      }
    }
    return { missing, referrers, isBusy };
  }

  /**
   * Checks the effects of a command of a gathered namespace, with the result that probes would have.
   * The store must still hold its changes. Replicas differ in their counts of a pending reference, so
   * the deletion of such a reference's target is `uncounted`.
   */
  check(
    namespace: string,
    { required, deleted }: ReferenceEffects,
    level: number,
  ): Rejection | 'uncounted' | null {
    const { records } = this.state;
    const missing = required.find(
      ({ kind, id, hasWitness }) =>
        deleted.some((one) => one.kind === kind && one.id === id) ||
        (!hasWitness && !this.isLive(kind, records.get(kind, namespace, id)?.value)),
    );
    if (missing !== undefined) return missingTargetRejection(missing);
    let isUncounted = false;
    for (const target of deleted) {
      const referrers: ReferrerCount[] = [];
      for (const counted of records.references.to(target.kind)) {
        isUncounted ||= counted.isPending;
        const count = counted.isPending
          ? 0
          : counted.countOf(namespace, target.id) -
            this.countCascading(counted, namespace, target.id, level);
        if (count > 0)
          referrers.push({ target: targetName(target), kind: counted.referringKind, count });
      }
      if (referrers.length > 0) return inUseRejection(target, referrers);
    }
    return isUncounted ? 'uncounted' : null;
  }

  private readonly isInvolved = ({ kind }: RecordChange): boolean =>
    this.state.records.references.involves(kind);

  private talliesOf(
    namespace: string,
    writes: readonly NetWrite[],
    level: number,
  ): Iterable<Tally> {
    const tallies = new Map<string, Tally>();
    const tallyOf = (counted: CountedReference, id: string): Tally => {
      const name = `${counted.name}/${id}`;
      const tally = tallies.get(name) ?? {
        counted,
        id,
        gained: 0,
        lost: 0,
        cascading: 0,
        at: undefined,
      };
      tallies.set(name, tally);
      return tally;
    };
    for (const { kind, key, before, after, at } of writes) {
      for (const counted of this.state.records.references.to(kind)) {
        if (counted.toAncestor === null || !this.isLive(kind, before?.value)) continue;
        const cascading = this.countCascading(counted, namespace, key, level);
        if (cascading > 0) tallyOf(counted, key).cascading = cascading;
      }
      for (const counted of this.state.records.references.from(kind)) {
        const [lost, gained] = [counted.targetOf(before), counted.targetOf(after)];
        if (lost === gained) continue;
        if (lost !== null) tallyOf(counted, lost).lost += 1;
        if (gained === null) continue;
        const tally = tallyOf(counted, gained);
        tally.gained += 1;
        tally.at ??= at;
      }
    }
    return tallies.values();
  }

  /** Returns the number of a target's referrers that its running cascade will delete. */
  private countCascading(
    counted: CountedReference,
    namespace: string,
    id: string,
    level: number,
  ): number {
    if (level < LEVEL_OF.wholeCascades || counted.isPending) return 0;
    const count = counted.descendantCountOf(namespace, id);
    if (count === 0) return 0;
    const { kind } = counted.declaration;
    const target = this.state.records.get(kind, namespace, id);
    const declaration = this.state.kinds.registry.kind(kind)?.declaration;
    return target && declaration && awaitsChildren(declaration, target.value) ? count : 0;
  }

  private hasReferringDescendants(kind: string, namespace: string, id: string): boolean {
    return this.state.records.references
      .to(kind)
      .some((counted) => !counted.isPending && counted.descendantCountOf(namespace, id) > 0);
  }

  /** Returns true if this partition holds a reference's target, and its deletion has begun. */
  private isTargetBeingDeleted(
    { declaration }: CountedReference,
    namespace: string,
    id: string,
  ): boolean {
    const target = this.state.records.get(declaration.kind, namespace, id);
    return target !== null && !this.isLive(declaration.kind, target.value);
  }

  private hasWitness(
    namespace: string,
    { counted, id, gained, lost }: Tally,
    level: number,
  ): boolean {
    if (counted.isPending) return false;
    const mayCascade = level >= LEVEL_OF.wholeCascades && counted.toAncestor !== null;
    if (mayCascade && this.isTargetBeingDeleted(counted, namespace, id)) return false;
    const countBefore = counted.countOf(namespace, id) - gained + lost;
    return countBefore > this.state.transactions.references.of(namespace, counted.name, id).lost;
  }

  /** Returns null if the answer depends on an open part. */
  private targetExists({ namespace, isDryRun }: Probe, { kind, id }: TargetName): boolean | null {
    const exists = this.isLive(kind, this.state.records.get(kind, namespace, id)?.value);
    const part = isDryRun ? null : this.transactionsReader.partLockingRecord(kind, namespace, id);
    if (!part?.writes.includes(recordName({ kind, key: id }))) return exists;
    // The part's own list of targets is incomplete if the part is older than the reference.
    const { changes } = part.effects.read();
    const last = changes.findLast((change) => change.kind === kind && change.key === id);
    if (last === undefined) return exists;
    const data = last.after === null ? undefined : (last.after.value ?? last.data);
    return this.isLive(kind, data) === exists ? exists : null;
  }

  /** Returns the number of referrers that certainly remain, or null if it is unknown whether any do. */
  private countReferrers(
    { namespace, isDryRun, released }: Probe,
    counted: CountedReference,
    id: string,
  ): number | null {
    if (counted.isPending && !isDryRun && this.hasPartsOlderThan(counted)) return null;
    const own = released.find((one) => one.id === id && one.reference === counted.name)?.lost ?? 0;
    const { gained, lost } = isDryRun
      ? { gained: 0, lost: own }
      : this.state.transactions.references.of(namespace, counted.name, id);
    const count = counted.countOf(namespace, id);
    if (count > lost) return count - lost;
    return counted.isComplete && count + gained === own ? 0 : null;
  }

  /** A part from before a change does not list the references that the change adds. */
  private hasPartsOlderThan({ referringKind }: CountedReference): boolean {
    const generation = this.state.kinds.find(referringKind)?.generation ?? 0;
    return partsDelayingKindCheck(this.transactionsReader, generation).length > 0;
  }

  private isLive(kind: string, data: JsonRecordData | undefined): boolean {
    const definition = this.state.kinds.registry.kind(kind);
    return (
      data !== undefined && definition !== null && !isBeingDeleted(definition.declaration, data)
    );
  }
}

function netWritesOf({ changes, positions, mayRepeatRecord }: EntryExecution): NetWrite[] {
  const all = changes.map(({ kind, key, before, after }, nth) => {
    return { kind, key, before, after, at: positions[nth] };
  });
  if (!mayRepeatRecord) return all;
  const writes = new Map<string, NetWrite>();
  for (const write of all) {
    const name = recordName(write);
    const earlier = writes.get(name);
    writes.set(name, earlier ? { ...write, before: earlier.before } : write);
  }
  return [...writes.values()];
}

const withPosition = <Target extends TargetName>(target: Target, at: number | undefined): Target =>
  at === undefined ? target : { ...target, at };

import { MetadError } from '@metad/contract';
import type { Rejection } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import type { Probe, ProbeAnswer } from '../../references/probe.js';
import {
  needsProbes,
  targetName,
  type ReferenceEffects,
  type TargetName,
} from '../../references/reference-effects.js';
import { inUseRejection, missingTargetRejection } from '../../references/reference-rejections.js';
import { lockKeyOfRecord } from '../lock-keys.js';
import type { EntryReference } from '../transaction-entries.js';
import { TRANSACTION_LIMITS } from '../transaction-limits.js';
import type { LeaderCaller } from './leader-caller.js';
import { referenceBusyError } from './transaction-errors.js';
import type { TransactionPorts } from './transaction-ports.js';

export interface ProbingPart {
  readonly partition: PartitionId;
  readonly references: ReferenceEffects | undefined;
}

/** The partition that asks, of which this node has a replica, and the namespace of the targets. */
export interface ProbeOrigin {
  readonly partition: PartitionId;
  readonly namespace: string;
}

type Verdict =
  | { readonly needs: readonly EntryReference[] }
  | { readonly rejection: Rejection }
  | { readonly leaderless: PartitionId };

/** Asks the leaders of partitions whether targets exist and whether they have referrers. */
export class ReferenceProber {
  constructor(
    private readonly ports: TransactionPorts,
    private readonly leaderCaller: LeaderCaller,
  ) {}

  /**
   * Checks the references of a request, all of whose parts must be prepared unless it is a dry run.
   * Throws OVERLOADED if the result depends on another request, and TOO_LARGE for too many targets.
   */
  async check(
    origin: ProbeOrigin,
    parts: readonly ProbingPart[],
    dueAt: number,
    isDryRun: boolean,
  ): Promise<Verdict> {
    const effects = parts.flatMap(({ references }) => references ?? []);
    if (!effects.some(needsProbes)) return { needs: [] };
    const required = effects.flatMap((one) => one.required);
    const deleted = effects.flatMap((one) => one.deleted);
    const deletedNames = new Set(deleted.map(targetName));
    const impossible = required.find(
      (target) => deletedNames.has(targetName(target)) || this.partitionOf(origin, target) === null,
    );
    if (impossible !== undefined) return { rejection: missingTargetRejection(impossible) };

    const probes = this.plan(origin, parts, isDryRun);
    checkTargetCount(probes.map(([, probe]) => probe));
    const replies = await Promise.all(
      probes.map(([partition, probe]) =>
        isDryRun
          ? this.ask(partition, probe, dueAt)
          : this.leaderCaller.callOnce(partition, dueAt, (leader) =>
              leader.probe(partition, probe),
            ),
      ),
    );
    const answers = replies.filter((reply) => reply !== null);
    const missingNames = new Set(answers.flatMap(({ missing }) => missing));
    const missing = required.find((target) => missingNames.has(targetName(target)));
    if (missing !== undefined) return { rejection: missingTargetRejection(missing) };
    const referrers = answers.flatMap((answer) => answer.referrers);
    for (const target of deleted) {
      const counts = referrers.filter((one) => one.target === targetName(target));
      if (counts.length > 0) return { rejection: inUseRejection(target, counts) };
    }
    const unanswered = probes[replies.indexOf(null)];
    if (unanswered !== undefined) return { leaderless: unanswered[0] };
    assertNotBusy(answers);
    return { needs: answers.map(({ entry }) => entry) };
  }

  /**
   * Returns the `targetName` of each target that does not exist or is being deleted. The others can
   * afterwards be deleted only under the origin's current kinds or later ones. Throws OVERLOADED.
   */
  async findMissing(origin: ProbeOrigin, targets: readonly TargetName[]): Promise<Set<string>> {
    const dueAt = this.ports.clock.monotonic() + TRANSACTION_LIMITS.decisionWaitMs;
    const { generation } = this.ports.machine(origin.partition).kinds;
    const common = { namespace: origin.namespace, generation, isDryRun: false };
    const malformed = targets.filter((target) => this.partitionOf(origin, target) === null);
    const answers = await Promise.all(
      [...this.byPartition(origin, targets)].map(([partition, required]) =>
        this.ask(partition, { ...common, required, deleted: [], released: [] }, dueAt),
      ),
    );
    assertNotBusy(answers);
    return new Set([...malformed.map(targetName), ...answers.flatMap(({ missing }) => missing)]);
  }

  private plan(
    origin: ProbeOrigin,
    parts: readonly ProbingPart[],
    isDryRun: boolean,
  ): [PartitionId, Probe][] {
    const { namespace } = origin;
    const effects = parts.flatMap(({ references }) => references ?? []);
    const generation = Math.max(...effects.map((one) => one.generation));
    const created = new Set(effects.flatMap((one) => one.created.map(targetName)));
    const deleted = effects.flatMap((one) => one.deleted).map(({ kind, id }) => ({ kind, id }));
    const unwitnessed = this.byPartition(
      origin,
      effects.flatMap(({ required }) => required).filter(({ hasWitness }) => !hasWitness),
    );
    const partitions = deleted.length > 0 ? this.ports.partitions() : [...unwitnessed.keys()];
    return partitions.map((partition) => {
      // The partition of a target that the request creates is still asked, so that it has the kinds.
      const required = (unwitnessed.get(partition) ?? []).filter(
        (one) => !created.has(targetName(one)),
      );
      const released = parts
        .flatMap((part) => (part.partition === partition ? (part.references?.changes ?? []) : []))
        .filter(({ id, lost }) => lost > 0 && deleted.some((target) => target.id === id));
      return [partition, { namespace, generation, isDryRun, required, deleted, released }];
    });
  }

  private ask(partition: PartitionId, probe: Probe, dueAt: number): Promise<ProbeAnswer> {
    return this.leaderCaller.call(partition, dueAt, (leader) => leader.probe(partition, probe));
  }

  /** Groups the distinct targets, and omits those that have no partition. */
  private byPartition(
    origin: ProbeOrigin,
    targets: readonly TargetName[],
  ): Map<PartitionId, TargetName[]> {
    const groups = new Map<PartitionId, TargetName[]>();
    for (const { kind, id } of new Map(targets.map((one) => [targetName(one), one])).values()) {
      const partition = this.partitionOf(origin, { kind, id });
      if (partition === null) continue;
      const group = groups.get(partition) ?? [];
      group.push({ kind, id });
      groups.set(partition, group);
    }
    return groups;
  }

  /** Returns null if no record can have the target's id. */
  private partitionOf(
    { partition, namespace }: ProbeOrigin,
    { kind, id }: TargetName,
  ): PartitionId | null {
    if (id.length > TRANSACTION_LIMITS.targetIdCharsMax) return null;
    const key = lockKeyOfRecord(this.ports.machine(partition).kinds.registry, kind, namespace, id);
    return key === null ? null : this.ports.partitionOf({ key, prefix: true }, namespace);
  }
}

/** Counts the targets of all partitions, so that the result does not depend on where they are. */
function checkTargetCount(probes: readonly Probe[]): void {
  const total = (list: 'required' | 'released'): number =>
    probes.reduce((sum, probe) => sum + probe[list].length, 0);
  const count = Math.max(total('required'), total('released'));
  const max = TRANSACTION_LIMITS.probedTargetsMax;
  if (count <= max) return;
  const message = `the command would check ${count} targets of references; probedTargetsMax is ${max}; split it into smaller commands`;
  throw new MetadError('TOO_LARGE', message, { limit: 'probedTargetsMax', max });
}

function assertNotBusy(answers: readonly ProbeAnswer[]): void {
  const busy = answers.find(({ isBusy }) => isBusy);
  if (busy !== undefined) throw referenceBusyError(busy.entry.partition);
}

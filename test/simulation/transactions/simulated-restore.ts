import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import type { Entry } from '@metad/raft';
import {
  decodeStateMachineEntry,
  encodeJsonLogEntry,
  findConsistentCut,
  RestoredTransactions,
  type ResolveEntryPayload,
} from '@metad/state-machine';
import { readEntryNeeds } from '../../../libs/state-machine/src/command-codec.js';
import { retryUntilKindsAgree } from '@metad/backup/restore/restored-kinds-resolver.js';
import { restoreKinds } from './restore-kinds.js';
import { createMachine, type SimulatedPartition } from './simulated-partition.js';
import { checkCapacity, checkClaims, checkRestoredReferences, recordsOf } from './state-checks.js';
import { check, type World } from './world.js';

/** Higher than every version that a schedule assigns. */
const versionFloor = 1_000_000;

/** Restores a finished schedule from an arbitrary prefix of each log, and checks the result. */
export class SimulatedRestore {
  constructor(
    private readonly world: World,
    private readonly partitions: readonly SimulatedPartition[],
  ) {}

  async run() {
    const lengths =
      this.lengthsAtDeletion() ?? this.partitions.map(({ log }) => this.prefixLength(log));
    await retryUntilKindsAgree(async (generationMax) => {
      await this.restoreAndCheck(lengths, generationMax);
      return { notes: [] };
    });
  }

  private async restoreAndCheck(lengths: readonly number[], generationMax: number | null) {
    const applied: AppliedEntry[] = [];
    const machines = await this.restore(applied, lengths, generationMax ?? Infinity);
    const original = countChanges(this.partitions.flatMap((one) => one.applied));
    for (const [commandId, count] of countChanges(applied)) {
      check(count === original.get(commandId), 'restore: half a transaction', commandId);
    }
    for (const { ownership } of recordsOf(machines, 'machine')) {
      check(
        ownership === null || ownership.fence > versionFloor,
        'restore: an old fence',
        ownership,
      );
    }
    checkCapacity(machines);
    if (this.world.changesConstraints || this.world.hasReferences) {
      // The log of partition 0 is cut independently, so it can be far ahead.
      const isAhead = generationMax === null && this.world.chance(0.5);
      const { kinds } = isAhead ? this.partitions[0]!.committed : machines[0]!;
      await restoreKinds(this.world, kinds, machines);
    }
    checkClaims(machines);
    checkRestoredReferences(machines);
  }

  /** Returns the entries that follow the cut, in the order of `metad restore`. */
  finalEntries(resolutions: readonly ResolveEntryPayload[]) {
    const stamp = this.world.stamp();
    return [
      ...resolutions.map((payload) => encodeJsonLogEntry('resolve', stamp, payload)),
      encodeJsonLogEntry('incarnation', stamp, { versionsSkipped: 1, versionFloor }),
    ];
  }

  /** Sometimes ends one log with the deletion of a target, and the others a little earlier. */
  private lengthsAtDeletion() {
    const { world, partitions } = this;
    const deletions = partitions
      .flatMap(({ applied }) => applied)
      .filter(({ changes }) =>
        changes.some(({ type }) => ['PlanDeleted', 'ZoneDeleted'].includes(type)),
      );
    if (deletions.length === 0 || world.chance(0.6)) return null;
    const { partition, index, time } = world.pick(deletions);
    const end = time - world.below(200);
    return partitions.map(({ id, applied }) =>
      id === partition ? index : applied.filter((entry) => entry.time < end).length,
    );
  }

  /** Most prefixes end directly before an entry with needs, where a cut is hardest. */
  private prefixLength(log: readonly Entry[]) {
    const { world } = this;
    const withNeeds = log.filter(
      ({ kind, data }) => kind === 'command' && readEntryNeeds(data).length > 0,
    );
    if (withNeeds.length > 0 && world.chance(0.6)) return world.pick(withNeeds).index - 1;
    return world.chance(0.5) ? log.length : world.below(log.length);
  }

  private async restore(
    applied: AppliedEntry[],
    lengths: readonly number[],
    generationMax: number,
  ) {
    const { world, partitions } = this;
    const cut = await findConsistentCut(
      partitions.map(({ id, log }) => ({
        partition: id,
        after: 0,
        last: lengths[id - 1]!,
        isUnwanted: (entry) => generationOf(entry) > generationMax,
        snapshotNeeds: [],
        read: (from) => [log.slice(from - 1)],
      })),
    );
    const transactions = new RestoredTransactions();
    const replayed = partitions.map(({ id, log, term }) => {
      const machine = createMachine(id, applied);
      for (const entry of log.slice(0, cut.logs.get(id)!.end)) machine.apply(entry, undefined);
      transactions.add(id, machine.transactions);
      return { id, machine, term: asRaftTerm(term + 1) };
    });
    return replayed.map(({ id, machine, term }) => {
      const resolutions = transactions.resolutionsOf(id);
      for (const { commit } of resolutions)
        world.count(commit ? 'commit by a restore' : 'abort by a restore');
      for (const data of this.finalEntries(resolutions)) {
        const index = asLogIndex(machine.appliedIndex() + 1);
        machine.apply({ index, term, kind: 'command', change: null, data }, undefined);
      }
      return machine;
    });
  }
}

/** Returns 0 unless the entry changes the kinds. */
function generationOf({ kind, data }: Entry): number {
  const decoded = kind === 'command' ? decodeStateMachineEntry(data, false) : null;
  return decoded?.type === 'kinds' ? JSON.parse(decoded.body).generation : 0;
}

function countChanges(applied: readonly AppliedEntry[]) {
  const counts = new Map<string, number>();
  for (const { commandId, changes } of applied) {
    if (commandId === null || changes.length === 0) continue;
    counts.set(commandId, (counts.get(commandId) ?? 0) + changes.length);
  }
  return counts;
}

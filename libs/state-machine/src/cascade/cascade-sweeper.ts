import { MetadError } from '@metad/contract';
import type { JsonRecordData, StoredRecord } from '@metad/eventsourcing';
import { backoffMs, type Clock, type PartitionId } from '@metad/foundation';
import {
  awaitsChildren,
  CHILDREN_FINALIZER,
  isBeingDeleted,
  keyFieldsOf,
  type CommandVerb,
  type KindDeclaration,
} from '@metad/kinds';
import { BATCH_COMMAND_NAME, CHECK_STEP_NAME } from '@metad/kinds/rules';
import type { PartitionStateMachine } from '../partition-state-machine.js';
import type { CascadeParent } from '../records/cascade-index.js';
import { internalMeta } from '../state/origins.js';
import type { TransactionDriver } from '../transactions/driver/transaction-driver.js';
import { mayHaveReferrersBelow, referrersBelow } from './referrers-below.js';

const readsPerSliceMax = 512;
const commandsPerSliceMin = 4;
const commandsPerSliceMax = 256;
/** A slice that takes longer halves the next one, as happens when deletions queue for their parent's lock. */
const sliceMsMax = 200;
const BACKOFF = { baseMs: 200, capMs: 5_000 };
/** Every record that a pass has left in place delays the next pass, so that waiting stays cheap. */
const retryMsPerChild = 2;

export interface CascadePorts {
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly driver: Pick<TransactionDriver, 'execute' | 'dryRun'>;
  readonly newCommandId: () => string;
}

/** One attempt to delete all children of a record or, if it has none, to finalize the record. */
interface Pass {
  readonly parent: CascadeParent;
  readonly verb: 'delete' | 'finalize';
  readonly attempt: number;
  /** A stack of the scans that the pass has yet to finish. Each blocked child can add one. */
  readonly scans: Iterator<StoredRecord | null, void>[];
  /** The number of visited children that still existed afterwards. */
  kept: number;
  /** The number of visited descendants of blocked children that still existed afterwards. */
  keptBelow: number;
  /** True if the pass has deleted a referrer below a blocked child, which may have freed a child. */
  hasDeletedReferrer: boolean;
  hasFailed: boolean;
  endedAt: number;
}

interface Task {
  readonly pass: Pass;
  readonly record: StoredRecord;
  readonly isBelowChild: boolean;
}

/**
 * Runs the cascades of one partition at its leader. It sends only commands that a client could send,
 * so every rule applies to them, and an entry deletes one record. All progress is in the partition's
 * state, from which a new leader or a restored cluster continues.
 *
 * If a child cannot be deleted, the pass deletes the referrers among that child's descendants. Kinds
 * form no cycle of references and parents, so references inside a tree cannot block it for ever.
 */
export class CascadeSweeper {
  private readonly passes = new WeakMap<CascadeParent, Pass>();
  private commandsPerSlice = commandsPerSliceMin;
  private hasProgressed = false;

  constructor(
    private readonly ports: CascadePorts,
    private readonly partition: PartitionId,
    private readonly machine: PartitionStateMachine,
  ) {}

  /**
   * Works until every cascade has finished or waits. It yields before each slice of bounded work, so
   * that the caller can set the pace or stop. Only one sweep may run at a time.
   */
  async *sweep(): AsyncGenerator<void, void, void> {
    do {
      this.hasProgressed = false;
      const tasks: Task[] = [];
      let reads = 0;
      yield;
      if (this.machine.isPaused) return;
      for (const task of this.takeTurns()) {
        if (task !== null) tasks.push(task);
        if (++reads < readsPerSliceMax && tasks.length < this.commandsPerSlice) continue;
        await this.sendAll(tasks.splice(0));
        reads = 0;
        yield;
      }
      await this.sendAll(tasks);
    } while (this.hasProgressed);
  }

  /** Makes the next sweep repeat failed commands without their backoff. */
  skipBackoff(): void {
    for (const parent of this.machine.records.cascades.parents()) {
      const pass = this.passes.get(parent);
      if (pass?.hasFailed === true) pass.endedAt = -Infinity;
    }
  }

  /** Gives each cascade one turn, so that a large one does not hold up the others. */
  private *takeTurns(): Generator<Task | null> {
    const parents = this.machine.records.cascades.parents();
    // A shorter turn would spend more time on the waiting parents than on children.
    const turnLength = Math.max(readsPerSliceMax, parents.length);
    for (const parent of parents) {
      const pass = this.passOf(parent);
      for (let visits = 0; visits < turnLength; visits += 1) {
        const next = pass.scans.at(-1)?.next();
        if (next === undefined) break;
        if (next.done === true) {
          pass.scans.pop();
          pass.endedAt = this.ports.clock.monotonic();
        } else yield next.value && this.taskFor(pass, next.value);
      }
      if (pass.scans.length > 0) this.hasProgressed = true;
      yield null;
    }
  }

  /** Returns a record's latest pass, after starting a new one if that is due. */
  private passOf(parent: CascadeParent): Pass {
    const { records } = this.machine;
    const { kind, namespace, key } = parent;
    const children = this.declarationOf(parent) ? records.dependentsOf(kind, namespace, key) : 0;
    const verb = children > 0 ? 'delete' : 'finalize';
    const last = this.passes.get(parent);
    if (last?.verb === verb && !this.isDueAgain(last, children)) return last;
    const pass: Pass = {
      parent,
      verb,
      attempt: last?.verb === verb ? last.attempt + 1 : 0,
      scans: [
        children > 0
          ? records.cascades.childrenOf(parent)
          : [records.get(kind, namespace, key)].values(),
      ],
      kept: 0,
      keptBelow: 0,
      hasDeletedReferrer: false,
      hasFailed: false,
      endedAt: 0,
    };
    this.passes.set(parent, pass);
    return pass;
  }

  private isDueAgain(pass: Pass, children: number): boolean {
    const { scans, attempt, kept, keptBelow, endedAt } = pass;
    if (scans.length > 0) return false;
    if (pass.hasDeletedReferrer) return true;
    const retryMs = backoffMs(BACKOFF, attempt);
    const dueAt = endedAt + retryMs + (Math.min(kept, children) + keptBelow) * retryMsPerChild;
    return this.ports.clock.monotonic() >= dueAt;
  }

  private taskFor(pass: Pass, record: StoredRecord): Task | null {
    const kind = this.declarationOf(record) as KindDeclaration;
    const isBelowChild = pass.verb === 'delete' && kind.parent?.kind !== pass.parent.kind;
    const task = { pass, record, isBelowChild };
    if (pass.verb === 'finalize' || !isBeingDeleted(kind, record.value)) return task;
    countKept(task);
    return null;
  }

  private async sendAll(tasks: readonly Task[]): Promise<void> {
    if (tasks.length === 0) return;
    const { clock } = this.ports;
    const startedAt = clock.monotonic();
    await Promise.all(tasks.map((task) => this.send(task)));
    // The size follows the slice that was sent, because the next cascade may be of a slower kind.
    const size = clock.monotonic() - startedAt > sliceMsMax ? tasks.length / 2 : tasks.length * 2;
    this.commandsPerSlice = Math.min(Math.max(size, commandsPerSliceMin), commandsPerSliceMax);
  }

  private async send(task: Task): Promise<void> {
    const { pass, record } = task;
    const { driver, newCommandId } = this.ports;
    const { kind, namespace, key: id } = pass.parent;
    const parent = this.machine.records.get(kind, namespace, id);
    if (!parent || !awaitsChildren(this.declarationOf(parent) as KindDeclaration, parent.value))
      return;
    // The check keeps a late command from deleting the child of a recreated parent. The time alone
    // would not suffice, because clocks can stand still or go back.
    const { deletingAt, finalizers } = parent.value;
    const commands = [
      { command: CHECK_STEP_NAME, data: { kind, id }, expect: { deletingAt, finalizers } },
      stepOf(this.declarationOf(record) as KindDeclaration, pass.verb, record.key),
    ];
    const reason = `the deletion of a record of the kind ${kind} cascades`;
    const correlationId = this.machine.correlationIdOfCascade(pass.parent);
    const meta = {
      ...internalMeta('cascade', reason),
      ...(correlationId !== undefined && { correlationId }),
    };
    const request = { commandId: newCommandId(), data: { commands }, meta };
    const driven = { partition: this.partition, namespace, command: BATCH_COMMAND_NAME, request };
    try {
      // A child that stays blocked adds no further entries to the log.
      const mayPass = pass.attempt === 0 || (await driver.dryRun(driven)).outcome.accepted;
      if (mayPass && (await driver.execute(driven)).outcome.accepted) {
        this.hasProgressed = true;
        pass.hasDeletedReferrer ||= task.isBelowChild;
      } else {
        pass.hasFailed = true;
        this.descend(task);
      }
      if (this.machine.records.sizeOf(record.kind, namespace, record.key) > 0) countKept(task);
    } catch (error) {
      pass.hasFailed = true;
      if (!(error instanceof MetadError)) throw error;
    }
  }

  private descend({ pass, record }: Task): void {
    if (pass.verb !== 'delete' || !mayHaveReferrersBelow(this.machine, record.kind)) return;
    pass.scans.push(referrersBelow(this.machine, record, () => (pass.keptBelow += 1)));
    this.hasProgressed = true;
  }

  private declarationOf({ kind }: CascadeParent): KindDeclaration | undefined {
    return this.machine.kinds.registry.kind(kind)?.declaration;
  }
}

function countKept({ pass, isBelowChild }: Task): void {
  pass[isBelowChild ? 'keptBelow' : 'kept'] += 1;
}

const stepOf = (kind: KindDeclaration, verb: CommandVerb, id: string): JsonRecordData => ({
  command: Object.keys(kind.commands).find((name) => kind.commands[name] === verb),
  data: { ...keyFieldsOf(kind, id), ...(verb === 'finalize' && { finalizer: CHILDREN_FINALIZER }) },
});

import type { MetadClient } from '@metad/client';
import type { RecordBody } from '@metad/contract';
import { awaitsChildren, CHILDREN_FINALIZER, isBeingDeleted, keyFieldsOf } from '@metad/kinds';
import { CheckFailedError, isPermanentRejection } from '@metad/terminal/errors.js';
import type { RecordCommand } from '../import/record-commands.js';
import { isPermissionDeniedError } from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';
import {
  findBlockingChild,
  formatCleanups,
  listChildren,
  type BlockingChild,
} from './blocking-child.js';
import { findCommand, toAtomicCommand } from './replacement-commands.js';
import { formatRecordName, readStoredRecord, type RecordAddress } from './stored-record.js';
import { waitForState } from './wait.js';

/** Number of children of each kind whose ids are printed. */
const childrenShownMax = 5;

/** What a deletion waits for. */
export interface DeletionBlockers {
  readonly finalizers: readonly string[];
  /** The number of children by kind. It is absent if the user may not check a finalization. */
  readonly children?: Readonly<Record<string, number>>;
  readonly blockingChild?: BlockingChild;
}

export const owedFinalizers = ({ data }: Pick<RecordBody, 'data'>): readonly string[] =>
  (data['finalizers'] ?? []) as string[];

/** Returns the finalizers that reconcilers remove. */
export const cleanupsAmong = (finalizers: readonly string[]): readonly string[] =>
  finalizers.filter((name) => name !== CHILDREN_FINALIZER);

/** A deletion that has begun and that ends when the record's last finalizer is removed. */
export class PendingDeletion {
  constructor(
    private readonly session: MetactlSession,
    private readonly client: MetadClient,
    private readonly address: RecordAddress,
    private record: RecordBody,
    private readonly send: (command: RecordCommand, isDryRun: boolean) => Promise<unknown>,
  ) {}

  /** A dry run of the finalization counts the children, and needs no database to do so. */
  async findBlockers(): Promise<DeletionBlockers> {
    let children: DeletionBlockers['children'] = {};
    try {
      await this.finalize(true);
    } catch (error) {
      if (isPermissionDeniedError(error)) children = undefined;
      else if (isPermanentRejection(error)) children = error.details['children'] as typeof children;
      else throw error;
    }
    const blockingChild = await findBlockingChild(this.session, this.client, this.address);
    return {
      finalizers: owedFinalizers(this.record),
      ...(children && { children }),
      ...(blockingChild && { blockingChild }),
    };
  }

  async describe({ finalizers, children = {}, blockingChild }: DeletionBlockers): Promise<string> {
    const cleanups = cleanupsAmong(finalizers);
    const parts = cleanups.length === 0 ? [] : [formatCleanups(cleanups)];
    for (const [kind, count] of Object.entries(children)) {
      const listed = await listChildren(this.session, this.address, kind, childrenShownMax);
      const ids = listed.map(({ id }) => id);
      const list = ids.length === 0 ? '' : ` (${ids.join(', ')}${count > ids.length ? ', …' : ''})`;
      parts.push(`${count} ${count === 1 ? 'child' : 'children'} of the kind ${kind}${list}`);
    }
    const awaited = parts.join(' and for ') || 'the deletion of its children';
    return blockingChild ? `${awaited}; ${blockingChild.message}` : awaited;
  }

  /** Resolves when the record is gone. Throws `CheckFailedError` after `waitMs`. */
  wait(waitMs: number): Promise<void> {
    return this.waitWhile(() => true, waitMs);
  }

  /** Resolves when no cascade is deleting the record's children. Throws like `wait`. */
  async waitForCascade(waitMs: number): Promise<void> {
    if (this.cascades(this.record)) await this.waitWhile(this.cascades, waitMs);
  }

  private readonly cascades = ({ data }: RecordBody): boolean =>
    awaitsChildren(this.address.kind, data);

  private async waitWhile(holds: (state: RecordBody) => boolean, waitMs: number): Promise<void> {
    const { session, address } = this;
    const state = await waitForState(
      session,
      address,
      (each) => !this.isPending(each) || !holds(each),
      waitMs,
    );
    if (!this.isPending(state)) return;
    this.record = state;
    if (!holds(state)) return;
    const hint = this.cascades(state)
      ? 'it ends when every child can be deleted and has finished its cleanups'
      : 'delete any children, and start the reconciler or skip the cleanups with --force';
    const blockers = await this.describe(await this.findBlockers());
    throw new CheckFailedError(
      `timed out after ${waitMs} ms: the deletion of ${formatRecordName(address)} still waits for ${blockers}\n` +
        `Hint: the deletion continues; ${hint}`,
    );
  }

  /** Removes all finalizers atomically, so that a record with children keeps them. Returns them. */
  async finalize(isDryRun = false): Promise<readonly string[]> {
    for (;;) {
      const owed = owedFinalizers(this.record);
      const { generation, deletingAt } = this.record.data;
      const expect = this.address.kind.reconciled ? { generation } : { deletingAt };
      try {
        await this.send(toAtomicCommand(finalizeCommands(this.address, owed), expect), isDryRun);
        return owed;
      } catch (error) {
        if (!isPermanentRejection(error)) throw error;
        // A reconciler may have finished a cleanup meanwhile. The list only shrinks, so the loop ends.
        const state = await readStoredRecord(this.session, this.address);
        if (!this.isPending(state)) return [];
        if (owedFinalizers(state).length >= owed.length) throw error;
        this.record = state;
      }
    }
  }

  /** A record that was created again under the same key is not the one that is being deleted. */
  private isPending(state: RecordBody | null): state is RecordBody {
    return (
      state?.createdAt === this.record.createdAt && isBeingDeleted(this.address.kind, state.data)
    );
  }
}

export const finalizeCommands = (
  { kind, id }: RecordAddress,
  finalizers: readonly string[],
): RecordCommand[] =>
  finalizers.map((finalizer) => ({
    command: findCommand(kind, 'finalize') as string,
    data: { ...keyFieldsOf(kind, id), finalizer },
  }));

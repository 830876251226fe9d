import { MetadError, type RecordBody } from '@metad/contract';
import { isBeingDeleted, keyFieldsOf } from '@metad/kinds';
import { CheckFailedError, CliError, isPermanentRejection } from '../../errors.js';
import type { RecordCommand } from '../import/record-commands.js';
import { isPermissionDeniedError } from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';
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
}

export const owedFinalizers = ({ data }: Pick<RecordBody, 'data'>): readonly string[] =>
  (data['finalizers'] ?? []) as string[];

export const formatCleanups = (names: readonly string[]): string =>
  `the ${names.length === 1 ? 'cleanup' : 'cleanups'} ${names.join(', ')}`;

/** A deletion that has begun and that ends when the record's last finalizer is removed. */
export class PendingDeletion {
  constructor(
    private readonly session: MetactlSession,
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
    return { finalizers: owedFinalizers(this.record), ...(children && { children }) };
  }

  async describe({ finalizers, children = {} }: DeletionBlockers): Promise<string> {
    const parts = [formatCleanups(finalizers)];
    for (const [kind, count] of Object.entries(children)) {
      const ids = await this.listChildren(kind);
      const list = ids.length === 0 ? '' : ` (${ids.join(', ')}${count > ids.length ? ', …' : ''})`;
      parts.push(`${count} ${count === 1 ? 'child' : 'children'} of the kind ${kind}${list}`);
    }
    return parts.join(' and for ');
  }

  /** Resolves when the record is gone. Throws `CheckFailedError` after `waitMs`. */
  async wait(waitMs: number): Promise<void> {
    const { session, address } = this;
    const state = await waitForState(session, address, (each) => !this.isPending(each), waitMs);
    if (!this.isPending(state)) return;
    this.record = state;
    const blockers = await this.describe(await this.findBlockers());
    throw new CheckFailedError(
      `timed out after ${waitMs} ms: the deletion of ${formatRecordName(address)} still waits for ${blockers}\n` +
        'Hint: the deletion continues; delete any children, and start the reconciler or skip the cleanups with --force',
    );
  }

  /** Removes all finalizers atomically, so that a record with children keeps them. Returns them. */
  async finalize(isDryRun = false): Promise<readonly string[]> {
    for (;;) {
      const owed = owedFinalizers(this.record);
      const expect = { generation: this.record.data['generation'] };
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

  /** Returns the first ids, or none if the user cannot list them, for example without a database. */
  private async listChildren(kind: string): Promise<string[]> {
    try {
      const by = (await this.session.kinds.find(kind))?.parent?.by ?? [];
      const values = this.address.kind.key.map((name) => this.record.data[name]);
      const where = Object.fromEntries(by.map((name, index) => [name, values[index]]));
      const request = { params: { kind, where }, limit: childrenShownMax };
      const { items = [] } = await this.session.query('Browse', request, this.address.namespace);
      return items.map(({ id }) => String(id));
    } catch (error) {
      if (error instanceof MetadError || error instanceof CliError) return [];
      throw error;
    }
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

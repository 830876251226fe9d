import type { RecordBody } from '@metad/contract';
import {
  awaitsChildren,
  awaitsReconciliation,
  isBeingDeleted,
  type KindDeclaration,
} from '@metad/kinds';
import { findCommand, kindNamesOf, toKeyFields, type KindNames } from '../kinds/kind-names.js';
import { bindStep } from '../kinds/step-namespaces.js';
import type { CheckStep } from '../transaction/transaction-types.js';
import { requireArgument } from './check-reconciler.js';
import type { ReconcileResult, ReconcilerOptions } from './reconciler-types.js';
import { StatusPatcher } from './status-patcher.js';

type Data = Readonly<Record<string, unknown>>;

/** A command that records the result of a call. */
export interface ResultWrite {
  readonly command: string;
  readonly data: Data;
  readonly expect: Data;
  readonly isFinalization: boolean;
}

export interface StoredError {
  readonly message: string;
  readonly at: string;
  readonly attempts: number;
}

/** Decides which call a record needs, and which commands record the call's result. */
export class ReconciledKind {
  readonly name: string;
  readonly hasGenerations: boolean;
  readonly storesErrors: boolean;
  /** The value of `lastError.reconciler` in this reconciler's errors. */
  private readonly secondaryName: string | undefined;
  private readonly names: KindNames;
  private readonly statusPatcher: StatusPatcher | undefined;

  /** Throws INVALID_ARGUMENT if the options do not suit the kind. */
  constructor(
    private readonly declaration: KindDeclaration,
    private readonly options: ReconcilerOptions,
  ) {
    this.names = kindNamesOf(declaration);
    // The result of `defineKind` may have no `fields`.
    const { kind, reconciled, finalizers = [], fields = {} } = declaration;
    const { finalizer, statusFields, observes } = options;
    const { status } = fields;
    this.name = kind;
    this.hasGenerations = reconciled === true;
    this.storesErrors = declaration.lastError === true;
    this.secondaryName = observes === false ? options.name : undefined;
    requireArgument(
      finalizer === undefined || finalizers.includes(finalizer),
      'finalizer',
      `is ${finalizer}, but the finalizers of ${kind} are: ${finalizers.join(', ') || 'none'}`,
    );
    requireArgument(
      observes !== true || this.hasGenerations,
      'observes',
      `is true, but ${kind} is not declared with reconciled: true`,
    );
    requireArgument(
      !statusFields?.length || status !== undefined,
      'statusFields',
      `is set, but ${kind} has no field status`,
    );
    const keepsUnknown = this.names.knownFields !== undefined;
    this.statusPatcher = status && new StatusPatcher(status, statusFields, keepsUnknown);
  }

  /** Returns the record's generation. In a kind without generations, the version takes its place. */
  generationOf({ data, version }: RecordBody): unknown {
    return this.hasGenerations ? data['generation'] : version;
  }

  /** Returns null for a record that is being deleted and does not owe this reconciler's cleanup. */
  methodFor({ data }: RecordBody): 'reconcile' | 'finalize' | null {
    if (!isBeingDeleted(this.declaration, data)) return 'reconcile';
    // Cleanups run from the leaves up. The record gets a new generation when its children are gone.
    if (awaitsChildren(this.declaration, data)) return null;
    const owed = (data['finalizers'] ?? []) as readonly unknown[];
    return owed.includes(this.options.finalizer) ? 'finalize' : null;
  }

  isUnfinished({ data }: RecordBody): boolean {
    return awaitsReconciliation(this.declaration, data);
  }

  unchangedStep(id: string, record: RecordBody): CheckStep {
    const expect = this.precondition(record);
    const step: CheckStep = { command: 'check', data: { kind: this.name, id }, expect };
    return bindStep(step, record.namespace, 'is `unchanged`, which checks a record');
  }

  writesFor(record: RecordBody, { status, requeueAfterMs }: ReconcileResult): ResultWrite[] {
    const { finalizer, observes = true } = this.options;
    const finished = requeueAfterMs === undefined ? this.methodFor(record) : null;
    const statusPatch = status === undefined ? undefined : this.statusPatch(record, status);
    const isObserved = finished === 'reconcile' && observes && this.isUnfinished(record);
    const changes = {
      ...(statusPatch !== undefined && { status: statusPatch }),
      ...(isObserved && { observedGeneration: this.generationOf(record) }),
    };
    return [
      ...(Object.keys(changes).length > 0 ? [this.write('patch', record, changes)] : []),
      ...(finished === 'finalize' ? [this.write('finalize', record, { finalizer })] : []),
    ];
  }

  hasOwnError({ data }: RecordBody): boolean {
    const error = this.storesErrors ? (data['lastError'] as Data | undefined) : undefined;
    return error !== undefined && error['reconciler'] === this.secondaryName;
  }

  /** Returns the patch that stores an error. With null, it removes only this reconciler's error. */
  errorWrite(record: RecordBody, error: StoredError | null): ResultWrite {
    const reconciler = this.secondaryName;
    const lastError = error && { ...error, ...(reconciler !== undefined && { reconciler }) };
    const write = this.write('patch', record, { lastError });
    if (error !== null) return write;
    return { ...write, expect: { ...write.expect, 'lastError.reconciler': reconciler ?? null } };
  }

  private statusPatch({ data }: RecordBody, status: unknown): unknown {
    const problem = `was returned, but ${this.name} has no such field`;
    requireArgument(this.statusPatcher !== undefined, 'status', problem);
    return this.statusPatcher?.patch(data['status'], status);
  }

  private write(verb: 'patch' | 'finalize', record: RecordBody, fields: Data): ResultWrite {
    return {
      command: findCommand(this.names, [verb], `can ${verb} a record`),
      data: { ...toKeyFields(this.names, record.data), ...fields },
      expect: this.precondition(record),
      isFinalization: verb === 'finalize',
    };
  }

  private precondition(record: RecordBody): Data {
    if (!this.hasGenerations) return { version: record.version };
    const generation = this.generationOf(record);
    if (generation !== undefined) return { generation };
    throw new Error(
      `the record has no generation; apply the declaration of ${this.name} with reconciled: true`,
    );
  }
}

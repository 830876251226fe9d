import { recordKeyOf, type AnyKindDeclaration } from '@metad/kinds';
import { rejectUndefined } from '../call/request-serializer.js';
import { extendOptions } from '../copy.js';
import type { CheckStep, GetStep, UpdateStep } from '../transaction/transaction-types.js';
import { checkOptionNames } from '../unknown-options.js';
import type { BatchEntry } from './any-kind.js';
import type {
  DeleteOptions,
  KindChange,
  KindCommandData,
  KindCommandName,
  KindDeleteKey,
  KindFinalizer,
  KindKey,
  KindPatchArgument,
  KindPrecondition,
  KindPutData,
  KindRecord,
  KindStepOptions,
} from './handle-types.js';
import { findCommand, toKeyFields, type KindNames, type RecordUpdate } from './kind-names.js';
import { preparePut } from './known-fields.js';
import { bindStep } from './step-namespaces.js';

/**
 * Builds steps for `MetadClient.transaction` and `batch`, and sends nothing. Each step has the
 * effect of the `KindHandle` method of the same name.
 */
export class KindSteps<K extends AnyKindDeclaration> {
  constructor(
    private readonly kind: KindNames,
    private readonly fields: K['fields'],
    private readonly namespace: string,
  ) {}

  put(data: KindPutData<K>, options: KindStepOptions<K> = {}): BatchEntry {
    const command = findCommand(this.kind, ['put', 'merge'], 'writes a whole record');
    return this.step(command, data, options);
  }

  patch<Data>(data: KindPatchArgument<K, Data>, options: KindStepOptions<K> = {}): BatchEntry {
    const command = findCommand(this.kind, ['patch', 'merge'], 'changes single fields');
    const mayCreate = this.kind.commands[command] === 'merge';
    const expect = mayCreate ? { exists: true, ...options.expect } : options.expect;
    return this.step(command, data, extendOptions(options, { expect }));
  }

  delete(key: KindDeleteKey<K>, options: KindStepOptions<K> & DeleteOptions = {}): BatchEntry {
    const command = findCommand(this.kind, ['delete'], 'deletes a record by its key');
    return this.step(command, toKeyFields(this.kind, key), options);
  }

  finalize(
    key: KindKey<K>,
    finalizer: KindFinalizer<K>,
    options: KindStepOptions<K> = {},
  ): BatchEntry {
    const command = findCommand(this.kind, ['finalize'], 'removes a finalizer');
    return this.step(command, { ...toKeyFields(this.kind, key), finalizer }, options);
  }

  command<Name extends KindCommandName<K>>(
    name: Name,
    data: KindCommandData<K, Name>,
    options: KindStepOptions<K> & DeleteOptions = {},
  ): BatchEntry {
    return this.step(name, data, options);
  }

  /** Returns a step that tests a record without writing it. */
  check(key: KindKey<K>, expect: KindPrecondition<K>): CheckStep {
    return this.step('check', this.addressOf(key), { expect }) as CheckStep;
  }

  /** Only for transactions. Reads a record as the earlier steps left it, or null if there is none. */
  get(key: KindKey<K>): GetStep<KindRecord<K>> {
    return this.inNamespace({ command: 'get', data: this.addressOf(key) });
  }

  /** Only for transactions. After a conflict, `change` is called again with the newer record. */
  update<Data extends KindPutData<K>>(key: KindKey<K>, change: KindChange<K, Data>): UpdateStep {
    const { kind, fields } = this;
    const update = { kind, fields, id: key, change: change as RecordUpdate['change'] };
    return this.inNamespace({ update });
  }

  private addressOf(key: KindKey<K>): object {
    const { kind } = this;
    return { kind: kind.kind, id: recordKeyOf(kind, toKeyFields(kind, key)) };
  }

  private step(
    command: string,
    data: unknown,
    options: { readonly expect?: object | undefined } & DeleteOptions,
  ): BatchEntry {
    checkOptionNames('step', options);
    const { expect, ifExists } = options;
    if (expect !== undefined) rejectUndefined({ expect });
    return this.inNamespace({
      command,
      ...preparePut(this.kind, command, data as Record<string, unknown>, expect),
      ...(expect !== undefined && { expect }),
      ...(ifExists && { ifExists }),
    } as BatchEntry);
  }

  private inNamespace<Step extends object>(step: Step): Step {
    return bindStep(step, this.namespace, 'was built by a handle');
  }
}

import { recordKeyOf, type AnyKindDeclaration } from '@metad/kinds';
import { rejectUndefined } from '../call/request-serializer.js';
import type { BatchEntry } from './any-kind.js';
import type {
  KindCommandData,
  KindCommandName,
  KindDeleteKey,
  KindFinalizer,
  KindKey,
  KindPatchData,
  KindPrecondition,
  KindPutData,
  KindStepOptions,
} from './handle-types.js';
import { findCommand, toKeyFields, type KindNames } from './kind-names.js';

/**
 * Builds steps for `MetadClient.batch`, and sends nothing. Each step has the effect of the
 * `KindHandle` method of the same name.
 */
export class KindSteps<K extends AnyKindDeclaration> {
  constructor(private readonly kind: KindNames) {}

  put(data: KindPutData<K>, { expect }: KindStepOptions<K> = {}): BatchEntry {
    return step(findCommand(this.kind, ['put', 'merge'], 'writes a whole record'), data, expect);
  }

  patch(data: KindPatchData<K>, { expect }: KindStepOptions<K> = {}): BatchEntry {
    const command = findCommand(this.kind, ['patch', 'merge'], 'changes single fields');
    const mayCreate = this.kind.commands[command] === 'merge';
    return step(command, data, mayCreate ? { exists: true, ...expect } : expect);
  }

  delete(key: KindDeleteKey<K>, { expect }: KindStepOptions<K> = {}): BatchEntry {
    const command = findCommand(this.kind, ['delete'], 'deletes a record by its key');
    return step(command, toKeyFields(this.kind, key), expect);
  }

  finalize(
    key: KindKey<K>,
    finalizer: KindFinalizer<K>,
    { expect }: KindStepOptions<K> = {},
  ): BatchEntry {
    const command = findCommand(this.kind, ['finalize'], 'removes a finalizer');
    return step(command, { ...toKeyFields(this.kind, key), finalizer }, expect);
  }

  command<Name extends KindCommandName<K>>(
    name: Name,
    data: KindCommandData<K, Name>,
    { expect }: KindStepOptions<K> = {},
  ): BatchEntry {
    return step(name, data, expect);
  }

  /** Returns a step that tests a record without writing it. */
  check(key: KindKey<K>, expect: KindPrecondition<K>): BatchEntry {
    const { kind } = this;
    return step(
      'check',
      { kind: kind.kind, id: recordKeyOf(kind, toKeyFields(kind, key)) },
      expect,
    );
  }
}

function step(command: string, data: unknown, expect: object | undefined): BatchEntry {
  if (expect !== undefined) rejectUndefined({ expect });
  return { command, data, ...(expect !== undefined && { expect }) } as BatchEntry;
}

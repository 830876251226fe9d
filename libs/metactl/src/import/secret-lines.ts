// Finds the lines of an import that may hold the clear value of a secret field. The command ids of
// such a line are salted, because the history would otherwise confirm a guess of the value. Its text
// also stays out of the file of rejected lines. All other lines keep the ids of earlier releases.
import { uuidV7 } from '@metad/client';
import { MetadError, type FieldError } from '@metad/contract';
import { isObject, memoizeByObject } from '@metad/foundation';
import {
  findRecordCreationCommand,
  isSecretField,
  SEALED_PREFIX,
  secretFieldNames,
  type KindDeclaration,
} from '@metad/kinds';
import { isPermanentRejection, isTransientError } from '@metad/terminal/errors.js';
import { isClearValue, mayNameSecret } from '../declarative/secret-values.js';
import { fetchDeclarations } from '../records/describe.js';
import {
  isPermissionDeniedError,
  type KindDeclarationResolver,
} from '../session/kind-declaration-resolver.js';
import type { ImportLine } from './import-line.js';
import type { ImportTarget } from './import-target.js';

/** Maximum number of fields about which one import asks the cluster. Further ones count as secret. */
const probesMax = 1_000;

/** The result is cached, because every line of an import needs it. */
const secretFieldsOf = memoizeByObject((kind: KindDeclaration) => secretFieldNames(kind));
const hasSecretFields = (kind: KindDeclaration): boolean => secretFieldsOf(kind).length > 0;

/** Returns true if no line of a kind needs to be examined. A dropped field may have been secret. */
export const isPlainKind = (kind: KindDeclaration): boolean =>
  !hasSecretFields(kind) && kind.dropped === undefined;

export class SecretLineDetector {
  /** By command and field, whether the cluster seals the field. */
  private readonly probes = new Map<string, Promise<boolean>>();
  private clusterHasSecrets: Promise<boolean> | undefined;

  constructor(
    private readonly kinds: KindDeclarationResolver,
    private readonly target: Pick<ImportTarget, 'command'>,
  ) {}

  mayHoldSecret({ command }: ImportLine): Promise<boolean> {
    return command === null ? this.mayHaveSecrets() : this.examine(command.namespace, command);
  }

  /** `content` is a command, a step or a record, and need not be valid. */
  private async examine(namespace: string, content: unknown): Promise<boolean> {
    if (!isObject(content) || !isObject(content['data'])) return this.mayHaveSecrets();
    const { command, data, expect } = content;
    if (Array.isArray(data['commands']) && (command === 'Batch' || command === 'Transaction')) {
      for (const step of data['commands']) if (await this.examine(namespace, step)) return true;
      return isObject(expect) && this.mayHaveSecrets();
    }
    const isReadOnly = command === 'check' || command === 'get';
    const isOfKind = isReadOnly || typeof command !== 'string';
    const kind = await (isOfKind
      ? this.findKind(isReadOnly ? data['kind'] : content['kind'])
      : this.kinds.ofCommand(command));
    if (kind !== null && isPlainKind(kind)) return false;
    const names = [isReadOnly ? {} : data, isObject(expect) ? expect : {}].flatMap((values) =>
      Object.keys(values).filter((name) => isClearValue(values[name])),
    );
    if (kind === null) {
      // Without its declaration, a valid check step must still keep the id of its line.
      if (isOfKind) return !isReadOnly && this.mayHaveSecrets();
      // The user may not read the declaration, or the command is misspelled or an application's own.
      return (await this.mayHaveSecrets()) && this.isAnySealed(namespace, command, names);
    }
    if (names.some((name) => isSecretField(kind.fields[name]))) return true;
    const isWrite = !isReadOnly && (isOfKind || /^(Put|Patch)/.test(command));
    if (isWrite && names.some((name) => name in data && mayNameSecret(kind, name))) return true;
    const dropped = names.filter((name) => kind.dropped?.includes(name));
    return this.isAnySealed(namespace, findRecordCreationCommand(kind) ?? '', dropped);
  }

  private findKind(name: unknown): Promise<KindDeclaration | null> {
    return this.kinds.find(String(name)).catch((error: unknown) => {
      if (isPermissionDeniedError(error)) return null;
      throw error;
    });
  }

  /** Decides for a line whose fields are not known. True if the declarations cannot be read. */
  private mayHaveSecrets(): Promise<boolean> {
    return (this.clusterHasSecrets ??= fetchDeclarations({ kinds: this.kinds }).then(
      (all) => all.some(hasSecretFields),
      () => true,
    ));
  }

  private async isAnySealed(
    namespace: string,
    command: string,
    fields: readonly string[],
  ): Promise<boolean> {
    for (const field of fields) {
      const key = `${command} ${field}`;
      if (!this.probes.has(key) && this.probes.size < probesMax)
        this.probes.set(key, this.probe(namespace, command, field));
      if ((await this.probes.get(key)) ?? true) return true;
    }
    return false;
  }

  /**
   * Asks the cluster about a dropped field, or about a field whose declaration the user may not read.
   * A node seals before it validates, so it reports a malformed sealed text before the missing key
   * fields of the dry run. Any error but the node's rejection stops the import.
   */
  private async probe(namespace: string, command: string, field: string): Promise<boolean> {
    const data = { [field]: SEALED_PREFIX };
    try {
      await this.target.command(namespace, command, {
        commandId: uuidV7(Date.now()),
        data,
        dryRun: true,
      });
      return false;
    } catch (error) {
      if (!(error instanceof MetadError)) throw error;
      const { faults = [], rule } = error.details;
      if (rule === 'secret-key-missing' || error.code === 'UNKNOWN_COMMAND') return true;
      if (!isPermanentRejection(error) || isTransientError(error)) throw error;
      return (faults as FieldError[]).some(({ reason }) => reason.includes('sealed text'));
    }
  }
}

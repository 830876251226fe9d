import { isObject, parseJson } from '@metad/foundation';
import type { KindKeys } from '@metad/contract';
import { isLockKind, keyFieldsOf, partitionKeyOf, type KindDeclaration } from '@metad/kinds';
import type { PartitionKeyHashResolver } from '../routing/partition-key-hash-resolver.js';

type Fields = Readonly<Record<string, unknown>>;
type Kind = Pick<KindDeclaration, 'kind' | 'key' | 'partitionKey'>;

/** What a command names, as far as the client knows the kinds. */
export interface NamedRecords {
  /** The kind and id of each record, apart from locks. */
  readonly records: readonly string[];
  /** The commands whose kinds the client does not know. Their records are missing from `records`. */
  readonly unknownCommands: readonly string[];
  /** The kinds of `check` and `get` steps that the client does not know. Only their partition keys are missing. */
  readonly unknownKinds: readonly string[];
  /** True for a transaction whose records may be in several partitions, unless the namespace is gathered. */
  readonly maySpanPartitions: boolean;
}

/** Finds the records that commands name, from the client's declarations and from the keys that nodes have reported. */
export class RecordKeys {
  private readonly learnedByName = new Map<string, Kind>();
  private readonly learnedByCommand = new Map<string, Kind>();

  constructor(private readonly declared: PartitionKeyHashResolver) {}

  /** One command of each kind that `learn` has added. */
  get learnedCommands(): string[] {
    const byKind = new Map([...this.learnedByCommand].map(([name, { kind }]) => [kind, name]));
    return [...byKind.values()];
  }

  learn(kind: KindKeys): void {
    this.learnedByName.set(kind.kind, kind);
    for (const name of kind.commands) this.learnedByCommand.set(name, kind);
  }

  /** `data` must be as the node reads it; see `isReadAsJson`. An invalid step names no record. */
  find(namespace: string, command: string, data: unknown): NamedRecords {
    const hasSteps = this.hasSteps(command);
    const steps = hasSteps ? stepsOf(data) : [{ command, data }];
    const records: string[] = [];
    const unknownCommands: string[] = [];
    const unknownKinds: string[] = [];
    const partitionKeys = hasSteps && command !== 'Batch' ? new Set<unknown>() : null;
    for (const step of steps) {
      if (!isObject(step)) continue;
      const { command: name, data: fields } = step;
      if (typeof name !== 'string' || !isObject(fields)) continue;
      let record: string | null;
      if (hasSteps && (name === 'check' || name === 'get')) {
        record = recordOfReadStep(fields);
        const { kind } = fields;
        if (partitionKeys !== null && typeof kind === 'string' && !this.kindNamed(kind))
          unknownKinds.push(kind);
        partitionKeys?.add(this.partitionKeyOfReadStep(namespace, fields) ?? record);
      } else {
        const kind = this.kindOf(name);
        if (kind === undefined) unknownCommands.push(name);
        record = kind === undefined ? null : recordOf(kind, fields);
        partitionKeys?.add(kind && partitionKeyOf(kind, namespace, fields));
      }
      if (record !== null && !records.includes(record)) records.push(record);
    }
    const maySpanPartitions = (partitionKeys?.size ?? 0) > 1;
    return { records, unknownCommands, unknownKinds, maySpanPartitions };
  }

  /** Returns the partition key of a command or of each of its steps, or null for one that cannot be computed. */
  partitionKeysOf(namespace: string, command: string, data: unknown): (string | null)[] {
    const hasSteps = this.hasSteps(command);
    return (hasSteps ? stepsOf(data) : [{ command, data }]).map((step) => {
      if (!isObject(step) || !isObject(step['data'])) return null;
      const { command: name, data: fields } = step;
      if (hasSteps && (name === 'check' || name === 'get'))
        return this.partitionKeyOfReadStep(namespace, fields);
      const kind = this.kindOf(name as string);
      return kind === undefined ? null : partitionKeyOf(kind, namespace, fields);
    });
  }

  private hasSteps(command: string): boolean {
    return command === 'Batch' || (command === 'Transaction' && !this.kindOf(command));
  }

  private kindNamed(name: string): Kind | undefined {
    return this.declared.kindNamed(name) ?? this.learnedByName.get(name);
  }

  private kindOf(command: string): Kind | undefined {
    return this.declared.kindOfCommand(command) ?? this.learnedByCommand.get(command);
  }

  private partitionKeyOfReadStep(namespace: string, { kind: name, id }: Fields): string | null {
    const kind = this.kindNamed(name as string);
    if (kind === undefined || typeof id !== 'string') return null;
    return partitionKeyOf(kind, namespace, keyFieldsOf(kind, id) ?? {});
  }
}

/** Returns false if `toJSON` may give a command other key fields than its properties show. */
export function isReadAsJson(data: unknown): boolean {
  const isPlain = (value: unknown): boolean => !isObject(value) || value['toJSON'] === undefined;
  const isPlainStep = (step: unknown): boolean =>
    isPlain(step) && (!isObject(step) || isPlain(step['data']));
  return isPlain(data) && stepsOf(data).every(isPlainStep);
}

const stepsOf = (data: unknown): readonly unknown[] =>
  isObject(data) && Array.isArray(data['commands']) ? data['commands'] : [];

function recordOf({ kind, key }: Kind, fields: Fields): string | null {
  if (isLockKind(kind)) return null;
  let record = kind;
  for (const name of key) {
    const given = fields[name];
    // An id may be an object with `toJSON`, such as a `Date`.
    const value: unknown = typeof given === 'object' ? parseJson(JSON.stringify(given)) : given;
    if (typeof value !== 'string' && typeof value !== 'number') return null;
    record += `/${value}`;
  }
  return record;
}

const recordOfReadStep = ({ kind, id }: Fields): string | null =>
  typeof kind === 'string' && typeof id === 'string' && !isLockKind(kind) ? `${kind}/${id}` : null;

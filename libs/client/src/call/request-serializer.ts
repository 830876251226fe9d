import { invalidFieldError, type CommandWarning } from '@metad/contract';
import { findDeclaredCommand, type KindDeclaration } from '@metad/kinds';
import { parseJson } from '@metad/foundation';
import { isPlainObject } from '../copy.js';
import { checkJsonValues, type FieldPath, type UnsupportedValue } from './json-value.js';

/** Matches the paths of the conditions and filters in a request, including those of batch steps. */
const CONDITION_PATH = /^(expect|params|filter|request)\./;
const STEP_CONDITION_PATH = /^data\.commands\.\d+\.(expect\..*)/;

const hasSteps = (name: string): boolean => name === 'Batch' || name === 'Transaction';

const advice = 'give it a value or omit the property';

function throwUndefined(path: FieldPath): never {
  throw invalidFieldError(path.join('.'), `is undefined; ${advice}`);
}

/** Throws INVALID_ARGUMENT if a property at any depth is undefined. */
export const rejectUndefined = (conditions: object): void =>
  checkJsonValues(conditions, throwUndefined);

/**
 * Serializes requests. JSON omits an undefined property, so a condition or filter with one would
 * match more than its author wrote. Such a request is rejected in strict mode, and otherwise sent
 * with a warning, because programs written for earlier releases may rely on the omission. The
 * same holds for a value that JSON omits or replaces with null without changing the call's meaning.
 */
export class RequestSerializer {
  constructor(
    private readonly isStrict: boolean,
    private readonly warnOnce: (warning: CommandWarning, key: string) => void,
    private readonly kindOfCommand: (command: string) => KindDeclaration | undefined,
  ) {}

  /** `name` is the name of the command, query or method. Throws INVALID_ARGUMENT. */
  serialize(name: string, body: object): string {
    this.check(name, body);
    return JSON.stringify(body);
  }

  /** Serializes an administrative request, whose properties select what the operation affects. */
  serializeOperation(name: string, request: unknown): string {
    this.check(name, { request });
    return JSON.stringify(request);
  }

  /** Returns a copy of a watch filter as the server receives it, which a cache must apply too. */
  normalizeFilter<Filter>(name: string, filter: Filter): Filter {
    return (parseJson(this.serialize(name, { filter })) as { filter: Filter }).filter;
  }

  /** Returns a copy of a command's data as the server receives it. */
  normalizeData<Data>(name: string, data: Data): Data {
    return (parseJson(this.serialize(name, { data })) as { data: Data }).data;
  }

  private check(name: string, body: object): void {
    checkJsonValues(
      body,
      (path) => this.onUndefined(name, path),
      (unsupported) => {
        if (this.isStrict || !this.keepsMeaning(name, body, unsupported)) return false;
        this.warnOfConversion(name, unsupported);
        return true;
      },
    );
  }

  private keepsMeaning(name: string, body: object, unsupported: UnsupportedValue): boolean {
    const { path, value, parent } = unsupported;
    const [section, field = '', at] = path;
    if (hasSteps(name) && section === 'data' && typeof at === 'number') {
      const step = (body as { data: { commands?: { command: string }[] } }).data.commands?.[at];
      if (step === undefined || path.length === 3) return false;
      return this.keepsMeaning(step.command, step, { ...unsupported, path: path.slice(3) });
    }
    const isField = path.length === 2;
    const isContent = section === 'data' || section === 'meta';
    // `ttlMs: null` means that there is no time limit.
    if (value === Infinity)
      return isField && field === 'ttlMs' && (isContent || section === 'expect');
    // An undefined item becomes null, which keeps its place in a list but is no value to filter by.
    if (value === undefined) return isContent || section === 'expect';
    if (typeof value !== 'function' || Array.isArray(parent) || path.length === 1) return false;
    // A method may be omitted, but not a function in the place of a field, an input or a condition.
    const kind = this.kindOfCommand(name);
    const fields = (kind && findDeclaredCommand(kind, name)?.input) ?? kind?.fields ?? {};
    if (isField && (field === 'ttlMs' || Object.hasOwn(fields, field))) return false;
    return isContent || !isPlainObject(parent);
  }

  private warnOfConversion(name: string, { path, value, description }: UnsupportedValue): void {
    const effect = typeof value === 'function' ? 'omitted' : 'sent as null';
    const message = `${name}: ${path.join('.')} is ${description}, which JSON cannot represent, and is ${effect}. The client option strict: true rejects such calls.`;
    const field = path.filter((part) => typeof part === 'string').join('.');
    this.warnOnce({ code: 'NON_JSON_VALUE', message }, `${name} ${field} ${description}`);
  }

  private onUndefined(name: string, path: FieldPath): void {
    const field = path.join('.');
    const stepField = hasSteps(name) ? STEP_CONDITION_PATH.exec(field)?.[1] : undefined;
    if (stepField === undefined && !CONDITION_PATH.test(field)) return;
    if (this.isStrict) throwUndefined(path);
    const message = `${name}: ${field} is undefined and is ignored; ${advice}. The client option strict: true rejects such calls.`;
    this.warnOnce({ code: 'UNDEFINED_CONDITION', message }, `${name} ${stepField ?? field}`);
  }
}

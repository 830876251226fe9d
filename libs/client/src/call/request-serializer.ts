import { invalidFieldError, type CommandWarning } from '@metad/contract';
import { checkJsonValues, type FieldPath } from './json-value.js';

/** Matches the paths of the conditions and filters in a request, including those of batch steps. */
const CONDITION_PATH = /^(expect|params|filter|request)\./;
const STEP_CONDITION_PATH = /^data\.commands\.\d+\.(expect\..*)/;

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
 * with a warning, because programs written for earlier releases may rely on the omission.
 */
export class RequestSerializer {
  constructor(
    private readonly isStrict: boolean,
    private readonly warnOnce: (warning: CommandWarning, key: string) => void,
  ) {}

  /** `name` is the name of the command, query or method. Throws INVALID_ARGUMENT. */
  serialize(name: string, body: object): string {
    checkJsonValues(body, (path) => this.onUndefined(name, path));
    return JSON.stringify(body);
  }

  /** Serializes an administrative request, whose properties select what the operation affects. */
  serializeOperation(name: string, request: unknown): string {
    checkJsonValues({ request }, (path) => this.onUndefined(name, path));
    return JSON.stringify(request);
  }

  /** Returns a copy of a watch filter as the server receives it, which a cache must apply too. */
  normalizeFilter<Filter>(name: string, filter: Filter): Filter {
    return (JSON.parse(this.serialize(name, { filter })) as { filter: Filter }).filter;
  }

  private onUndefined(name: string, path: FieldPath): void {
    const field = path.join('.');
    const hasSteps = name === 'Batch' || name === 'Transaction';
    const stepField = hasSteps ? STEP_CONDITION_PATH.exec(field)?.[1] : undefined;
    if (stepField === undefined && !CONDITION_PATH.test(field)) return;
    if (this.isStrict) throwUndefined(path);
    const message = `${name}: ${field} is undefined and is ignored; ${advice}. The client option strict: true rejects such calls.`;
    this.warnOnce({ code: 'UNDEFINED_CONDITION', message }, `${name} ${stepField ?? field}`);
  }
}

import { canonicalJson, isObject, parseJson } from '@metad/foundation';
import {
  buildFieldConverter,
  createMergePatch,
  toCanonicalTime,
  type FieldDeclaration,
} from '@metad/kinds';
import { checkJsonValues } from '../call/json-value.js';
import { requireArgument } from './check-reconciler.js';

type Data = Readonly<Record<string, unknown>>;

const toUtc = (value: unknown): unknown =>
  typeof value === 'string' ? (toCanonicalTime(value) ?? value) : value;

/** Computes the merge patch that replaces a record's status, or one reconciler's part of it. */
export class StatusPatcher {
  /** Fills in defaults and converts times, as the server does before it stores a value. */
  private readonly normalize: ((status: unknown) => unknown) | null;

  constructor(
    private readonly field: FieldDeclaration,
    private readonly statusFields: readonly string[] | undefined,
    private readonly keepsUnknown: boolean,
  ) {
    this.normalize = buildFieldConverter(field, {
      scalar: ({ type }) => (type === 'time' ? toUtc : null),
      fillsDefaults: true,
    });
    if (statusFields === undefined || ['json', 'map', 'labels'].includes(field.type)) return;
    const declared = field.type === 'object' ? Object.keys(field.fields) : [];
    for (const name of statusFields) {
      const problem = `names ${name}, but the fields of status are: ${declared.join(', ') || 'none'}`;
      requireArgument(declared.includes(name), 'statusFields', problem);
    }
  }

  /** Returns the value of `status` in the patch, or undefined if the patch would change nothing. */
  patch(stored: unknown, returned: unknown): unknown {
    checkJsonValues({ status: returned });
    const known = (status: unknown): unknown =>
      this.keepsUnknown ? withoutUnknownMembers(this.field, status, stored) : status;
    const sent = known(withoutNulls(parseJson(JSON.stringify(returned))));
    this.checkOwnFields(sent);
    const before = this.ownPart(known(stored));
    const after = this.ownPart(this.normalize?.(sent) ?? sent);
    if (canonicalJson(before) === canonicalJson(after)) return undefined;
    if (!isObject(after)) return after;
    // The patch names every member, because the cache may lack a write that the handler made itself.
    const changes = createMergePatch(isObject(before) ? before : {}, after);
    return { ...this.removalOfOptionalFields(), ...after, ...changes };
  }

  private checkOwnFields(status: unknown): void {
    const { statusFields } = this;
    if (statusFields === undefined) return;
    requireArgument(isObject(status), 'status', 'must be an object, because statusFields is set');
    for (const name of Object.keys(status as Data)) {
      requireArgument(statusFields.includes(name), `status.${name}`, 'is not in statusFields');
    }
  }

  private ownPart(status: unknown): unknown {
    const { statusFields } = this;
    if (statusFields === undefined) return status;
    const members = isObject(status) ? Object.entries(status) : [];
    return Object.fromEntries(members.filter(([name]) => statusFields.includes(name)));
  }

  private removalOfOptionalFields(): Data {
    const fields = this.field.type === 'object' ? Object.entries(this.field.fields) : [];
    const removals = fields.flatMap(([name, { optional }]) => (optional ? [[name, null]] : []));
    return this.ownPart(Object.fromEntries(removals)) as Data;
  }
}

/**
 * Drops the undeclared members of objects that `stored` has too, because a newer application wrote
 * them. Any other undeclared member is a mistake, which the server reports.
 */
function withoutUnknownMembers(field: FieldDeclaration, value: unknown, stored: unknown): unknown {
  if (field.type !== 'object' || !isObject(value) || !isObject(stored)) return value;
  const members = Object.entries(value).flatMap(([name, member]) => {
    const declared = field.fields[name];
    if (declared) return [[name, withoutUnknownMembers(declared, member, stored[name])]];
    return name in stored ? [] : [[name, member]];
  });
  return Object.fromEntries(members);
}

/** Drops the null members of objects, which a merge patch cannot store. */
function withoutNulls(value: unknown): unknown {
  if (!isObject(value)) return value;
  const members = Object.entries(value).filter(([, member]) => member !== null);
  return Object.fromEntries(members.map(([name, member]) => [name, withoutNulls(member)]));
}

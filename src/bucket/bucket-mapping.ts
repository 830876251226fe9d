import { hash } from 'node:crypto';
import { invalidFieldError, type BucketSettings, type RecordBody } from '@metad/contract';
import { canonicalJson, parseJson } from '@metad/foundation';
import { isSecretField, valueAtPath, type KindDeclaration } from '@metad/kinds';
import { isDataField } from '../consensus/kind-changes/bucket-dependencies.js';

const PLACEHOLDER = /\{([^{}]*)\}/g;
/** A part of a template between separators. Two fields in one part could give two ids the same key. */
const TEMPLATE_PART = /^(?=.)[\w-]*(\{[^{}]+\}[\w-]*)?$/;

/** Turns the records of a kind into the keys and values of a bucket. */
export class BucketMapping {
  /** The template's literal texts, and between them the positions of key fields in an id. */
  private readonly template: readonly (string | number)[];
  /** The name of each selected field, with its path in the record. */
  private readonly paths: readonly (readonly [name: string, path: string])[] | undefined;

  /** Throws INVALID_ARGUMENT if the key template is invalid. */
  constructor({ key, fields }: Pick<BucketSettings, 'key' | 'fields'>, kind: KindDeclaration) {
    const template = key ?? kind.key.map((field) => `{${field}}`).join('.');
    requireValidTemplate(template, kind);
    this.template = template
      .split(PLACEHOLDER)
      .map((text, at) => (at % 2 === 0 ? text : kind.key.indexOf(text)));
    this.paths = fields?.map((name) => [name, isDataField(kind, name) ? `data.${name}` : name]);
  }

  keyOf(id: string): string {
    const values = id.split('/');
    return this.template
      .map((part) => (typeof part === 'string' ? part : this.escape(values[part] ?? '')))
      .join('');
  }

  /** Returns canonical JSON, without the ends of leases, which change without events. */
  valueOf(record: RecordBody): string {
    const { ownedUntil: _ownedUntil, expiresAt: _expiresAt, ...stable } = record;
    if (this.paths === undefined) return canonicalJson(stable);
    const selected = this.paths.map(([name, path]) => [name, valueAtPath(stable, path)] as const);
    return canonicalJson(Object.fromEntries(selected));
  }

  /** Writes every byte outside `A-Za-z0-9_-` as `=XX`. */
  private escape(text: string): string {
    return text.replace(/[^\w-]+/g, (others) =>
      Buffer.from(others).toString('hex').toUpperCase().replace(/../g, '=$&'),
    );
  }
}

/** Throws INVALID_ARGUMENT unless the template gives every record of the kind a valid key of its own. */
export function requireValidTemplate(
  template: string,
  { kind, key, fields }: KindDeclaration,
): void {
  if (!template.split(/[./]/).every((part) => TEMPLATE_PART.test(part))) {
    throw invalidFieldError(
      'key',
      'must consist of parts that are separated by . or /, each with letters, digits, _ or - and at most one {field}',
    );
  }
  const named = Array.from(template.matchAll(PLACEHOLDER), ([, name]) => name);
  if (named.length === key.length && key.every((field) => named.includes(field))) return;
  const secret = named.find((name = '') => isSecretField(fields[name]));
  if (secret !== undefined)
    throw invalidFieldError('key', `names ${secret}, but a secret field cannot be part of a key`);
  const expected = key.map((field) => `{${field}}`).join(', ');
  throw invalidFieldError(
    'key',
    `must name each key field of ${kind} once, and no other: ${expected}`,
  );
}

/** Returns a hash of 52 bits for a value from `BucketMapping`, and null for a delete marker. */
export const hashValue = (value: string | null): number | null =>
  value === null ? null : Number.parseInt(hash('sha256', value).slice(0, 13), 16);

/** Like `hashValue`, for a value from the bucket, whose JSON may have another order or spacing. */
export function hashStoredValue(value: string | null): number | null {
  try {
    return hashValue(value === null ? null : canonicalJson(parseJson(value)));
  } catch {
    return hashValue(value);
  }
}

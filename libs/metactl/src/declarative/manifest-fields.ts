// Maps the properties of a manifest to the fields of its kind. A declaration does not record which
// property a renamed field stands for, so the names are derived as `from-crd` derives them.
import { isObject } from '@metad/foundation';
import { itemDeclaration, type FieldDeclaration, type KindDeclaration } from '@metad/kinds';
import { keyPath } from '@metad/kinds/rules';
import { fieldNameFor } from '../kinds/from-crd/field-converter.js';
import { numberedFieldName } from '../kinds/from-crd/repair.js';
import { DocumentError, type RecordData, type RecordDocument } from './record-document.js';

type Fields = KindDeclaration['fields'];

/**
 * Returns a manifest's document with the field names of its kind, and without the keys that have no
 * value. Its errors still name the paths of the manifest. Throws `DocumentError`.
 */
export function fitManifestToKind(
  document: RecordDocument,
  kind: KindDeclaration,
  warn: (path: string, text: string) => void,
): RecordDocument {
  const fields: Fields = Object.fromEntries<FieldDeclaration>([
    ...kind.key.map((name) => [name, { type: 'id' }] as const),
    ...Object.entries(kind.fields),
  ]);
  const { name: _name, ...unnamed } = document.data;
  if (!('name' in fields)) {
    warn('data.name', `metadata.name is ignored, because the key is ${kind.key.join(', ')}`);
  }
  const renamed = new Map<string, string>();
  const top = { path: 'data', written: 'data', renamed };
  const data = convertObject(fields, 'name' in fields ? document.data : unnamed, top);
  const asWritten = (path: string): string => {
    const contains = ([field]: [string, string]): boolean =>
      path.startsWith(field) && /^($|[.[])/.test(path.slice(field.length));
    const [field, written] = [...renamed].findLast(contains) ?? ['', ''];
    return written + path.slice(field.length);
  };
  return {
    ...document,
    data,
    locate: (path) => document.locate(asWritten(path)),
    pathInFile: (path) => document.pathInFile?.(asWritten(path)) ?? path,
  };
}

interface Position {
  /** The path of a value in the record. */
  readonly path: string;
  /** The same path with the names that the manifest uses. */
  readonly written: string;
  /** Collects the `written` of each renamed field by its `path`, outer fields first. */
  readonly renamed: Map<string, string>;
}

const inside = (at: Position, step: string, writtenStep = step): Position => ({
  ...at,
  path: at.path + step,
  written: at.written + writtenStep,
});

function convertObject(fields: Fields, object: RecordData, at: Position): RecordData {
  const converted = new Map<string, unknown>();
  for (const [property, value] of Object.entries(object)) {
    const name = findFieldName(fields, property, at);
    // An unknown property stays even without a value, so that the kind's validation rejects it.
    if (name === null) converted.set(property, value);
    if (name === null) continue;
    const member = inside(at, `.${name}`, `.${property}`);
    if (name !== property) at.renamed.set(member.path, member.written);
    if (value === null) continue;
    if (converted.has(name)) {
      throw new DocumentError(member.written, `sets the field ${name} a second time`);
    }
    converted.set(name, convertValue(fields[name] as FieldDeclaration, value, member));
  }
  return Object.fromEntries(converted);
}

function findFieldName(fields: Fields, property: string, at: Position): string | null {
  const isField = (name: string): boolean => Object.hasOwn(fields, name) && !fields[name]?.managed;
  if (isField(property)) return property;
  const isTopLevel = at.path === 'data';
  const derived = fieldNameFor(property, isTopLevel, new Set());
  const numbered = isTopLevel ? numberedFieldName(derived, 2) : `${derived}2`;
  const path = `${at.written}.${property}`;
  if (isField(derived) && isField(numbered)) {
    throw new DocumentError(
      path,
      `may be the field ${derived} or ${numbered}; write the name that from-crd reported for it`,
    );
  }
  if (isField(derived)) return derived;
  if (isTopLevel && isField(numbered)) return numbered;
  if (Object.hasOwn(fields, property)) throw new DocumentError(path, 'is maintained by metad');
  return null;
}

/** A `json` value is stored as it is written. */
function convertValue(field: FieldDeclaration, value: unknown, at: Position): unknown {
  if (field.type === 'list' && Array.isArray(value)) {
    return value.map((item, index) =>
      convertValue(itemDeclaration(field), item, inside(at, `[${index}]`)),
    );
  }
  if (!isObject(value)) return value;
  if (field.type === 'object') return convertObject(field.fields, value, at);
  const entries = Object.entries(value).filter(([, item]) => item !== null);
  if (field.type === 'labels') return Object.fromEntries(entries);
  if (field.type !== 'map') return value;
  return Object.fromEntries(
    entries.map(([key, item]) => [key, convertValue(field.of, item, inside(at, keyPath('', key)))]),
  );
}

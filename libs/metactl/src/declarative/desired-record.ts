import { MetadError, type FieldError } from '@metad/contract';
import { keyFieldsOf, recordKeyOf, secretFieldNames, type KindDeclaration } from '@metad/kinds';
import { UsageError } from '@metad/terminal/errors.js';
import { validateSubjectToken } from '../session/metactl-session.js';
import { formatProblem } from './documents.js';
import { DocumentError, type RecordData, type RecordDocument } from './record-document.js';
import { formatRecordName, type RecordAddress } from './stored-record.js';

/** The state that a document asks for, with its kind, namespace and key resolved. */
export interface DesiredRecord extends RecordAddress {
  /** The complete data, including the key fields. */
  readonly data: RecordData;
  /** If set, the stored record may be changed only while it has this version. */
  readonly version: number | undefined;
  /** The data at `version`, if known. A later version with the same desired state is no conflict. */
  readonly baseData?: RecordData;
  readonly document: RecordDocument;
}

/**
 * Resolves the key of a document, which `id`, the key fields in `data`, or both may give. Throws
 * `DocumentError` if the key is incomplete or contradictory.
 */
export function resolveDesiredRecord(
  document: RecordDocument,
  kind: KindDeclaration,
  namespace: string,
): DesiredRecord {
  const key = document.id === undefined ? {} : keyFieldsOf(kind, document.id);
  if (key === null) {
    const form = kind.key.map((name) => `<${name}>`).join('/');
    throw new DocumentError('id', `must have the form ${form}`);
  }
  const data = { ...key, ...document.data };
  for (const name of kind.key) {
    if (data[name] === undefined) {
      throw new DocumentError(`data.${name}`, 'is required, unless the document has an id');
    }
    if (kind.numbered?.[name] === undefined) checkKeyText(document, name, data[name]);
    if (name in key && key[name] !== data[name]) {
      throw new DocumentError(`data.${name}`, `must be ${JSON.stringify(key[name])}, as in the id`);
    }
  }
  const id = recordKeyOf(kind, data);
  if (keyFieldsOf(kind, id) === null) {
    throw new DocumentError('data', `the key fields ${kind.key.join(', ')} do not form a valid id`);
  }
  return {
    kind,
    namespace: validateSubjectToken('namespace', namespace),
    id,
    data,
    version: document.version,
    document,
  };
}

/** YAML reads `1.10` as the number 1.1, whose text is the key of another record. */
function checkKeyText({ textAt, pathInFile }: RecordDocument, name: string, value: unknown): void {
  if (typeof value === 'string') return;
  const path = `data.${name}`;
  if (typeof value === 'object' && value !== null)
    throw new DocumentError(path, 'must be a string');
  const read = JSON.stringify(value);
  const text = textAt?.(pathInFile?.(path) ?? path) ?? read;
  if (text === '') throw new DocumentError(path, 'must not be empty');
  if (text !== read)
    throw new DocumentError(
      path,
      `would be read as ${read}; write ${JSON.stringify(text)}, in quotes`,
    );
}

/** Throws `DocumentError` if YAML has read the value of a secret field as a comment or an anchor. */
export function checkSecretTexts({ kind, data, document }: DesiredRecord): void {
  for (const name of secretFieldNames(kind)) {
    if ((data[name] ?? null) !== null) continue;
    const path = `data.${name}`;
    const text = document.textAt?.(document.pathInFile?.(path) ?? path);
    if (typeof text === 'string' && /^[#&]/.test(text))
      throw new DocumentError(path, 'would be read as null; quote a value that begins with # or &');
  }
}

/** Rejections that one document causes, as opposed to failures of the service or of permissions. */
const REJECTIONS: readonly number[] = [400, 404, 409, 412, 413, 422];

/**
 * Formats the errors of one document with their places in its file. Rethrows an error that the
 * document did not cause.
 */
export function describeDocumentError(
  error: unknown,
  document: RecordDocument,
  address?: RecordAddress,
): string[] {
  const at = (path: string, reason: string): string =>
    formatProblem(document.locate(path), document.pathInFile?.(path) ?? path, reason);
  if (error instanceof DocumentError) return [at(error.path, error.message)];
  if (error instanceof UsageError) return [at('', error.message)];
  if (!(error instanceof MetadError) || !REJECTIONS.includes(error.status)) throw error;
  const { faults, field } = error.details;
  if (Array.isArray(faults) && faults.length > 0) {
    return (faults as FieldError[]).map((fault) => at(fault.field, fault.reason));
  }
  const place = document.locate(typeof field === 'string' ? `data.${field}` : '');
  const name = address === undefined ? '' : formatRecordName(address);
  return [formatProblem(place, name, `${error.code}: ${error.message}`)];
}

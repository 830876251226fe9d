import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isObject } from '@metad/foundation';
import { toNestedRecord } from '@metad/kinds';
import { pathOrStdin, readTextFile } from '@metad/settings/files/text-file.js';
import {
  parseYamlDocuments,
  YamlError,
  type YamlDocument,
} from '@metad/settings/files/yaml-file.js';
import { UsageError } from '@metad/terminal/errors.js';
import { createWarningPrinter } from '../output/file-warnings.js';
import type { KindSource } from '../kinds/kind-source.js';
import { isManifestList, parseManifest } from './manifest.js';
import { DocumentError, type RecordDocument, type RecordData } from './record-document.js';
import { findStrayKeys } from './stray-keys.js';

const documentFileBytesMax = 4 * 1024 * 1024;
const inputBytesMax = 64 * 1024 * 1024;
const documentsMax = 10_000;
const problemsShownMax = 50;

export interface Documents {
  readonly kinds: KindSource[];
  readonly records: RecordDocument[];
  readonly warnings: string[];
}

/** Formats one error in a file, such as `pools.yaml:7:3  data.size  must be an integer`. */
export const formatProblem = (place: string, path: string, reason: string): string =>
  [place, path, reason].filter((part) => part !== '').join('  ');

/** Formats a heading and the first errors in the input, one per line. */
export function formatProblems(heading: string, problems: readonly string[]): string {
  const hidden = problems.length - problemsShownMax;
  const more = hidden > 0 ? [`and ${hidden} more errors`] : [];
  return [heading, ...problems.slice(0, problemsShownMax), ...more].join('\n');
}

/**
 * Reads the records and kind declarations in files, folders and standard input (`-`). Throws a
 * `UsageError` that lists the errors of all files.
 */
export function readDocuments(paths: readonly string[], isRecursive = false): Documents {
  const documents: Documents = { kinds: [], records: [], warnings: [] };
  const problems: string[] = [];
  let bytes = 0;
  for (const path of listFiles(paths, isRecursive)) {
    const file = path === '-' ? '<stdin>' : path;
    try {
      const text = readTextFile(pathOrStdin(path), documentFileBytesMax);
      bytes += Buffer.byteLength(text);
      const warn = createWarningPrinter(file);
      const options = { warn, changedExpressions: 'reject', hidesValues: true } as const;
      for (const document of parseYamlDocuments(text, options)) {
        for (const { line, column, reason } of findStrayKeys(document, unwrapItems(document.value)))
          problems.push(`${file}:${line}:${column}  ${reason}`);
        addDocument(documents, problems, file, document);
      }
    } catch (error) {
      if (!(error instanceof YamlError)) problems.push(`${file}  ${(error as Error).message}`);
      for (const { line, column, reason } of error instanceof YamlError ? error.problems : []) {
        problems.push(`${file}:${line}:${column}  ${reason}`);
      }
    }
    const count =
      documents.kinds.length +
      documents.records.length +
      documents.warnings.length +
      problems.length;
    if (count > documentsMax || bytes > inputBytesMax) {
      const limit = `${documentsMax} records and declarations or ${inputBytesMax / 2 ** 20} MiB`;
      throw new UsageError(`the input exceeds ${limit}; use metactl import for bulk data`);
    }
  }
  if (problems.length > 0) {
    throw new UsageError(formatProblems('the input cannot be read; nothing was changed', problems));
  }
  return documents;
}

/** Lists the files that the arguments of `--file` name, each of them once. */
export const listFiles = (paths: readonly string[], isRecursive: boolean): string[] => [
  ...new Set(paths.flatMap((path) => expandFolder(path, isRecursive))),
];

/**
 * Lists the YAML and JSON files of a folder in order of name, or returns the path itself if it is
 * not a folder. Hidden entries and symbolic links to folders are skipped.
 */
function expandFolder(path: string, isRecursive: boolean): string[] {
  try {
    if (path === '-' || !statSync(path).isDirectory()) return [path];
    return readdirSync(path, { withFileTypes: true })
      .filter(({ name }) => !name.startsWith('.'))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .flatMap((entry) => {
        const child = join(path, entry.name);
        if (entry.isDirectory()) return isRecursive ? expandFolder(child, true) : [];
        return /\.(ya?ml|json)$/i.test(entry.name) ? [child] : [];
      });
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(`--file ${path}: ${(error as Error).message}`);
  }
}

function addDocument(
  documents: Documents,
  problems: string[],
  file: string,
  document: YamlDocument,
): void {
  for (const [prefix, value] of unwrapItems(document.value)) {
    const placeOf = (path: string): string => {
      const { line, column } = document.positionOf(
        prefix + path.replace(/\[(?:(\d+)|"(.*?)")\]/g, '.$1$2'),
      );
      return `${line}:${column}`;
    };
    const locate = (path: string): string => `${file}:${placeOf(path)}`;
    const textAt = (path: string): unknown =>
      `${prefix}${path}`
        .split('.')
        .reduce(
          (part, name) => (part as RecordData | undefined)?.[name],
          document.valueAsWritten(),
        );
    try {
      if (isObject(value) && 'apiVersion' in value) {
        const record = parseManifest(value, locate, (path, text) =>
          documents.warnings.push(`warning: ${locate(path)}: ${text}`),
        );
        if (record !== null) documents.records.push({ ...record, textAt });
      } else if (isKindDeclaration(value)) {
        const { kind, parent } = value as Pick<KindSource, 'kind' | 'parent'>;
        documents.kinds.push({ written: value, file, kind, parent, placeOf });
      } else documents.records.push({ ...parseRecord(value), locate, textAt });
    } catch (error) {
      if (!(error instanceof DocumentError)) throw error;
      problems.push(formatProblem(locate(error.path), error.path, error.message));
    }
  }
}

/** Returns the items of a list or a query reply, each with the prefix of its path in the document. */
function unwrapItems(value: unknown): (readonly [prefix: string, item: unknown])[] {
  const numbered = (prefix: string, items: readonly unknown[]) =>
    items.map((item, index) => [`${prefix}${index}.`, item] as const);
  if (Array.isArray(value)) return numbered('', value);
  if (isObject(value) && (!('kind' in value) || isManifestList(value))) {
    if ('item' in value) return [['item.', value['item']]];
    if (Array.isArray(value['items'])) return numbered('items.', value['items']);
  }
  return [['', value]];
}

const isKindDeclaration = (value: unknown): boolean =>
  isObject(value) && !('data' in value) && ('key' in value || 'fields' in value);

/** Properties that the server maintains. They appear in the output of `get` and are ignored. */
const READ_ONLY = ['createdAt', 'updatedAt', 'owner', 'fence', 'ownedUntil', 'expiresAt'];
const PROPERTIES = ['kind', 'namespace', 'id', 'version', 'data', ...READ_ONLY];

function parseRecord(value: unknown): Omit<RecordDocument, 'locate'> {
  if (!isObject(value) || !('data' in value)) {
    throw new DocumentError(
      '',
      'expected a record, which has kind and data, or a kind declaration, which has kind and key',
    );
  }
  // A record in the flat form repeats its data at the top level and always has `createdAt`. Without
  // that property, a key field at the top level is a mistake.
  const record = 'createdAt' in value ? toNestedRecord(value) : value;
  const unknown = Object.keys(record).find((name) => !PROPERTIES.includes(name));
  if (unknown !== undefined) {
    throw new DocumentError(unknown, 'is not a property of a record; fields belong under data');
  }
  const { kind, version, data } = record;
  if (typeof kind !== 'string') throw new DocumentError('kind', 'must be the name of a kind');
  if (!isObject(data)) throw new DocumentError('data', 'must be an object');
  if (version !== undefined && !(Number.isSafeInteger(version) && (version as number) > 0)) {
    throw new DocumentError('version', 'must be a positive integer');
  }
  const [namespace, id] = ['namespace', 'id'].map((name) => {
    const text = record[name];
    if (text === undefined || typeof text === 'string') return text;
    throw new DocumentError(name, 'must be a string; put it in quotes');
  });
  return {
    kind,
    data,
    ...(namespace !== undefined && { namespace }),
    ...(id !== undefined && { id }),
    ...(version !== undefined && { version: version as number }),
  };
}

import { isObject } from '@metad/foundation';
import { fieldAtPath, type ComparisonOperator, type KindDeclaration } from '@metad/kinds';
import { parseJsonText } from '@metad/settings/files/json-file.js';
import { UsageError } from '@metad/terminal/errors.js';
import { findFieldDeclaration, splitPath } from './coerce-field-types.js';
import { FieldTextError, parseFieldText } from './field-text.js';

/**
 * Parses the arguments of `--set`, `--where` and `--expect` into an object. Accepts `key=value` for
 * strings, `key:=json` for other types, and dotted keys such as `labels.zone=eu`. Errors
 * never quote a value, which may be that of a secret field.
 */
export function parseKeyValueArguments(
  flag: string,
  texts: readonly string[],
  kind: KindDeclaration | null = null,
): Record<string, unknown> {
  const result: Record<string, unknown> = {};
  for (const [at, text] of texts.entries())
    assign(result, flag, text, at, (path) => splitPath(kind, path));
  return result;
}

const ASSIGNMENT = /^([A-Za-z_][\w-]*(?:\.[^.=:\s]+)*)(:?=)([^]*)$/;
const FORBIDDEN = new Set(['__proto__', 'constructor', 'prototype']);

function assign(
  result: Record<string, unknown>,
  flag: string,
  text: string,
  at: number,
  split: (path: string) => string[],
): void {
  const match = ASSIGNMENT.exec(text);
  if (match === null) {
    throw new UsageError(
      `${flag}, argument ${at + 1}: expected key=value, or key:=json for numbers and lists`,
    );
  }
  const [, path = '', operator, raw = ''] = match;
  const value = operator === ':=' ? parseJson(flag, path, raw) : raw;
  const keys = split(path);
  if (keys.some((key) => FORBIDDEN.has(key)))
    throw new UsageError(`${flag} ${path}: this field name is not allowed`);
  let target = result;
  for (const key of keys.slice(0, -1)) {
    const next = (target[key] ??= {});
    if (typeof next !== 'object')
      throw new UsageError(
        `${flag} ${path}: ${key} already has a value, so it cannot have nested fields`,
      );
    target = next as Record<string, unknown>;
  }
  target[keys.at(-1) ?? ''] = value;
}

function parseJson(flag: string, path: string, raw: string): unknown {
  try {
    return parseJsonText(raw);
  } catch (error) {
    const message =
      raw.trim() === '' ? 'it is empty' : (error as Error).message.replace(/^line 1: /, '');
    throw new UsageError(`${flag} ${path}: the value after := must be JSON: ${message}`);
  }
}

export const COMPARISONS: Readonly<Record<string, ComparisonOperator>> = {
  '<': 'lt',
  '<=': 'lte',
  '>': 'gt',
  '>=': 'gte',
  '!=': 'ne',
};
const COMPARISON = /^([A-Za-z]\w*(?:\.\w+)*)(!=|<=|>=|<|>)([^]*)$/;

/** Adds a comparison such as `freeCpu>=5` to the preconditions. */
function addComparison(
  expectation: Record<string, unknown>,
  text: string,
  kind: KindDeclaration | null,
): void {
  const [, path = '', symbol = '', given = ''] = COMPARISON.exec(text) ?? [];
  const fail = (reason: string): never => {
    throw new UsageError(`--expect ${path}: ${reason}`);
  };
  const operator = COMPARISONS[symbol] as ComparisonOperator;
  const guessed = { type: given.includes(':') ? 'time' : 'number' } as const;
  const field = kind === null ? guessed : findFieldDeclaration(kind, path);
  if (field === undefined || !['integer', 'number', 'time'].includes(field.type)) {
    return fail(`${kind?.kind} has no number or time field ${path}`);
  }
  const others = Object.hasOwn(expectation, path) ? expectation[path] : {};
  if (!isObject(others) || operator in others)
    return fail(`another condition already tests ${path}`);
  try {
    expectation[path] = { ...others, [operator]: parseFieldText(field, given) };
  } catch (error) {
    if (!(error instanceof FieldTextError)) throw error;
    fail(error.message);
  }
}

/**
 * Parses command preconditions such as `version=7`, `absent`, `node=node-a` and `freeCpu>=5`. A
 * nested field of `kind` keeps its path as its name, so that `issuer.name=ca` tests one member and
 * not the whole object.
 */
export function parseCommandPreconditions(
  texts: readonly string[],
  kind: KindDeclaration | null = null,
): Record<string, unknown> {
  const written = texts.map((text) => (/^(absent|exists)$/.test(text) ? `${text}:=true` : text));
  const expectation: Record<string, unknown> = {};
  const split = (path: string): string[] =>
    kind !== null && fieldAtPath(kind, path) !== undefined ? [path] : splitPath(kind, path);
  const comparisons = written.filter((text) => COMPARISON.test(text));
  for (const [at, text] of written.entries()) {
    if (!comparisons.includes(text)) assign(expectation, '--expect', text, at, split);
  }
  for (const text of comparisons) addComparison(expectation, text, kind);
  const { version } = expectation;
  if (typeof version === 'string') {
    if (!/^\d+$/.test(version))
      throw new UsageError(`--expect version=${version}: the version must be a whole number`);
    expectation['version'] = Number(version);
  }
  for (const key of ['absent', 'exists']) {
    if (expectation[key] === 'true') expectation[key] = true;
  }
  return expectation;
}

import type { RecordBody } from '@metad/contract';
import { escapeControlCharacters, formatDuration } from '@metad/foundation';
import {
  flattenFields,
  formatRelationTitle,
  formatValue,
  type AwaitedWork,
  type DescribedRelation,
  type DescribedRelations,
  type FieldChange,
  type KindDeclaration,
  type lastErrorOf,
  type Wait,
} from '@metad/kinds';
import { formatChangeHeading } from '../output/record-text.js';
import type { OutputTableRow } from '../output/table.js';

/** `describe` shortens its text output to these limits. Its JSON and YAML output is complete. */
const valuesMax = 100;
const changedValuesMax = 5;
const valueCharsMax = 200;

/** The result of `metactl describe`. */
export interface RecordDescription {
  readonly record: RecordBody;
  readonly awaits: AwaitedWork | null;
  readonly waiting: Wait | null;
  readonly lastError: ReturnType<typeof lastErrorOf>;
  readonly owedFinalizers: readonly string[];
  readonly relations: DescribedRelations;
  readonly changes: {
    /** The latest changes, newest first. */
    readonly items: readonly (OutputTableRow & { readonly fields: readonly FieldChange[] })[];
    readonly hasEarlier?: boolean;
    readonly unavailable?: string;
  };
}

type Pair = readonly [name: string, value: unknown];

export function formatDescription(
  declaration: KindDeclaration,
  description: RecordDescription,
  now: number,
): string {
  const { record, relations, changes, lastError } = description;
  const { kind, namespace, id, data, ...metadata } = record;
  const { lastError: _lastError, ...withoutError } = data;
  const values = flattenFields(lastError === null ? data : withoutError);
  const lines = [
    `${kind} ${namespace}/${id}`,
    ...indent(align(Object.entries(metadata))),
    ...section('Lifecycle', lifecycleLines(declaration, description, now)),
    ...section('Data', limitLines(align(values), valuesMax)),
    ...relations.items.flatMap((one) => section(formatRelationTitle(one), relationLines(one))),
    ...section('Children and referrers', unavailableLines(relations)),
    ...section('Recent changes', changeLines(changes)),
  ];
  // Line feeds are escaped too, so that a stored text cannot imitate a section.
  return lines.map((line) => escapeControlCharacters(line)).join('\n');
}

function lifecycleLines(
  kind: KindDeclaration,
  { record, awaits, waiting, owedFinalizers, lastError }: RecordDescription,
  now: number,
): string[] {
  const lines: string[] = [];
  if (waiting !== null) {
    const age = formatDuration(Math.max(0, now - Date.parse(waiting.since)));
    lines.push(`Awaits ${awaits} for ${waiting.orEarlier ? 'at least ' : ''}${age}`);
  } else if (kind.reconciled === true && 'generation' in record.data) lines.push('Reconciled');
  if (owedFinalizers.length > 0) lines.push(`Owed finalizers: ${owedFinalizers.join(', ')}`);
  if (lastError !== null) {
    const source = lastError.reconciler === undefined ? '' : ` of ${lastError.reconciler}`;
    lines.push(`Last error${source}, in attempt ${lastError.attempts} at ${lastError.at}:`);
    lines.push(...indent(lastError.message.split('\n')));
  } else if (waiting !== null && kind.reconciled === true && kind.lastError !== true) {
    lines.push('Errors are not stored, because the kind does not have lastError: true');
  }
  return lines;
}

function relationLines(relation: DescribedRelation): string[] {
  const { role, id = '', records, total } = relation;
  if (role === 'parent' || role === 'target') {
    return [total?.count === 0 ? `${id} does not exist` : id];
  }
  if (total === undefined) return unavailableLines(relation);
  if (records.length === 0) return ['None'];
  const others = total.count - records.length;
  return [
    ...records.map((one) =>
      one.blocks ? `${one.id} blocks the deletion: it ${one.blocks}` : one.id,
    ),
    ...(others > 0 ? [`… and ${total.orMore ? 'at least ' : ''}${others} more`] : []),
  ];
}

function changeLines(changes: RecordDescription['changes']): string[] {
  const format = ({ field, before = '(none)', after = '(none)' }: FieldChange): string =>
    `${shorten(field)}: ${shorten(before)} → ${shorten(after)}`;
  return [
    ...unavailableLines(changes),
    ...changes.items.flatMap((change) => [
      formatChangeHeading(change, change['version']),
      ...indent(limitLines(change.fields.map(format), changedValuesMax)),
    ]),
    ...(changes.hasEarlier ? ['… metactl history shows the earlier changes'] : []),
  ];
}

const unavailableLines = ({ unavailable }: { readonly unavailable?: string }): string[] =>
  unavailable === undefined ? [] : [`Unavailable: ${unavailable}`];

const indent = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);

const section = (title: string, lines: readonly string[]): string[] =>
  lines.length === 0 ? [] : ['', title, ...indent(lines)];

const limitLines = (lines: string[], max: number): string[] =>
  lines.length <= max
    ? lines
    : [...lines.slice(0, max), `… and ${lines.length - max} more, which -o yaml shows`];

function shorten(text: string): string {
  const characters = [...text];
  if (characters.length <= valueCharsMax) return text;
  return `${characters.slice(0, valueCharsMax).join('')}…`;
}

/** A longer name does not move the values of the other lines. */
const alignedCharsMax = 40;

function align(pairs: readonly Pair[]): string[] {
  const widest = pairs.reduce((width, [name]) => Math.max(width, name.length), 0);
  const width = Math.min(widest, alignedCharsMax);
  return pairs.map(([name, one]) => `${shorten(name).padEnd(width)}  ${shorten(formatValue(one))}`);
}

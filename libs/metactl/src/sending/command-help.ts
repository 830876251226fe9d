import { formatNameSuggestion } from '@metad/contract';
import { findClosestName } from '@metad/foundation';
import {
  commandDataJsonSchema,
  findDeclaredCommand,
  inputKindOf,
  isSealedTextSchema,
  type CommandVerb,
  type DeclaredCommand,
  type KindDeclaration,
} from '@metad/kinds';
import { BATCH_COMMAND_NAME, BUILT_IN_KINDS, TRANSACTION_COMMAND_NAME } from '@metad/kinds/rules';
import { z } from 'zod';
import { UsageError } from '@metad/terminal/errors.js';
import { formatTableCell } from '../output/table.js';
import { fetchDeclarations } from '../records/describe.js';
import { askBriefly, printAndExit } from '../session/brief-question.js';
import { MetactlSession } from '../session/metactl-session.js';
import { EQUAL_SHARDS_HELP } from './equal-shards.js';

/** The keywords of JSON Schema that the help shows. */
interface Schema {
  readonly type?: string;
  readonly format?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly pattern?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxLength?: number;
  readonly maxItems?: number;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly required?: readonly string[];
}

type Row = readonly [path: string, type: string, notes: string];

const EFFECTS: Readonly<Record<CommandVerb, string>> = {
  put: 'creates or replaces',
  merge: 'creates or changes',
  patch: 'changes',
  delete: 'deletes',
  finalize: 'removes a finalizer from',
  claim: 'claims the ownership of',
  transfer: 'transfers the ownership of',
  release: 'releases the ownership of',
  rule: 'acts on',
};

const DECLARED_EFFECTS: Readonly<Record<DeclaredCommand['effect'], string>> = {
  create: 'creates',
  update: 'changes',
  delete: 'deletes',
};

const BATCH_ROWS: readonly Row[] = [
  ['commands', 'list of object', 'required'],
  ['commands[].command', 'string', 'required; the name of the command'],
  ['commands[].data', 'object', 'required; the fields of the command'],
  ['commands[].expect', 'object', 'preconditions'],
  ['commands[].ifExists', 'boolean', 'lets a delete accept a missing record'],
];

/** Describes the fields of a command. Only the commands of custom kinds need a connection. */
export async function describeCommand(name: string, values: object): Promise<string> {
  if (name === BATCH_COMMAND_NAME) {
    return `Batch applies several commands atomically.\n\nFields:\n${formatRows(BATCH_ROWS)}`;
  }
  if (name === TRANSACTION_COMMAND_NAME) {
    const heading =
      'Transaction applies commands to any records of a namespace atomically.\n' +
      'The steps check and get test and read the record with the kind and id in their data.';
    return `${heading}\n\nFields:\n${formatRows(BATCH_ROWS)}`;
  }
  const kind = BUILT_IN_KINDS.command(name)?.kind.declaration ?? (await fetchKindOf(name, values));
  const declared = findDeclaredCommand(kind, name);
  if (declared !== undefined) return describeDeclaredCommand(name, declared, kind);
  const verb = kind.commands[name] as CommandVerb;
  const heading = `${name} ${EFFECTS[verb]} a record of the kind ${kind.kind}.`;
  const coded = BUILT_IN_KINDS.command(name)?.definition.schema;
  if (verb === 'rule' && coded === undefined) {
    return `${heading}\nThe server's code defines its fields; see /openapi.json on any node.`;
  }
  const schema =
    verb === 'rule'
      ? z.toJSONSchema(coded as z.ZodType, {
          io: 'input',
          unrepresentable: 'any',
          // The patterns in the server's code are too long to help a reader.
          override: ({ jsonSchema }) => delete jsonSchema.pattern,
        })
      : commandDataJsonSchema(kind, verb);
  const merges = verb === 'merge' || verb === 'patch';
  const omitted = merges ? ' An omitted field keeps its value.' : '';
  const shortForm = name === 'CreateShardMap' ? `\n\n${EQUAL_SHARDS_HELP}` : '';
  // A put accepts managed fields, but ignores them.
  const rows = fieldRows([schema], '').filter(
    ([path]) => verb !== 'put' || kind.fields[path]?.managed !== true,
  );
  return `${heading}${omitted}\n\nFields:\n${formatRows(rows)}${shortForm}`;
}

function describeDeclaredCommand(
  name: string,
  command: DeclaredCommand,
  kind: KindDeclaration,
): string {
  const { about, effect, event, require = {}, set } = command;
  const section = (title: string, rows: readonly Row[]): string[] =>
    rows.length === 0 ? [] : ['', `${title}:`, formatRows(rows)];
  const schema = commandDataJsonSchema(inputKindOf(kind, command), 'put');
  const oneLine = (value: unknown): string =>
    String(value)
      .replace(/\s*\n\s*/g, ' ')
      .trim();
  return [
    `${name} ${DECLARED_EFFECTS[effect]} a record of the kind ${kind.kind}. Its event is ${event}.`,
    ...(about === undefined ? [] : [formatTableCell(about)]),
    ...section('Fields', fieldRows([schema], '')),
    ...section(
      'Requires',
      Object.entries(require).map(([check, { rule }]) => [check, '', oneLine(rule)]),
    ),
    ...section(
      'Sets',
      Object.entries(set).map(([path, value]) => [path, '', oneLine(value)]),
    ),
  ].join('\n');
}

/** Lists the declared commands of the cluster, and then ends the process. Prints nothing without a cluster. */
export async function printDeclaredCommands(values: object): Promise<void> {
  const kinds = (await askBriefly(values, (session) => session.kinds.listApplied())) ?? [];
  const rows = kinds.flatMap(({ kind, declaredCommands = {} }) =>
    Object.entries(declaredCommands).map(([name, { about = '' }]): Row => [name, kind, about]),
  );
  printAndExit(rows.length === 0 ? '' : `\nDeclared commands:\n${formatRows(rows)}\n`);
}

async function fetchKindOf(name: string, values: object): Promise<KindDeclaration> {
  const kinds: KindDeclaration[] = [];
  await MetactlSession.run(values, async (session) => {
    const likely = await session.kinds.ofCommand(name);
    if (likely !== null && Object.hasOwn(likely.commands, name)) kinds.push(likely);
    else kinds.push(...(await fetchDeclarations(session)));
  });
  const kind = kinds.find(({ commands }) => Object.hasOwn(commands, name));
  if (kind !== undefined) return kind;
  const near = findClosestName(
    name,
    kinds.flatMap(({ commands }) => Object.keys(commands)),
  );
  const hint = near === null ? '' : formatNameSuggestion(near);
  throw new UsageError(`UNKNOWN_COMMAND: there is no command ${name}${hint}`);
}

const alternativesOf = (schema: Schema): readonly Schema[] =>
  (schema.anyOf ?? schema.oneOf)?.flatMap(alternativesOf) ?? [schema];

/** Lists the fields below a value that matches any of `schemas`, at every depth. */
function fieldRows(schemas: readonly Schema[], path: string): Row[] {
  const forms = schemas.flatMap(alternativesOf).filter(({ type }) => type !== 'null');
  if (forms.length === 0) return [];
  const names = new Set(forms.flatMap(({ properties = {} }) => Object.keys(properties)));
  const child = (name: string): string => (path === '' ? name : `${path}.${name}`);
  return [
    ...[...names].flatMap((name): Row[] => {
      const own = forms.flatMap(({ properties = {} }) => properties[name] ?? []);
      const isRequired = forms.every(({ required = [] }) => required.includes(name));
      return [[child(name), typeOf(own), notesOf(own, isRequired)], ...fieldRows(own, child(name))];
    }),
    ...fieldRows(
      forms.flatMap(({ items }) => items ?? []),
      `${path}[]`,
    ),
    ...fieldRows(forms.flatMap(mapValuesOf), child('*')),
  ];
}

const mapValuesOf = ({ additionalProperties: values }: Schema): Schema[] =>
  typeof values === 'object' ? [values] : [];

function typeOf(schemas: readonly Schema[]): string {
  const forms = schemas.flatMap(alternativesOf).filter(({ type }) => type !== 'null');
  const names = forms.map((form) => {
    if (form.items !== undefined) return `list of ${typeOf([form.items])}`;
    if (mapValuesOf(form).length > 0) return `map of ${typeOf(mapValuesOf(form))}`;
    return form.format === 'date-time' ? 'time' : (form.type ?? 'JSON');
  });
  return [...new Set(names)].join(' or ');
}

function notesOf(schemas: readonly Schema[], isRequired: boolean): string {
  const forms = schemas.flatMap(alternativesOf);
  const all = [...schemas, ...forms].filter((form) => !isSealedTextSchema(form));
  const find = <K extends keyof Schema>(keyword: K): Schema[K] | undefined =>
    all.find((form) => form[keyword] !== undefined)?.[keyword];
  const note = (label: string, value: unknown): string[] =>
    value === undefined || Math.abs(Number(value)) === Number.MAX_SAFE_INTEGER
      ? []
      : [`${label} ${JSON.stringify(value)}`];
  const values = [...forms, ...forms.flatMap(({ items }) => items ?? [])].flatMap(
    (form) => form.enum ?? (form.const === undefined ? [] : [form.const]),
  );
  return [
    ...(isRequired ? ['required'] : []),
    ...(forms.some(isSealedTextSchema) ? ['secret'] : []),
    ...(values.length > 0 ? [`one of ${values.join(', ')}`] : []),
    ...note('min', find('minimum')),
    ...note('max', find('maximum')),
    ...note('max length', find('maxLength')),
    ...note('max items', find('maxItems')),
    ...[find('pattern') ?? []].flat().map((pattern) => `pattern ${pattern}`),
    ...note('default', find('default')),
    ...(forms.some(({ type }) => type === 'null') ? ['null removes it'] : []),
    ...[find('description') ?? []].flat(),
  ].join('; ');
}

function formatRows(rows: readonly Row[]): string {
  const widthOf = (column: 0 | 1): number => Math.max(...rows.map((row) => row[column].length));
  const [pathWidth, typeWidth] = [widthOf(0), widthOf(1)];
  return rows
    .map(([path, type, notes]) => {
      const text = notes === '' ? '' : formatTableCell(notes);
      const cells = [path.padEnd(pathWidth), type.padEnd(typeWidth), text];
      return `  ${cells.filter((cell) => cell !== '').join('  ')}`.trimEnd();
    })
    .join('\n');
}

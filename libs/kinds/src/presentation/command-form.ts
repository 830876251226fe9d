import type { CommandVerb } from '../declaration.js';
import { parseEnteredJson, parseEnteredNumber } from './entered-values.js';
import { createMergePatch, isJsonObject } from './merge-patch.js';
import { isSealedTextSchema, type JsonSchema } from './record-schema.js';

/** One input field of a command form. Its value is held as a string until the form is submitted. */
export interface FormField {
  readonly name: string;
  readonly about: string;
  readonly isRequired: boolean;
  /** True if the command can remove the field by setting it to null. */
  readonly isRemovable: boolean;
  /**
   * Type of the input control. `pairs` takes one `name=value` per line, and `lines` takes one list
   * item per line.
   */
  readonly type: 'text' | 'number' | 'choice' | 'pairs' | 'lines' | 'json';
  readonly choices: readonly unknown[];
  /** True if the value is a string that may contain line feeds. */
  readonly isMultiline?: boolean;
  /** True if the value is a string that may be empty. */
  readonly mayBeEmpty?: boolean;
  /** True if the field is secret. Its input starts blank, and a blank input keeps the stored value. */
  readonly isSecret?: boolean;
  /** The value of a blank input, such as an empty list. Without it, a blank input has no value. */
  readonly valueIfBlank?: object;
}

interface Shape {
  readonly type?: string;
  readonly description?: string;
  readonly nullable?: boolean;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Shape[];
  readonly oneOf?: readonly Shape[];
  readonly pattern?: string;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly items?: Shape;
  readonly additionalProperties?: Shape | boolean;
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly required?: readonly string[];
}

/** Builds the fields of an input form from the JSON Schema of a command's data. */
export function formFieldsFromSchema(schema: JsonSchema): readonly FormField[] {
  const whole = schema as Shape;
  const forms = whole.anyOf ?? whole.oneOf ?? [whole];
  const names = new Set(forms.flatMap(({ properties = {} }) => Object.keys(properties)));
  return [...names].map((name) => {
    const shapes = forms.flatMap(({ properties = {} }) => properties[name] ?? []);
    const isRequired = forms.every(({ required = [] }) => required.includes(name));
    return fieldOf(name, isRequired, shapes);
  });
}

const alternativesOf = (shape: Shape): readonly Shape[] =>
  shape.anyOf?.flatMap(alternativesOf) ?? [shape];

function fieldOf(name: string, isRequired: boolean, shapes: readonly Shape[]): FormField {
  const all = shapes.flatMap(alternativesOf);
  const [first = {}, ...others] = all.filter(({ type }) => type !== 'null');
  const told = [first, ...others].flatMap((one) => one.enum ?? ('const' in one ? [one.const] : []));
  const choices = first.type === 'boolean' ? [true, false] : told;
  const isMixed = others.some(({ type }) => type !== first.type);
  return {
    name,
    isRequired,
    choices: [...new Set(choices)],
    about: [...shapes, ...all].find(({ description }) => description)?.description ?? '',
    isRemovable: all.some(({ type, nullable }) => nullable === true || type === 'null'),
    type: choices.length > 0 ? 'choice' : isMixed ? 'json' : typeOf(first),
    ...(first.maxLength !== undefined && { isMultiline: true }),
    ...(first.minLength === 0 && { mayBeEmpty: true }),
    ...(others.some(isSealedTextSchema) && { isSecret: true }),
  };
}

/** Returns true if a schema allows only non-empty strings without line breaks. */
const isLine = ({ type, minLength, maxLength }: Shape = {}): boolean =>
  type === 'string' && minLength !== 0 && maxLength === undefined;

function typeOf({
  type,
  items,
  properties,
  additionalProperties: values,
}: Shape): FormField['type'] {
  if (type === 'string') return 'text';
  if (type === 'integer' || type === 'number') return 'number';
  if (type === 'array' && isLine(items)) return 'lines';
  if (type !== 'object' || properties !== undefined) return 'json';
  return typeof values !== 'object' || isLine(values.anyOf?.[0] ?? values) ? 'pairs' : 'json';
}

/** Formats a value as the text of a form field. */
export function formatFieldValue({ type, isSecret }: FormField, value: unknown): string {
  if (value === undefined || value === null || isSecret === true) return '';
  if (type === 'lines') return (value as string[]).join('\n');
  if (type === 'pairs') {
    const pairs = Object.entries(value);
    const isPlain = pairs.every(([name]) => /^[^={\s][^=\n]*$/.test(name));
    if (isPlain) return pairs.map(([name, one]) => `${name}=${one}`).join('\n');
  }
  const isJson = type === 'json' || typeof value === 'object';
  return isJson ? JSON.stringify(value, null, 2) : `${value as string}`;
}

/**
 * Parses a form field's text. Throws if it is malformed, or if a command cannot carry it as it was
 * entered. The server validates the value itself.
 */
function parseFieldValue(field: FormField, text: string): unknown {
  const { type, choices } = field;
  if (field.mayBeEmpty === true && field.isRequired && field.isSecret !== true) return text;
  if (type === 'text') return text === '' ? undefined : text;
  if (text.trim() === '') return field.valueIfBlank;
  if (type === 'choice') return choices.find((choice) => String(choice) === text) ?? text;
  if (type === 'number') return parseEnteredNumber(text) ?? text;
  if (type === 'json') return parseEnteredJson(text);
  const lines = text.split('\n').filter((line) => line.trim() !== '');
  if (type === 'lines') return lines;
  if (text.trim().startsWith('{')) return parseEnteredJson(text);
  if (lines.some((line) => !line.includes('=')))
    throw new Error('must have name=value on every line');
  const pairs = new Map(lines.map((line) => [line.split('=', 1)[0], line.replace(/^[^=]*=/, '')]));
  if (pairs.size < lines.length) throw new Error('must not have a name twice');
  return Object.fromEntries(pairs);
}

/**
 * Returns the value to send in a command for a form field that the user edited from `before` to
 * `after`. Returns undefined if the field should be left out of the command. A partial update
 * leaves out unchanged fields unless they are required. Throws if the command would store another
 * value than the one that was entered.
 */
export function fieldValueToSend(
  field: FormField,
  verb: CommandVerb,
  before: string,
  after: string,
): unknown {
  const value = parseFieldValue(field, after);
  const isWhole = verb === 'put' || verb === 'rule';
  if (isWhole) return value;
  if (before === after) return field.isRequired ? value : undefined;
  if (value === undefined) {
    if (field.isRequired) return undefined;
    if (field.isRemovable) return null;
    if (field.mayBeEmpty === true) return '';
    if (before === '') return undefined;
    throw new Error('must not be blank');
  }
  if (!isJsonObject(value)) return value;
  const old = parseFieldValue(field, before);
  const patch = isJsonObject(old) ? createMergePatch(old, value) : value;
  rejectEnteredNulls(value, patch);
  return patch;
}

/** Throws if a null in a merge patch was entered as a value. The patch would remove that member. */
function rejectEnteredNulls(entered: unknown, patch: unknown): void {
  if (!isJsonObject(entered) || !isJsonObject(patch)) return;
  for (const [name, value] of Object.entries(entered)) {
    if (value === null && patch[name] === null)
      throw new Error(
        `cannot get null in ${name} from a patch; leave the member out, or put the whole record with metactl`,
      );
    rejectEnteredNulls(value, patch[name]);
  }
}

/** Converts a command name to a label: `AssignResource` becomes `Assign resource`. */
export const commandLabel = (command: string): string =>
  command.replace(/(?<!^)[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);

import { z } from 'zod';
import { wantedLabels } from '../../index.js';
import { labels, labelsPatch, text } from '../../rules/fields.js';
import type { Bind } from '../query-definition.js';

const form = 'must be "name=value", "name" or an object of valid label names and values';
const isLabel = (wanted: string): boolean => labelsPatch.safeParse(wantedLabels(wanted)).success;

/** Schema of a label filter: `"app=web"`, `"app"` for any value, or an object of several labels. */
export const labelParam = z.union([text.refine(isLabel, form), labels], form);
type LabelParam = z.infer<typeof labelParam>;

export const equals =
  (column: string) =>
  (value: string, bind: Bind): string =>
    `${column} = ${bind(value)}`;

/** Builds an SQL filter that matches if a text array column contains the value. */
export const holds =
  (column: string) =>
  (value: string, bind: Bind): string =>
    `${column} @> ARRAY[${bind(value)}]::text[]`;

/** Builds an SQL filter that matches if a `jsonb` list of numbers contains the value. */
export const holdsJson =
  (column: string) =>
  (value: string | number, bind: Bind): string =>
    `${column} @> ${bind(String(value))}::jsonb`;

/** Builds an SQL filter that matches if a `jsonb` column (GIN-indexed) has the requested labels. */
export const labelled =
  (column: string) =>
  (label: LabelParam, bind: Bind): string => {
    const wanted = wantedLabels(label);
    const [[name, value] = ['', '']] = Object.entries(wanted);
    if (value === null) return `${column} ? ${bind(name)}`;
    return `${column} @> ${bind(JSON.stringify(wanted))}::jsonb`;
  };

import { z } from 'zod';
import { parseLabelFilter } from '../../index.js';
import { labelsSchema, labelsPatchSchema, nonEmptyTextSchema } from '../../rules/fields.js';
import type { BindSqlParameter } from '../query-definition.js';

const form = 'must be "name=value", "name" or an object of valid label names and values';
const isLabel = (wanted: string): boolean =>
  labelsPatchSchema.safeParse(parseLabelFilter(wanted)).success;

/** Schema of a label filter: `"app=web"`, `"app"` for any value, or an object of several labels. */
export const labelFilterSchema = z.union(
  [nonEmptyTextSchema.refine(isLabel, form), labelsSchema],
  form,
);
type LabelParam = z.infer<typeof labelFilterSchema>;

export const equalsFilter =
  (column: string) =>
  (value: string, bind: BindSqlParameter): string =>
    `${column} = ${bind(value)}`;

/** Builds an SQL filter that matches if a text array column contains the value. */
export const arrayContainsFilter =
  (column: string) =>
  (value: string, bind: BindSqlParameter): string =>
    `${column} @> ARRAY[${bind(value)}]::text[]`;

/** Builds an SQL filter that matches if a `jsonb` list of numbers contains the value. */
export const jsonContainsFilter =
  (column: string) =>
  (value: string | number, bind: BindSqlParameter): string =>
    `${column} @> ${bind(String(value))}::jsonb`;

/** Builds an SQL filter that matches if a `jsonb` column (GIN-indexed) has the requested labels. */
export const labelFilter =
  (column: string) =>
  (label: LabelParam, bind: BindSqlParameter): string => {
    const wanted = parseLabelFilter(label);
    const [[name, value] = ['', '']] = Object.entries(wanted);
    if (value === null) return `${column} ? ${bind(name)}`;
    return `${column} @> ${bind(JSON.stringify(wanted))}::jsonb`;
  };

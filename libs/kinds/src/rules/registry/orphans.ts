// Release 0.9 could create a child kind while its parent kind was being removed. Such an orphan must load,
// so that its records can be exported and the kind can be removed.
import { MetadError } from '@metad/contract';
import type { KindDeclaration } from '../../declaration.js';
import { kindDeclarationSchema } from '../declaration-parser/declaration-schema.js';

/**
 * Returns a declaration that stands in for the parent of a stored kind, if `earlier` lacks it. The
 * partition key of the real parent is lost, so this one has the default, or the child's `together`.
 */
export function standInParentsOf(
  written: Readonly<Record<string, unknown>>,
  earlier: readonly KindDeclaration[],
): KindDeclaration[] {
  const name = (written['parent'] as { kind: string } | undefined)?.kind;
  if (name === undefined || earlier.some(({ kind }) => kind === name)) return [];
  const { parent, together, fields } = kindDeclarationSchema.parse(written);
  const key = parent?.by as [string, ...string[]];
  const integers = key.filter((one) => fields[one]?.type === 'integer');
  const placed = (together ?? key.slice(0, 1)).map((one) => `{${one}}`);
  return [
    {
      kind: name,
      about: 'A removed kind',
      key,
      numbered: Object.fromEntries(integers.map((one) => [one, { type: 'integer', min: 0 }])),
      partitionKey: [`kinds/${name}/{namespace}`, ...placed].join('/'),
      fields: {},
      commands: {},
      events: {},
    },
  ];
}

/**
 * Maps each orphan, and each of its descendants, to the kind that was removed. `applied` is in the order
 * of creation, so a parent that follows its child is another kind with the same name.
 */
export function findOrphans(
  builtIn: readonly KindDeclaration[],
  applied: readonly KindDeclaration[],
): ReadonlyMap<string, string> {
  const earlier = new Set(builtIn.map(({ kind }) => kind));
  const orphans = new Map<string, string>();
  for (const { kind, parent } of applied) {
    const missing = parent && (earlier.has(parent.kind) ? orphans.get(parent.kind) : parent.kind);
    if (missing !== undefined) orphans.set(kind, missing);
    earlier.add(kind);
  }
  return orphans;
}

export function orphanError(kind: string, missing: string): MetadError {
  const message = `the kind ${kind} belongs under the kind ${missing}, which was removed; export the records of ${kind}, and then remove that kind`;
  return new MetadError('RULE_VIOLATED', message, { rule: 'kind-without-parent', kind });
}

// Explains a refused change of a kind, and how to achieve it.
import { MetadError } from '@metad/contract';
import type { RawKindDeclaration } from '@metad/kinds/rules';
import { CliError } from '@metad/terminal/errors.js';
import { formatCliError } from '../output/error-text.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { formatDeclaration } from './declaration-text.js';
import { expandDeclaration, findReplacements, removedFields } from './expansion.js';
import { parseKindSource, type KindSource } from './kind-source.js';
import { fetchKindState } from './kind-state.js';

/** Formats an error with the rule `records-fit`. A cancelled change has no blocking records. */
export async function describeRefusal(
  session: MetactlSession,
  source: KindSource,
  error: MetadError,
): Promise<string> {
  const hint =
    Number(error.details['count']) > 0 ? await fetchMigrationHint(session, source, 'records') : [];
  return [formatCliError(error), ...hint].join('\n');
}

/** Returns the lines of a hint, if the refused declaration renames, retypes or removes a field. */
export async function fetchMigrationHint(
  session: MetactlSession,
  source: KindSource,
  cause: 'declaration' | 'records',
): Promise<string[]> {
  try {
    const declaration = await parseKindSource(session, source, []);
    const before = await fetchKindState(session, declaration.kind);
    if (!before.applied) return [];
    const replacements = findReplacements(before.declaration, declaration);
    if (cause === 'declaration' && !replacements.some(({ older, given }) => older === given))
      return [];
    if (replacements.length === 0) {
      const names = removedFields(before.declaration, declaration).filter(
        (name) => !declaration.dropped?.includes(name),
      );
      return names.length === 0
        ? []
        : [
            `Hint: to remove fields together with their values, add "dropped: [${names.join(', ')}]"`,
          ];
    }
    const olderNames = replacements.map(({ older }) => older).join(', ');
    const written = expandDeclaration(
      before,
      { declaration, written: source.written as RawKindDeclaration },
      replacements,
    );
    if (written === null) {
      return [
        `Hint: to replace ${olderNames}, add a field with another name, and compute each from the other with "from"`,
      ];
    }
    await parseKindSource(session, { ...source, written }, []);
    return [
      `Hint: to replace ${replacements.map(({ older, newer }) => `${older} with ${newer}`).join(' and ')}, apply the declaration below.`,
      'It keeps the old and the new values in step; adjust "from" if their meaning or unit differs.',
      `When no application uses ${olderNames}, remove "from" and replace the old fields with "dropped: [${olderNames}]".`,
      '---',
      formatDeclaration(written),
    ];
  } catch (error) {
    // The refusal itself is reported in any case.
    if (error instanceof MetadError || error instanceof CliError) return [];
    throw error;
  }
}

import { BUILT_IN_DECLARATIONS, isLockKind, type KindDeclaration } from '@metad/kinds';
import { UsageError } from '../../errors.js';
import { subcommandWithRequestTimeout } from '../action.js';
import { enumFlag } from '../flags.js';
import type { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';

const LANGUAGES = ['typescript', 'json-schema'] as const;
const FLAGS = {
  language: enumFlag('<name>', 'output language: typescript (default) or json-schema', LANGUAGES),
};

/**
 * Generates types for the record kinds that were created with `metactl kind apply`. Example:
 * `metactl kind types > src/metad-kinds.ts`.
 */
export const generateKindTypes = subcommandWithRequestTimeout(
  FLAGS,
  async ({ kinds, printer }, { language }, ...words) => {
    const chosen = await chosenKinds(kinds, words);
    if (language === 'json-schema') {
      printer.value((await import('./json-schema.js')).generateJsonSchema(chosen));
    } else printer.text((await import('./typescript.js')).generateTypeScript(chosen).trimEnd());
  },
);

async function chosenKinds(
  kinds: KindDeclarationResolver,
  words: readonly string[],
): Promise<readonly KindDeclaration[]> {
  const applied = (await kinds.list()).filter((kind) => kind['applied'] === true);
  const names = words.length > 0 ? words : applied.map(({ kind }) => String(kind));
  if (names.length === 0) throw new UsageError('no kind has been applied to this cluster');
  const chosen = await Promise.all(names.map((name) => kinds.named(name)));
  const known = chosen.find(
    (kind) => (BUILT_IN_DECLARATIONS as readonly unknown[]).includes(kind) || isLockKind(kind.kind),
  );
  if (known === undefined) return chosen;
  const where = 'its types are in @metad/client and its schemas in /openapi.json';
  throw new UsageError(`${known.kind} is a built-in kind: ${where}`);
}

import { DECLARATIONS, type KindDeclaration } from '@metad/kinds';
import { UsageError } from '../../errors.js';
import { asking } from '../action.js';
import { oneOf } from '../flags.js';
import type { Kinds } from '../session/kinds.js';

const LANGUAGES = ['typescript', 'json-schema'] as const;
const FLAGS = { language: oneOf('<name>', 'output language: typescript (default) or json-schema', LANGUAGES) };

/** Generates types for dynamic kinds: `metactl kind types > src/metad-kinds.ts`. */
export const generateKindTypes = asking(FLAGS, async ({ kinds, printer }, { language }, ...words) => {
  const chosen = await chosenKinds(kinds, words);
  if (language === 'json-schema') {
    printer.value((await import('./json-schema.js')).jsonSchemaOf(chosen));
  } else printer.text((await import('./typescript.js')).typescriptOf(chosen).trimEnd());
});

async function chosenKinds(
  kinds: Kinds,
  words: readonly string[],
): Promise<readonly KindDeclaration[]> {
  const applied = (await kinds.list()).filter((kind) => kind['applied'] === true);
  const names = words.length > 0 ? words : applied.map(({ kind }) => String(kind));
  if (names.length === 0) throw new UsageError('no kind has been applied to this cluster');
  const chosen = await Promise.all(names.map((name) => kinds.named(name)));
  const known = chosen.find((kind) => (DECLARATIONS as readonly unknown[]).includes(kind));
  if (known === undefined) return chosen;
  const where = 'its types are in @metad/client and its schemas in /openapi.json';
  throw new UsageError(`${known.kind} is a built-in kind: ${where}`);
}

import { BUILT_IN_DECLARATIONS, isLockKind, type KindDeclaration } from '@metad/kinds';
import { UsageError } from '@metad/terminal/errors.js';
import {
  offlineSubcommand,
  subcommandWithRequestTimeout,
  type SubcommandAction,
} from '../action.js';
import { booleanFlag, enumFlag, stringFlag, stringListFlag, type FlagValues } from '../flags.js';
import type { Printer } from '../output/printer.js';
import type { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import { describeHiddenGlobals, typeNameOf } from './generated-names.js';

const LANGUAGES = ['typescript', 'json-schema'] as const;
const FLAGS = {
  file: {
    ...stringListFlag('<paths...>', 'read files, folders or - (stdin) instead of the cluster'),
    short: 'f',
  },
  recursive: { ...booleanFlag('also read the subfolders of a folder'), short: 'R' },
  language: enumFlag('<name>', 'output language: typescript (default) or json-schema', LANGUAGES),
  checkNames: booleanFlag('make the compiler reject command names that no generated kind has'),
  cqrs: booleanFlag('generate the classes for @nestjs/cqrs, which import the generated types'),
  typesModule: stringFlag(
    '<path>',
    'with --cqrs, the module that has the generated types (default ./metad-kinds.js)',
  ),
};

const fromCluster = subcommandWithRequestTimeout(
  FLAGS,
  async ({ kinds, printer }, flags, ...names) =>
    printTypes(printer, flags, await chosenKinds(kinds, names)),
);

const fromFiles = offlineSubcommand(
  FLAGS,
  async (printer, { file = [], recursive, ...flags }, ...names) => {
    const { readKindFiles } = await import('./kind-files.js');
    const kinds = readKindFiles(file, recursive);
    const missing = names.find((name) => !kinds.some(({ kind }) => kind === name));
    if (missing !== undefined) {
      throw new UsageError(
        `the files do not declare ${missing}, only ${kinds.map(({ kind }) => kind).join(', ')}`,
      );
    }
    await printTypes(
      printer,
      flags,
      kinds.filter(({ kind }) => names.length === 0 || names.includes(kind)),
    );
  },
);

/** `metactl kind types -f kinds/ > src/metad-kinds.ts`. Without `-f`, it reads the applied kinds. */
export const generateKindTypes: SubcommandAction = {
  flags: fromCluster.flags,
  run(args, values: FlagValues<typeof FLAGS>) {
    checkCqrsFlags(values);
    if (values.file !== undefined) return fromFiles.run(args, values);
    if (values.recursive === true) throw new UsageError('--recursive needs --file');
    return fromCluster.run(args, values);
  },
};

function checkCqrsFlags(flags: FlagValues<typeof FLAGS>): void {
  if (flags.cqrs !== true) {
    if (flags.typesModule !== undefined) throw new UsageError('--types-module needs --cqrs');
  } else if (flags.language === 'json-schema') {
    throw new UsageError('--cqrs generates TypeScript, so it excludes --language json-schema');
  } else if (flags.checkNames === true) {
    throw new UsageError('--check-names belongs to the types; pass it without --cqrs');
  }
}

async function printTypes(
  printer: Printer,
  { language, checkNames, cqrs, typesModule }: FlagValues<typeof FLAGS>,
  kinds: readonly KindDeclaration[],
): Promise<void> {
  if (language === 'json-schema') {
    printer.value((await import('./json-schema.js')).generateJsonSchema(kinds));
  } else if (cqrs === true) {
    const { classNamesOf, generateCqrsClasses } = await import('./cqrs-classes.js');
    printer.text(generateCqrsClasses(kinds, typesModule).trimEnd());
    describeHiddenGlobals(kinds.flatMap(classNamesOf)).forEach((text) => printer.note(text));
  } else {
    const { generateTypeScript } = await import('./typescript.js');
    printer.text(generateTypeScript(kinds, { checkNames }).trimEnd());
    describeHiddenGlobals(kinds.map(typeNameOf)).forEach((text) => printer.note(text));
  }
}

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

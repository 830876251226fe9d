import { readFileSync } from 'node:fs';
import { MetadError, type FieldFault } from '@metad/contract';
import { DECLARATIONS, type KindDeclaration } from '@metad/kinds';
import { asking } from '../action.js';
import { EXIT, Refused, UsageError } from '../../errors.js';
import { texts, toggle } from '../flags.js';
import type { Printer } from '../output/printer.js';
import type { Session } from '../session/session.js';
import { readDeclarations, type DeclarationText } from './declaration-file.js';
import { parentsFirst } from './parents-first.js';

/** A declaration with the file that it was read from. */
interface Source extends DeclarationText {
  readonly file: string;
  readonly kind?: unknown;
  readonly parent?: { readonly kind?: unknown } | undefined;
}

interface Applied {
  readonly kind: string;
  /** `changing`: it goes on by itself. */
  readonly outcome: 'created' | 'changed' | 'unchanged' | 'changing';
  readonly changes: readonly FieldChange[];
  /** It comes about only if all records fit. */
  readonly checksRecords?: boolean;
  /** Nodes that did not say that they know it. */
  readonly silent?: readonly string[];
}

interface FieldChange {
  readonly field: string;
  readonly before?: unknown;
  readonly after?: unknown;
}

/** Records that must fit are gone through first, and then every node learns of the change. */
export const changeMsMax = 30_000;

const FILES = {
  ...texts('<paths...>', 'YAML or JSON, - for stdin; several declarations are parted by ---'),
  short: 'f',
  isRequired: true as const,
};
const APPLY_FLAGS = { file: FILES, dryRun: toggle('say what would change, and change nothing') };

/** `metactl kind apply -f gpu-pool.yaml`: all that the files hold, or nothing if one is faulty. */
export const apply = asking(
  APPLY_FLAGS,
  async (session, { file: files = [], dryRun }) => {
    const sources = sourcesIn(files);
    if (dryRun === true || sources.length > 1) {
      const planned = await plan(session, sources);
      if (dryRun === true) {
        print(session.printer, planned, 'would be ');
        return;
      }
    }
    const done: Applied[] = [];
    try {
      for (const source of sources) {
        const one = await submit(session, source, false).catch((error: unknown) => {
          throw refused(faultsIn(error, source));
        });
        done.push(one);
      }
    } finally {
      if (done.length > 0) print(session.printer, done, '');
    }
  },
  changeMsMax,
);

export const diff = asking({ file: FILES }, async (session, { file: files = [] }) => {
  const planned = await plan(session, sourcesIn(files));
  print(session.printer, planned, 'would be ');
  if (planned.some(({ outcome }) => outcome !== 'unchanged')) process.exitCode = EXIT.degraded;
});

/** Parents first. Throws `UsageError` with every place that is no YAML. */
function sourcesIn(files: readonly string[]): readonly Source[] {
  const faults: string[] = [];
  const sources = files.flatMap((path) => {
    const file = path === '-' ? '<stdin>' : path;
    const read = readDeclarations(textOf(path));
    faults.push(...read.faults.map(({ place, reason }) => `${file}:${place}  ${reason}`));
    return read.found.map((found): Source => {
      const { kind, parent } = (found.written ?? {}) as Pick<Source, 'kind' | 'parent'>;
      return { ...found, file, kind, parent };
    });
  });
  if (faults.length > 0) throw new UsageError(['this is no YAML', ...faults].join('\n'));
  if (sources.length === 0) throw new UsageError(`there is no declaration in ${files.join(', ')}`);
  return parentsFirst(sources);
}

function textOf(path: string): string {
  try {
    return readFileSync(path === '-' ? 0 : path, 'utf8');
  } catch (error) {
    throw new UsageError(`--file ${path}: ${(error as Error).message}`);
  }
}

/** What applying them would change. Throws `Refused` with the faults of all. */
async function plan(session: Session, sources: readonly Source[]): Promise<readonly Applied[]> {
  const planned: Applied[] = [];
  const faults: string[] = [];
  /** Kinds that the cluster does not know yet, and whether they can be applied. */
  const coming = new Map<unknown, boolean>();
  for (const source of sources) {
    const parent = coming.get(source.parent?.kind);
    if (parent === false) continue; // What is wrong with the parent comes first.
    try {
      const one = await (parent === true
        ? judgeHere(session, source, sources)
        : submit(session, source, true));
      planned.push(one);
      if (one.outcome === 'created') coming.set(source.kind, true);
    } catch (error) {
      faults.push(...faultsIn(error, source));
      coming.set(source.kind, false);
    }
  }
  if (faults.length > 0) throw refused(faults);
  return planned;
}

const submit = async (session: Session, { written }: Source, dryRun: boolean): Promise<Applied> =>
  (await session.admin('_any', 'kind', 'apply', { written, dryRun })) as unknown as Applied;

/** For a kind whose parent comes with it: the cluster would find no such parent. */
async function judgeHere(
  session: Session,
  source: Source,
  sources: readonly Source[],
): Promise<Applied> {
  const { kind } = await declarationOf(session, source, sources);
  return { kind, outcome: 'created', changes: [] };
}

async function declarationOf(
  session: Session,
  { written, parent }: Source,
  sources: readonly Source[],
): Promise<KindDeclaration> {
  const { readNewKind } = await import('@metad/kinds/rules');
  if (parent === undefined) return readNewKind(written, DECLARATIONS);
  const above = sources.find(({ kind }) => kind === parent.kind);
  const of = above
    ? await declarationOf(session, above, sources)
    : await session.kinds.find(String(parent.kind));
  return readNewKind(written, of === null ? DECLARATIONS : [...DECLARATIONS, of]);
}

const refused = (faults: readonly string[]): Refused =>
  new Refused(['the declaration is refused', ...faults].join('\n'));

/** `gpu-pool.yaml:7:13  fields.size.min  is more than max`. Throws what is no fault of the text. */
function faultsIn(error: unknown, source: Source): readonly string[] {
  const faults = error instanceof MetadError ? error.details['faults'] : undefined;
  if (!Array.isArray(faults)) throw error;
  return (faults as readonly FieldFault[]).map(({ field, reason }) => {
    const path = field.replace(/^written\.?/, '');
    return [`${source.file}:${source.placeOf(path)}`, path, reason].filter(Boolean).join('  ');
  });
}

function print(printer: Printer, all: readonly Applied[], mood: string): void {
  if (printer.format !== 'table') {
    printer.value(all);
    return;
  }
  for (const { kind, outcome, changes, checksRecords, silent = [] } of all) {
    printer.text(`${kind} ${outcome === 'unchanged' ? 'unchanged' : `${mood}${outcome}`}`);
    // Of a new kind everything would be.
    if (outcome !== 'created') changes.forEach((change) => printer.text(`  ${changeText(change)}`));
    if (mood !== '' && checksRecords === true) printer.text('  if all of its records fit');
    if (silent.length > 0) printer.note(`not known yet on ${silent.join(', ')}`);
  }
}

const changeText = ({ field, before, after }: FieldChange): string => {
  if (before === undefined) return `+ ${field}  ${JSON.stringify(after)}`;
  if (after === undefined) return `- ${field}  ${JSON.stringify(before)}`;
  return `~ ${field}  ${JSON.stringify(before)} → ${JSON.stringify(after)}`;
};

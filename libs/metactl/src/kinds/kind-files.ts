import { BUILT_IN_DECLARATIONS, type KindDeclaration } from '@metad/kinds';
import { parseNewKindDeclaration } from '@metad/kinds/rules';
import { CliRejectedError, UsageError } from '@metad/terminal/errors.js';
import { formatProblem, formatProblems, readDocuments } from '../declarative/documents.js';
import { formatValidationErrors } from './kind-source.js';
import { sortKindsParentsFirst } from './parents-first.js';

/**
 * Reads and validates the kind declarations in files and folders without a cluster, and skips the
 * records in them. Throws an error that gives the file and line of each problem.
 */
export function readKindFiles(paths: readonly string[], isRecursive = false): KindDeclaration[] {
  const sources = sortKindsParentsFirst(readDocuments(paths, isRecursive).kinds);
  if (sources.length === 0)
    throw new UsageError(`no kind declaration was found in ${paths.join(', ')}`);
  const known: KindDeclaration[] = [...BUILT_IN_DECLARATIONS];
  const invalid = new Set<unknown>();
  const problems: string[] = [];
  for (const source of sources) {
    const { kind: name, file } = source;
    const report = (path: string, reason: string): void =>
      void problems.push(formatProblem(`${file}:${source.placeOf(path)}`, path, reason));
    const first = sources.find(({ kind }) => kind === name) ?? source;
    const parent = source.parent?.kind;
    if (typeof name === 'string' && first !== source) {
      report('kind', `${name} is also declared at ${first.file}:${first.placeOf('kind')}`);
    } else if (typeof parent === 'string' && !known.some(({ kind }) => kind === parent)) {
      const reason = sources.some(({ kind }) => kind === parent)
        ? 'makes the kind its own ancestor'
        : `${parent} is not declared in these files; add its file to --file`;
      if (!invalid.has(parent)) report('parent.kind', reason);
      invalid.add(name);
    } else {
      try {
        known.push(parseNewKindDeclaration(source.written, known));
      } catch (error) {
        problems.push(...formatValidationErrors(error, source));
        invalid.add(name);
      }
    }
  }
  if (problems.length > 0)
    throw new CliRejectedError(formatProblems('a kind declaration is invalid', problems));
  return [...sortKindsParentsFirst(known.slice(BUILT_IN_DECLARATIONS.length))];
}

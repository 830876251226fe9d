import { ALL_NAMESPACES, NAME_PATTERN } from '@metad/contract';
import { CliRejectedError } from '@metad/terminal/errors.js';
import type { ImportLine } from './import-line.js';

interface NamespaceOptions {
  /** The namespace of `-n`, which no line may contradict. */
  readonly required: string | null;
  /** The namespace of `--into`, which replaces the namespace of every line. */
  readonly into: string | null;
}

/**
 * Returns a function that must receive the lines of one input in order. The function decides the
 * namespace of each line, and marks a line as invalid if its namespace or command cannot be part of
 * a NATS subject. It throws at a line that contradicts `-n`.
 */
export function createNamespaceCheck(options: NamespaceOptions): (line: ImportLine) => ImportLine {
  const { required, into } = options;
  let source: string | null = null;
  return (line) => {
    const { command } = line;
    if (command === null) return line;
    const { namespace } = command;
    const fault =
      findNamespaceFault(namespace) ??
      ('command' in command
        ? findNameFault('command', command.command)
        : findNameFault('kind', command.kind));
    if (fault !== null) return { ...line, command: null, fault };
    if (into === null) {
      if (required === null || namespace === required) return line;
      throw new CliRejectedError(
        `line ${line.fileLine ?? line.number} is for the namespace ${namespace}, but --namespace is ${required}; nothing was imported\n` +
          `Hint: pass --into ${required} to copy the lines there, or omit --namespace to import each line into its own namespace`,
      );
    }
    if (namespace === into || namespace === (source ??= namespace)) {
      return { ...line, command: { ...command, namespace: into } };
    }
    const mixed =
      `the line is for the namespace ${namespace}, but earlier lines are for ${source}; --into ` +
      'does not merge namespaces, because records with equal keys would overwrite each other';
    return { ...line, command: null, fault: mixed };
  };
}

/** Returns the reason why records cannot be written to a namespace, or null. */
export function findNamespaceFault(namespace: string): string | null {
  if (namespace === ALL_NAMESPACES) return `records cannot be imported into ${ALL_NAMESPACES}`;
  return findNameFault('namespace', namespace);
}

function findNameFault(what: string, name: string): string | null {
  if (NAME_PATTERN.test(name)) return null;
  const shown = JSON.stringify(name.slice(0, 80));
  return `${shown} is not a valid ${what} name: use at most 64 letters, digits, _ and -`;
}

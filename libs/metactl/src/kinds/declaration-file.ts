import {
  parseYamlDocuments,
  YamlError,
  type YamlOptions,
  type YamlPosition,
} from '@metad/settings/files/yaml-file.js';

/** A kind declaration parsed from a file, with the source locations of its fields. */
export interface KindDeclarationWithLocations {
  readonly written: unknown;
  /**
   * Returns the line and column, such as `7:13`, of the field at a path such as `fields.size.min`.
   */
  placeOf(path: string): string;
}

/** A YAML syntax error and its location. */
interface YamlSyntaxError {
  readonly place: string;
  readonly reason: string;
}

const formatPosition = ({ line, column }: YamlPosition): string => `${line}:${column}`;

/**
 * Parses kind declarations from YAML or JSON text. Multiple declarations are separated by `---`, or
 * are the items of a list.
 */
export function parseKindDeclarations(
  text: string,
  warn?: YamlOptions['warn'],
): {
  readonly found: readonly KindDeclarationWithLocations[];
  readonly faults: readonly YamlSyntaxError[];
} {
  try {
    const documents = parseYamlDocuments(text, { warn, changedExpressions: 'reject' });
    const found = documents.flatMap((document) => {
      const declaration = (written: unknown, prefix: string): KindDeclarationWithLocations => ({
        written,
        placeOf: (path) => formatPosition(document.positionOf(prefix + path)),
      });
      return Array.isArray(document.value)
        ? document.value.map((item, index) => declaration(item, `${index}.`))
        : [declaration(document.value, '')];
    });
    return { found, faults: [] };
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
    const faults = error.problems.map((problem) => ({
      place: formatPosition(problem),
      reason: problem.reason,
    }));
    return { found: [], faults };
  }
}

import { isMap, isPair, visit, type Document } from 'yaml';
import { formatYaml } from '@metad/settings/files/yaml-text.js';

/**
 * Maximum length of a YAML collection in flow style. Longer collections are written in block style.
 */
const flowCharsMax = 90;

/** Formats a declaration as YAML, with one line per field if the field is short enough. */
export const formatDeclaration = (written: unknown): string => formatYaml(written, setFlowStyles);

/** Each command gets a block of its own, however short it is. */
function isOfCommands(node: unknown, document: Document): boolean {
  const commands = document.get('commands');
  return (
    isMap(commands) && (node === commands || commands.items.some(({ value }) => value === node))
  );
}

function setFlowStyles(document: Document): void {
  visit(document, {
    Collection: (_key, node, path) => {
      const [outermost] = path.filter(isPair);
      const isWhole =
        outermost === undefined || node === document.get('fields') || isOfCommands(node, document);
      node.flow = !isWhole && JSON.stringify(node).length <= flowCharsMax;
    },
  });
}

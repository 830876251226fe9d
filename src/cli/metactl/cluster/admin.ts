import { NODE, asking, type Action } from '../action.js';
import { wholeNumber } from '../flags.js';
import type { Printer } from '../output/printer.js';
import type { Row } from '../output/table.js';
import { rowsByNode, rowsOf } from '../session/session.js';

/**
 * Defines a subcommand that passes its arguments to the admin API as the fields of the request. An
 * argument named `node`, or the `--node` flag, selects the node to ask. Otherwise all nodes are
 * asked.
 */
export function verbOf(noun: string, verb: string, names: readonly string[]): Action {
  const bodyOf = (args: readonly string[]): Row => {
    const fields = names.map((name, at) => [name, args[at]] as const);
    return Object.fromEntries(fields.filter(([name]) => name !== 'node'));
  };
  if (names[0] === 'node') {
    return asking({}, async (session, _values, ...args) =>
      show(session.printer, await session.admin(args[0] ?? '', noun, verb, bodyOf(args))),
    );
  }
  return asking({ node: NODE }, async (session, { node }, ...args) => {
    if (node === undefined) {
      session.printer.rows(rowsByNode(await session.each(node, noun, verb, bodyOf(args))));
    } else show(session.printer, await session.admin(node, noun, verb, bodyOf(args)));
  });
}

function show(printer: Printer, reply: Row): void {
  if (Array.isArray(reply['items'])) printer.rows(rowsOf(reply));
  else printer.record(reply);
}

export const setLogLevel = asking({}, async (session, _values, node = '', level) =>
  session.printer.record(await session.admin(node, 'log-level', 'set', { level })),
);

export const partitionNumber = (text = ''): number =>
  wholeNumber('<partition>', text, 0, 1_000_000);

export const transferLeadership = asking({ node: NODE }, async (session, { node }, partition, to) => {
  const body = { partition: partitionNumber(partition), to };
  session.printer.record(await session.admin(node ?? '_any', 'partition', 'transfer', body));
});

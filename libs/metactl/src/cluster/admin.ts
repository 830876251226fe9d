import { nodeReportSchema } from '@metad/contract/node-report';
import { LEADERS_ARE_GATHERED_NOTE } from '@metad/contract/status';
import { NODE_FLAG, subcommandWithRequestTimeout, type SubcommandAction } from '../action.js';
import { parseIntegerInRange } from '../flags.js';
import type { Printer } from '../output/printer.js';
import type { OutputTableRow } from '../output/table.js';
import { nodeRepliesToTableRows, replyItemsToTableRows } from '../session/metactl-session.js';

/**
 * Defines a subcommand that passes its arguments to the admin API as the fields of the request. An
 * argument named `node`, or the `--node` flag, selects the node to ask. Otherwise all nodes are
 * asked.
 */
export function adminSubcommand(
  noun: string,
  verb: string,
  names: readonly string[],
): SubcommandAction {
  const bodyOf = (args: readonly string[]): OutputTableRow => {
    const fields = names.map((name, at) => [name, args[at]] as const);
    return Object.fromEntries(fields.filter(([name]) => name !== 'node'));
  };
  if (names[0] === 'node') {
    return subcommandWithRequestTimeout({}, async (session, _values, ...args) =>
      show(session.printer, await session.admin(args[0] ?? '', noun, verb, bodyOf(args))),
    );
  }
  return subcommandWithRequestTimeout({ node: NODE_FLAG }, async (session, { node }, ...args) => {
    if (node === undefined) {
      session.printer.rows(
        nodeRepliesToTableRows(await session.each(node, noun, verb, bodyOf(args))),
      );
    } else show(session.printer, await session.admin(node, noun, verb, bodyOf(args)));
  });
}

function show(printer: Printer, reply: OutputTableRow): void {
  if (Array.isArray(reply['items'])) printer.rows(replyItemsToTableRows(reply));
  else printer.record(reply);
}

export const setLogLevel = subcommandWithRequestTimeout(
  {},
  async (session, _values, node = '', level) =>
    session.printer.record(await session.admin(node, 'log-level', 'set', { level })),
);

export const parsePartitionNumber = (text = ''): number =>
  parseIntegerInRange('<partition>', text, 0, 1_000_000);

export const transferLeadership = subcommandWithRequestTimeout(
  { node: NODE_FLAG },
  async (session, { node }, partition, to = '') => {
    const body = { partition: parsePartitionNumber(partition), to };
    session.printer.record(await session.admin(node ?? '_any', 'partition', 'transfer', body));
    // The transfer has succeeded, so a failure of this request must not fail the subcommand.
    const report = await session
      .admin(to, 'node', 'report')
      .then((reply) => nodeReportSchema.parse(reply))
      .catch(() => null);
    if (report?.facts.gathersLeaders) session.printer.note(LEADERS_ARE_GATHERED_NOTE);
  },
);

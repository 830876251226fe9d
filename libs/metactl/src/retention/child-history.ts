import type { EraseReply } from '@metad/contract';
import { formatTableCell } from '../output/table.js';

/** Returns the lines that warn of the children whose history outlasts the erasure of a record. */
export function describeChildHistory({ children }: EraseReply, namespace: string): string[] {
  if (children === undefined) return [];
  const { items, hasMore, unsearchedKinds } = children;
  const named = [
    `warning: the history of these children remains; erase each with metactl erase <kind> <id> -n ${namespace}`,
    ...items.map(({ kind, id }) => `  ${kind} ${formatTableCell(id)}`),
    ...(hasMore ? ['  and others, which this command names once those above are erased'] : []),
  ];
  return [
    ...(items.length > 0 ? named : []),
    ...unsearchedKinds.map(
      (kind) =>
        `warning: children of the kind ${kind} are not erased, and could not be searched for`,
    ),
  ];
}

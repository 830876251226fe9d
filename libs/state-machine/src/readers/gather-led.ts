import type { Led, ReaderPorts } from './reader-ports.js';

type Limited<Item> = Omit<Led<Item>, 'partitions'>;

/** Combines what the members say about the partitions that they lead. A silent member's reply is null. */
export function gatherLed<Item>(
  ports: Pick<ReaderPorts, 'partitions' | 'partitionOf'>,
  namespace: string | undefined,
  replies: Iterable<Led<Item> | null>,
  keyOf: (item: Item) => string,
  limit: (all: readonly Item[]) => Limited<Item>,
): Limited<Item> & { readonly unavailablePartitions: readonly number[] } {
  const answered = [...replies].filter((reply) => reply !== null);
  // During an election, two nodes may both describe an item.
  const byKey = new Map(answered.flatMap(({ items }) => items).map((one) => [keyOf(one), one]));
  const { items, left } = limit([...byKey.values()]);
  const led = new Set(answered.flatMap(({ partitions }) => partitions));
  const needed = namespace === undefined ? ports.partitions() : [ports.partitionOf(namespace)];
  return {
    items,
    left: answered.reduce((sum, reply) => sum + reply.left, left),
    unavailablePartitions: needed.filter((partition) => !led.has(partition)),
  };
}

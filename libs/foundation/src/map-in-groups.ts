/** Maximum number of partitions on which one administrative operation works at the same time. */
const partitionsAtOnce = 32;

/** Maps the items in order, with at most `partitionsAtOnce` calls running at the same time. */
export async function mapInGroups<Item, Result>(
  items: readonly Item[],
  map: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += partitionsAtOnce) {
    results.push(...(await Promise.all(items.slice(at, at + partitionsAtOnce).map(map))));
  }
  return results;
}

/** Yields consecutive groups whose sizes add up to at most `sizeMax`. A larger item stands alone. */
export function* splitBySize<Item>(
  items: Iterable<Item>,
  sizeMax: number,
  sizeOf: (item: Item) => number,
): Generator<Item[]> {
  let [group, total]: [Item[], number] = [[], 0];
  for (const item of items) {
    const size = sizeOf(item);
    if (total + size > sizeMax && group.length > 0) {
      yield group;
      [group, total] = [[], 0];
    }
    group.push(item);
    total += size;
  }
  if (group.length > 0) yield group;
}

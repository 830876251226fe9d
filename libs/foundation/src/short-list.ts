/** A shared empty array, which avoids an allocation for lists that are usually empty. */
export const EMPTY_LIST: readonly never[] = [];

/**
 * Appends an item to a short-lived list that rarely holds more than two items. `push` would
 * allocate room for 17 items. Start with `EMPTY_LIST`, and always replace `list` with the result: a
 * list of two or more items is modified in place.
 */
export function appendItem<T>(list: readonly T[], item: T): readonly T[] {
  if (list.length === 0) return [item];
  if (list.length === 1) return [list[0] as T, item];
  (list as T[]).push(item);
  return list;
}

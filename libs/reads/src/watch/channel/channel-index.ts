import type { EncodedChange } from '../encoded-change.js';
import { changeMatchesFields, type WatchFilter } from '@metad/kinds/queries';
import type { ChangeSelector } from '../../entries/change-selection.js';
import { selectionOfFilter } from '../filter-selection.js';
import type { WatchChannel } from './watch-channel.js';

/**
 * Bit flags for the fields that a watch filter specifies: namespace, kind and ID. Each of the eight
 * combinations has its own lookup map.
 */
const NAMESPACE = 4;
const KIND = 2;
const ID = 1;

/**
 * Finds the channels (groups of watchers with equal filters) that match a change, without testing
 * every filter. A change needs one map lookup per combination of filter fields in use, however many
 * watchers there are.
 */
export class ChannelIndex {
  private readonly byShape: Map<string, Set<WatchChannel>>[] = Array.from(
    { length: 8 },
    () => new Map<string, Set<WatchChannel>>(),
  );
  private readonly all = new Set<WatchChannel>();

  get isEmpty(): boolean {
    return this.all.size === 0;
  }

  add(channel: WatchChannel): void {
    this.all.add(channel);
    for (const { table, key } of this.placesOf(channel.filter))
      table.set(key, (table.get(key) ?? new Set<WatchChannel>()).add(channel));
  }

  remove(channel: WatchChannel): void {
    this.all.delete(channel);
    for (const { table, key } of this.placesOf(channel.filter)) {
      const channels = table.get(key);
      if (channels?.delete(channel) && channels.size === 0) table.delete(key);
    }
  }

  /**
   * Calls `visit` for every channel (group of watchers with equal filters) whose filter matches the
   * change.
   */
  forEachMatching(text: EncodedChange, visit: (channel: WatchChannel) => void): void {
    const { change } = text;
    for (let shape = 0; shape < this.byShape.length; shape += 1) {
      const table = this.byShape[shape] as Map<string, Set<WatchChannel>>;
      if (table.size === 0) continue;
      const id = (shape & ID) === 0 ? '' : change.key;
      const channels = table.get(keyOf(shape, change.namespace, change.kind, id));
      if (channels === undefined) continue;
      for (const channel of channels)
        if (changeMatchesFields(channel.filter, change)) visit(channel);
    }
  }

  /** A filter that lists kinds has one place for each of them. */
  private placesOf(filter: WatchFilter) {
    return selectionOfFilter(filter).map((selector) => this.placeOf(selector, filter.id));
  }

  private placeOf({ namespace, kind }: ChangeSelector, id: string | null) {
    const shape =
      (namespace === null ? 0 : NAMESPACE) + (kind === null ? 0 : KIND) + (id === null ? 0 : ID);
    const table = this.byShape[shape] as Map<string, Set<WatchChannel>>;
    return { table, key: keyOf(shape, namespace ?? '', kind ?? '', id ?? '') };
  }
}

/** Joins the parts of a lookup key with spaces, which namespaces and kinds cannot contain. */
function keyOf(shape: number, namespace: string, kind: string, id: string): string {
  const first = (shape & NAMESPACE) === 0 ? '' : namespace;
  const second = (shape & KIND) === 0 ? '' : kind;
  return (shape & ID) === 0 ? `${first} ${second}` : `${first} ${second} ${id}`;
}

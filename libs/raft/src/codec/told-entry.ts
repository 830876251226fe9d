import { logIndex, term } from '@metad/foundation';
import type { ConfChange, Entry } from '../core/index.js';

/** The JSON form of a log entry for transfer between processes, with `data` in base64. */
export interface ToldEntry {
  readonly index: number;
  readonly term: number;
  readonly kind: Entry['kind'];
  readonly data: string;
  readonly change: ConfChange | null;
}

export const tellEntry = ({ index, term, kind, data, change }: Entry): ToldEntry => ({
  index,
  term,
  kind,
  change,
  data: Buffer.from(data.buffer, data.byteOffset, data.length).toString('base64'),
});

export const heardEntry = (told: ToldEntry): Entry => ({
  index: logIndex(told.index),
  term: term(told.term),
  kind: told.kind,
  data: Buffer.from(told.data, 'base64'),
  change: told.change,
});

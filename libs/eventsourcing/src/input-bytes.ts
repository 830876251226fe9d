import { hashContent } from './content-hash.js';
import type { RecordChange } from './record.js';

/** Returns the size of the input of the declared command that made a change, or 0 if none did. */
export const inputBytesOf = ({ origin }: RecordChange): number =>
  origin?.intent === undefined ? 0 : hashContent(origin.intent.input).bytes;

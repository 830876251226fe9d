export { ByteWriter } from './byte-writer.js';
export { ByteReader, DecodeError, u16At, u32At, u48At } from './byte-reader.js';
export { writeEntries, readEntries } from './entry-codec.js';
export {
  writeConfState,
  readConfState,
  writeSnapshotMeta,
  readSnapshotMeta,
} from './conf-codec.js';
export { LOG_MARK_OFFSETS, LOG_MARK_BYTES, isOlderLogMark, getLogMarkId } from './log-mark.js';

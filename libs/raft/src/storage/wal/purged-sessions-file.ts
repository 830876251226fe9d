import { ByteReader, ByteWriter } from '../../codec/index.js';
import { readWholeFile, writeFileAtomically, type FileSystem } from '../file-system-port.js';
import { checksum } from './format/checksum.js';
import type { PurgedSessions } from './disk-rollback-detector.js';

/**
 * The file `sessions` of a data directory records which log session wrote which batches. A purge
 * removes segments within seconds, and without this file a node would lose the evidence of a disk
 * rollback before its peers could report the rollback. Format version 1:
 *
 *     u32 CRC32C of the rest, u16 version
 *     varint count, then per session: u32 id, varint first batch, varint last batch
 *     varint count, then per handled loss: u32 session id, varint last lost batch
 */
const NAME = 'sessions';
const VERSION = 1;
const HEADER_BYTES = 6;
/** Maximum number of sessions, and of handled losses, in the file. The oldest are dropped. */
const ITEMS_MAX = 256;

/** Reads the file `sessions`. A missing, damaged or unknown file counts as empty. */
export function readPurgedSessions(fileSystem: FileSystem, directory: string): PurgedSessions {
  const bytes = readWholeFile(fileSystem, `${directory}/${NAME}`) ?? new Uint8Array(0);
  const reader = new ByteReader(bytes);
  const isUsable =
    bytes.length > HEADER_BYTES &&
    reader.u32() === checksum(bytes, 4, bytes.length) &&
    reader.u16() === VERSION;
  const list = <Item>(read: () => Item): Item[] =>
    Array.from({ length: isUsable ? reader.varint() : 0 }, read);
  return {
    ranges: list(() => ({ life: reader.u32(), from: reader.varint(), to: reader.varint() })),
    forgiven: list(() => ({ life: reader.u32(), from: reader.varint() })),
  };
}

export function writePurgedSessions(
  fileSystem: FileSystem,
  directory: string,
  { ranges, forgiven }: PurgedSessions,
): Promise<void> {
  const body = new ByteWriter();
  body.u16(VERSION);
  const lists = [
    ranges.map(({ life, from, to }) => [life, from, to]),
    forgiven.map(({ life, from }) => [life, from]),
  ];
  for (const list of lists.map((items) => items.slice(-ITEMS_MAX))) {
    body.varint(list.length);
    for (const [life = 0, ...batches] of list) {
      body.u32(life);
      for (const batch of batches) body.varint(batch);
    }
  }
  const file = new ByteWriter();
  file.u32(checksum(body.view(), 0, body.length));
  file.raw(body.view());
  return writeFileAtomically(fileSystem, directory, NAME, file.view());
}

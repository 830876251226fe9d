import type { Random } from '@metad/foundation';
import type { SimulatedDisk } from '../../simulated-disk.js';

/**
 * Damages a node's log with a flipped bit or a misdirected write. The node detects the damage at
 * its next start. Returns the names of the injected faults.
 *
 * The newest written segment is never damaged, because recovery could mistake damage there for an
 * interrupted write, which the crash faults already test. Half of the calls damage the last records
 * of the preceding segment.
 */
export function corruptLogSegment(
  disk: SimulatedDisk,
  random: Random,
  segmentBytes: number,
): readonly string[] {
  const endOf = (path: string): number =>
    disk
      .bytesOf(path)
      .subarray(0, segmentBytes)
      .findLastIndex((byte) => byte !== 0);
  const inLog = disk.paths().filter((path) => path.includes('/log/'));
  const written = inLog.filter((path) => endOf(path) >= 0);
  const segments = written.slice(0, -1).filter((path) => endOf(path) >= 256);
  const newest = random.below(2) > 0;
  const path = segments.at(newest ? -1 : random.below(Math.max(1, segments.length)));
  if (path === undefined) return [];
  const end = endOf(path);
  const at = newest ? end - random.below(200) : random.below(end);
  const isBit = random.below(2) > 0;
  if (isBit) disk.flipBit(path, at, random.below(8));
  else misdirect(disk, path, random.below(segmentBytes >> 9), at >> 9);
  const kind = isBit ? 'flippedBits' : 'misdirectedWrites';
  return newest ? ['newestRecordsHit', kind] : [kind];
}

/** Simulates a misdirected write by overwriting sector `to` with the contents of sector `from`. */
function misdirect(disk: SimulatedDisk, path: string, from: number, to: number): void {
  const bytes = disk.bytesOf(path);
  for (let at = 0; at < 512; at += 1) {
    const turned = (bytes[from * 512 + at] ?? 0) ^ (bytes[to * 512 + at] ?? 0);
    for (let bit = 0; bit < 8; bit += 1) {
      if ((turned >> bit) & 1) disk.flipBit(path, to * 512 + at, bit);
    }
  }
}

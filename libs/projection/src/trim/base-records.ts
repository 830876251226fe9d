import { crc32 } from 'node:zlib';
import type { StoredRecord } from '@metad/eventsourcing';
import { identityKey, identityOfRecord, type RecordIdentity } from './base-rows.js';

/** One `Map` of a million keys would stop the node for over 100 ms whenever it grows. */
const MAPS = 64;

/** A partition's records at the horizon, and which of them one trim has given their start row. */
export class BaseRecords {
  readonly all: StoredRecord[] = [];
  private readonly started: boolean[] = [];
  private readonly places = Array.from({ length: MAPS }, () => new Map<string, number>());

  add(record: StoredRecord): void {
    const key = identityKey(identityOfRecord(record));
    this.mapOf(key).set(key, this.all.length);
    this.all.push(record);
    this.started.push(false);
  }

  get(identity: RecordIdentity): StoredRecord | undefined {
    const place = this.placeOf(identity);
    return place === undefined ? undefined : this.all[place];
  }

  /** Returns false if the record is in the base, and this method has already been called for it. */
  start(identity: RecordIdentity): boolean {
    const place = this.placeOf(identity);
    if (place === undefined) return true;
    if (this.started[place] === true) return false;
    return (this.started[place] = true);
  }

  private placeOf(identity: RecordIdentity): number | undefined {
    const key = identityKey(identity);
    return this.mapOf(key).get(key);
  }

  private mapOf(key: string): Map<string, number> {
    return this.places[crc32(key) % MAPS] as Map<string, number>;
  }
}

import { appendFile, readFile, rename, writeFile } from 'node:fs/promises';
import { z } from 'zod';
import { describeFileError } from '@metad/settings/files/file-error.js';
import { UsageError } from '@metad/terminal/errors.js';
import { parseResponse, type MirroredKeyRevisions } from './key-source.js';
import { addressId, type RecordAddress, type RecordMapper } from './record-mapper.js';

/** A record that the mirror has written or is about to write. */
export interface MirroredRecord extends RecordAddress {
  /** The record's source keys, each with the revision that was copied. */
  readonly keys: readonly (readonly [key: string, revision: string])[];
  /** The fields that the mirror has set, and therefore removes when the source drops them. */
  readonly fields: readonly string[];
  /**
   * A salted hash of the last command that the mirror sent for this record. It is kept only if the stored
   * record does not show whether that command has been applied.
   */
  readonly sent?: string | undefined;
}

const revision = z.string().regex(/^\d+$/);
const headSchema = z.object({ version: z.literal([1, 2]), from: z.string() });
const keyLineSchema = z.tuple([z.string(), revision.nullable()]);
const recordLineSchema = z.object({
  remove: z.string(),
  key: z.record(z.string(), z.unknown()),
  keys: z.array(z.tuple([z.string(), revision])),
  fields: z.array(z.string()),
  sent: z.string().optional(),
});

/** Number of outdated lines that the file may always have before it is rewritten. */
const outdatedLinesMax = 10_000;

/**
 * The file in which `metactl mirror` notes which records are its own, so that it can remove them
 * after their keys were deleted. The file is never evidence of what a record holds.
 *
 * The first line identifies the source. In version 2, each later line is a `MirroredRecord`, which
 * has no keys if the record was removed. In version 1, each is a key and its revision or null.
 */
export class MirrorState implements MirroredKeyRevisions {
  readonly records = new Map<string, MirroredRecord>();
  private keys = 0;
  private unsaved: string[] = [];
  /** Number of lines in the file, or null if the next save must rewrite it. */
  private savedLines: number | null = null;

  private constructor(
    private readonly path: string,
    private readonly from: string,
  ) {}

  /** Reads the file without changing it. Throws if it was written for another source than `from`. */
  static async read(path: string, from: string, mapper: RecordMapper): Promise<MirrorState> {
    const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return '';
      throw new UsageError(`cannot read the state file ${path}: ${describeFileError(error)}`);
    });
    const state = new MirrorState(path, from);
    if (text === '') return state;
    const [first = '', ...lines] = text.split('\n');
    lines.pop(); // The last line is either empty or was cut short by a crash.
    const parse = <T>(schema: z.ZodType<T>, line: string, number: number): T => {
      const { data } = schema.safeParse(parseResponse(line));
      if (data !== undefined) return data;
      throw new UsageError(
        `line ${number} of ${path} is not part of a mirror's state file: delete the file if it is damaged, or choose another file with --state`,
      );
    };
    const head = parse(headSchema, first, 1);
    if (head.from !== from) {
      throw new UsageError(
        `the state file ${path} belongs to ${head.from}, not ${from}: choose another file with --state`,
      );
    }
    if (head.version === 1) {
      state.adoptKeys(new Map(lines.map((line, at) => parse(keyLineSchema, line, at + 2))), mapper);
    } else {
      for (const [at, line] of lines.entries()) state.apply(parse(recordLineSchema, line, at + 2));
    }
    return state;
  }

  get keyCount(): number {
    return this.keys;
  }

  *entries(): Iterable<readonly [key: string, revision: string]> {
    for (const { keys } of this.records.values()) yield* keys;
  }

  /** Notes a record. A record without keys is forgotten. */
  set(record: MirroredRecord): void {
    const line = JSON.stringify(record);
    const before = this.records.get(addressId(record));
    if (before === undefined ? record.keys.length === 0 : JSON.stringify(before) === line) return;
    this.apply(record);
    this.unsaved.push(`${line}\n`);
  }

  forget({ remove, key }: RecordAddress): void {
    this.set({ remove, key, keys: [], fields: [] });
  }

  async save(): Promise<void> {
    const { path, unsaved, savedLines, records } = this;
    this.unsaved = [];
    if (savedLines !== null && savedLines < 2 * records.size + outdatedLinesMax) {
      this.savedLines = savedLines + unsaved.length;
      if (unsaved.length > 0) await appendFile(path, unsaved.join(''));
      return;
    }
    const lines = [{ version: 2, from: this.from }, ...records.values()];
    const text = lines.map((line) => `${JSON.stringify(line)}\n`).join('');
    await writeFile(`${path}.new`, text, { flush: true });
    await rename(`${path}.new`, path);
    this.savedLines = lines.length;
  }

  private apply(record: MirroredRecord): void {
    const id = addressId(record);
    this.keys += record.keys.length - (this.records.get(id)?.keys.length ?? 0);
    if (record.keys.length === 0) this.records.delete(id);
    else this.records.set(id, record);
  }

  /** Version 1 did not store records, so the current rules determine the record of each key. */
  private adoptKeys(keys: ReadonlyMap<string, string | null>, mapper: RecordMapper): void {
    for (const [key, copied] of keys) {
      const address = mapper.addressOfKey(key);
      if (copied === null || address === null) continue;
      const others = this.records.get(addressId(address))?.keys ?? [];
      this.apply({ ...address, keys: [...others, [key, copied]], fields: [] });
    }
  }
}

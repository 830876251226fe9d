import { appendFile, mkdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { parseJson } from '@metad/foundation';
import {
  AuditChain,
  createAuditLogTruncationEvent,
  type AuditChainLink,
} from '@metad/diagnosis/audit/audit-chain.js';
import {
  AUDIT_EVENT_KINDS,
  type AuditEvent,
  type AuditEventKind,
} from '@metad/diagnosis/audit/audit-event.js';
import type { StoredAuditEvent } from '@metad/diagnosis/audit/audit-event.js';
import type { AuditQuery, AuditStore } from './audit-store.js';

/**
 * The state needed to append to the audit log: the newest hash of each hash chain, and the last row
 * ID.
 */
interface AuditLogTail {
  readonly chain: AuditChain;
  id: number;
}

/**
 * Stores audit events as JSON lines on a node without a database. When `audit.jsonl` reaches its
 * size limit, it is rotated to `audit.jsonl.1` and so on, and the oldest file is deleted.
 */
export class FileAuditStore implements AuditStore {
  /**
   * The cached last row ID and hashes of the audit file. Null until the file has been read. Reset
   * to null after a failed write, because part of that write may have reached the file.
   */
  private end: AuditLogTail | null = null;

  constructor(
    private readonly file: string,
    private readonly node: string,
    private readonly fileBytesMax: number,
    private readonly filesMax: number,
  ) {}

  async append(events: readonly AuditEvent[]): Promise<readonly StoredAuditEvent[]> {
    await mkdir(dirname(this.file), { recursive: true });
    const notes = await this.rotateIfFull(events[0]?.at ?? 0);
    return [...notes, ...(await this.write(events))];
  }

  async list({ before, limit, kind, actor }: AuditQuery): Promise<readonly StoredAuditEvent[]> {
    const found: StoredAuditEvent[] = [];
    for await (const event of this.newestFirst(0, before ?? Number.POSITIVE_INFINITY)) {
      if (kind !== null && event.kind !== kind) continue;
      if (actor !== null && ![event.actor, event.provedBy].includes(actor)) continue;
      found.push(event);
      if (found.length === limit) break;
    }
    return found;
  }

  async close(): Promise<void> {
    // There is nothing to close, because each append opens and closes the file.
  }

  private async write(events: readonly AuditEvent[]): Promise<StoredAuditEvent[]> {
    // Start on a new line, in case the file ends with a partially written line.
    const start = this.end === null ? '\n' : '';
    const end = this.end ?? (await this.storedEnd());
    this.end = null;
    const rows = events.map((event) => ({ id: (end.id += 1), ...end.chain.add(event) }));
    const lines = rows.map((row) => `${JSON.stringify(row)}\n`);
    await appendFile(this.file, `${start}${lines.join('')}`, { mode: 0o600 });
    this.end = end;
    return rows;
  }

  /**
   * Rotates the audit files if the current file is full. Before the oldest file is deleted, appends
   * events that record its last hashes, so that the remaining rows can still be verified.
   */
  private async rotateIfFull(at: number): Promise<StoredAuditEvent[]> {
    const size = await stat(this.file).then(
      (found) => found.size,
      () => 0,
    );
    if (size < this.fileBytesMax) return [];
    const oldest = this.filesMax - 1;
    const { ends } = await endsOf(this.newestFirst(oldest));
    const notes = await this.write(
      [...ends].map(([kind, last]) => createAuditLogTruncationEvent(kind, last, at)),
    );
    await rm(this.name(oldest), { force: true });
    for (let number = oldest - 1; number >= 0; number -= 1) {
      await rename(this.name(number), this.name(number + 1)).catch(ignoreAbsence);
    }
    return notes;
  }

  private async storedEnd(): Promise<AuditLogTail> {
    const { id, ends } = await endsOf(this.newestFirst());
    return { id, chain: new AuditChain(this.node, ends) };
  }

  /** Yields the rows with IDs below `before`, newest first. Skips lines that a crash truncated. */
  private async *newestFirst(
    from = 0,
    before = Number.POSITIVE_INFINITY,
  ): AsyncGenerator<StoredAuditEvent> {
    for (let number = from; number < this.filesMax; number += 1) {
      const text = await readFile(this.name(number), 'utf8').catch(ignoreAbsence);
      const lines = (text ?? '').split('\n');
      for (let line = lines.pop(); line !== undefined; line = lines.pop()) {
        if (Number(/^{"id":(\d+)/.exec(line)?.[1]) < before) yield* parsed(line);
      }
    }
  }

  private name(number: number): string {
    return number === 0 ? this.file : `${this.file}.${number}`;
  }
}

/**
 * Returns the highest audit row ID and, for each kind of event, the sequence number and hash of the
 * newest row.
 */
async function endsOf(newestFirst: AsyncIterable<StoredAuditEvent>) {
  const ends = new Map<AuditEventKind, AuditChainLink>();
  let newest = 0;
  for await (const { id, kind, place, hash } of newestFirst) {
    newest = Math.max(newest, id);
    if (place !== null && hash !== null && !ends.has(kind)) ends.set(kind, { place, hash });
    if (ends.size === AUDIT_EVENT_KINDS.length) break;
  }
  return { id: newest, ends };
}

/** Defaults for the fields that older releases did not write. */
const UNKNOWN = { provedBy: null, place: null, hash: null };

function parsed(line: string): StoredAuditEvent[] {
  try {
    return [{ ...UNKNOWN, ...(parseJson(line) as StoredAuditEvent) }];
  } catch {
    return [];
  }
}

function ignoreAbsence(error: NodeJS.ErrnoException): void {
  if (error.code !== 'ENOENT') throw error;
}

import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { formatAuditEvent, type StoredAuditEvent } from '@metad/diagnosis/audit/audit-event.js';
import { AuditLog } from './audit-log.js';
import { MetadError } from '@metad/contract';
import { ReadOnlyAdminOperation } from '../admin/admin-operation.js';

/** Maximum characters per page, which keeps a reply below NATS's default payload limit of 1 MiB. */
const pageCharsMax = 256 * 1024;

const listBody = z.strictObject({
  kind: z.enum(['administration', 'command', 'access']).optional(),
  actor: z.string().min(1).max(256).optional(),
  cursor: z
    .string()
    .regex(/^[1-9]\d{0,15}$/, 'must be a cursor returned with an earlier page of the audit log')
    .optional(),
  limit: z.int().min(1).max(1_000).default(100),
});

/** Reads the audit log of this node. */
@Injectable()
export class AuditOperations {
  constructor(private readonly audit: AuditLog) {}

  /** Returns one page, newest first. Its `cursor` selects the next page. */
  @ReadOnlyAdminOperation('audit.list', listBody, { isPrivate: true })
  async list({ kind, actor, cursor, limit }: z.infer<typeof listBody>): Promise<object> {
    const before = cursor === undefined ? null : Number(cursor);
    // Fetch one row more than requested, to find out whether there is a next page.
    const wanted = { before, limit: limit + 1, kind: kind ?? null, actor: actor ?? null };
    return pageOf(await read(() => this.audit.list(wanted)), limit);
  }
}

function pageOf(events: readonly StoredAuditEvent[], limit: number) {
  let chars = 0;
  const items: object[] = [];
  let last = 0;
  for (const event of events.slice(0, limit)) {
    const item = formatAuditEvent(event);
    chars += JSON.stringify(item).length;
    if (items.length > 0 && chars > pageCharsMax) break;
    items.push(item);
    last = event.id;
  }
  return { items, ...(items.length < events.length && { cursor: String(last) }) };
}

async function read<Result>(list: () => Promise<Result>): Promise<Result> {
  try {
    return await list();
  } catch (cause) {
    const message = 'cannot read the audit log: its database is unreachable';
    const error = new MetadError('RESTORING', message, { retryAfterMs: 1_000 });
    error.cause = cause;
    throw error;
  }
}

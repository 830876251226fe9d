import { readFileSync } from 'node:fs';
import { AUDIT_KINDS, type StoredAuditEvent } from '../../../audit/audit-event.js';
import { ChainCheck, type ChainVerdict } from '../../../audit/chain-check.js';
import { Degraded, UsageError } from '../../errors.js';
import { NODE, asking } from '../action.js';
import { text, whole } from '../flags.js';
import { field, fields, time, yielding, type Column, type Row } from '../output/table.js';
import { rowsByNode, rowsOf, type Session } from '../session/session.js';

const timeOf = ({ at }: Row): string => (typeof at === 'string' ? at : '');
const COLUMNS: readonly Column[] = [
  time('at'),
  field('node'),
  // Both names can share a column, because a client cannot claim a name that looks like an
  // authenticated identity.
  { title: 'by', of: ({ provedBy, actor }) => provedBy ?? actor },
  ...fields('action', 'namespace', 'outcome'),
  yielding(field('details')),
];

const FLAGS = {
  kind: text('<kind>', 'show only this kind of event: administration, command or access'),
  actor: text('<actor>', 'show only events of this actor (claimed or authenticated name)'),
  limit: whole('<n>', 'maximum number of events from each node (default: 100)', 1, 1_000),
  cursor: text('<cursor>', 'continue after a previous page; requires --node'),
  node: NODE,
};

/**
 * Lists audit events, newest first. Each node has its own audit log, so all nodes are asked unless
 * `--node` is given.
 */
export const listAuditEvents = asking(FLAGS, async (session, { node, kind, actor, limit, cursor }) => {
  const answers = await session.each(node, 'audit', 'list', { kind, actor, limit, cursor });
  const rows = rowsByNode(answers).map(({ error, ...row }): Row => ({ details: error, ...row }));
  rows.sort((a, b) => timeOf(b).localeCompare(timeOf(a)));
  session.printer.rows(rows, COLUMNS);
  const next = node === undefined ? undefined : answers[0]?.reply['cursor'];
  if (typeof next === 'string') session.printer.note(`to see the next page, add --cursor ${next}`);
});

const VERIFYING = {
  against: text('<file>', 'also compare with the saved JSON output of an earlier audit list or audit verify'),
  node: NODE,
};

/** Fields that identify a saved audit row: its node, chain, position and hash. */
type Known = Pick<ChainVerdict, 'kind' | 'place' | 'hash'> & { readonly node: string };

/** Reads the complete audit log of each node and recomputes its hash chains. */
export const verifyAuditLog = asking(VERIFYING, async (session, { node, against }) => {
  const known = against === undefined ? [] : knownIn(against);
  const verdicts: Row[] = [];
  for (const { node: each, error } of await session.each(node, 'audit', 'list', { limit: 1 })) {
    const read = (): Promise<Row[]> => chainsOf(session, each, known);
    const found = error === null ? await read() : [{ node: each, fault: error }];
    // Read again after a failure, because retention may have deleted the oldest rows during the
    // first read.
    verdicts.push(...(error === null && found.some(isFaulty) ? await read() : found));
  }
  const columns = fields('node', 'kind', 'rows', 'place');
  session.printer.rows(verdicts, [...columns, yielding(field('hash')), field('fault')]);
  if (verdicts.some(isFaulty))
    throw new Degraded('audit verification failed: the audit log was modified or could not be read');
  session.printer.note('the audit hash chains are intact');
});

const isFaulty = ({ fault }: Row): boolean => fault !== null;

async function chainsOf(session: Session, node: string, known: readonly Known[]): Promise<Row[]> {
  const checks = AUDIT_KINDS.map((kind) => {
    const own = known.filter((link) => link.node === node && link.kind === kind);
    return new ChainCheck(node, kind, new Map(own.map(({ place, hash }) => [place, hash])));
  });
  let cursor: unknown;
  do {
    const page = await session.admin(node, 'audit', 'list', { limit: 1_000, cursor });
    for (const row of rowsOf(page)) {
      const event = { place: null, hash: null, ...row, at: Date.parse(String(row['at'])) };
      for (const check of checks) check.take(event as unknown as StoredAuditEvent);
    }
    cursor = page['cursor'];
  } while (cursor !== undefined);
  return checks.map((check) => ({ node, ...check.end() }));
}

/**
 * Reads saved audit rows from a file that holds either a JSON array or one JSON object per line.
 */
function knownIn(file: string): readonly Known[] {
  try {
    const told = readFileSync(file, 'utf8').trim();
    const links = JSON.parse(
      told.startsWith('[') ? told : `[${told.split('\n').join(',')}]`,
    ) as Known[];
    if (links.every(({ place, hash }) => place >= 0 && typeof hash === 'string')) return links;
  } catch (error) {
    throw new UsageError(`${file}: ${(error as Error).message}`);
  }
  throw new UsageError(`${file} does not contain audit rows: each row needs "place" and "hash"`);
}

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
  // Nobody can claim a name that looks proved.
  { title: 'by', of: ({ provedBy, actor }) => provedBy ?? actor },
  ...fields('action', 'namespace', 'outcome'),
  yielding(field('details')),
];

const FLAGS = {
  kind: text('<kind>', 'administration, command or access'),
  actor: text('<actor>', 'of this one only, as claimed or as proved'),
  limit: whole('<n>', 'at most so many from each node (default 100)', 1, 1_000),
  cursor: text('<cursor>', 'go on behind a page; needs --node'),
  node: NODE,
};

/** Each node keeps what it saw itself: without `--node` all are asked, newest first. */
export const list = asking(FLAGS, async (session, { node, kind, actor, limit, cursor }) => {
  const answers = await session.each(node, 'audit', 'list', { kind, actor, limit, cursor });
  const rows = rowsByNode(answers).map(({ error, ...row }): Row => ({ details: error, ...row }));
  rows.sort((a, b) => timeOf(b).localeCompare(timeOf(a)));
  session.printer.rows(rows, COLUMNS);
  const next = node === undefined ? undefined : answers[0]?.reply['cursor'];
  if (typeof next === 'string') session.printer.note(`more with --cursor ${next}`);
});

const VERIFYING = {
  against: text('<file>', 'JSON of rows, or of an earlier verify, that was kept elsewhere'),
  node: NODE,
};

/** What of a row is enough to know it again. */
type Known = Pick<ChainVerdict, 'kind' | 'place' | 'hash'> & { readonly node: string };

/** Reads all that nodes have kept, and computes each hash anew. */
export const verify = asking(VERIFYING, async (session, { node, against }) => {
  const known = against === undefined ? [] : knownIn(against);
  const verdicts: Row[] = [];
  for (const { node: each, error } of await session.each(node, 'audit', 'list', { limit: 1 })) {
    const read = (): Promise<Row[]> => chainsOf(session, each, known);
    const found = error === null ? await read() : [{ node: each, fault: error }];
    // The oldest rows may have gone, as they do, while the others were read.
    verdicts.push(...(error === null && found.some(isFaulty) ? await read() : found));
  }
  const columns = fields('node', 'kind', 'rows', 'place');
  session.printer.rows(verdicts, [...columns, yielding(field('hash')), field('fault')]);
  if (verdicts.some(isFaulty))
    throw new Degraded('the audit is not, or not known to be, as it was written');
  session.printer.note('the chains are whole');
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

/** A list, or a line for each. */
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
  throw new UsageError(`${file} holds something else than rows of the audit`);
}

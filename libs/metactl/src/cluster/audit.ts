import { parseJson } from '@metad/foundation';
import { FILE_BYTES_MAX, lineAt, readTextFile } from '@metad/settings/files/text-file.js';
import { AUDIT_EVENT_KINDS, type StoredAuditEvent } from '@metad/diagnosis/audit/audit-event.js';
import {
  AuditChainVerifier,
  type AuditChainVerification,
} from '@metad/diagnosis/audit/audit-chain-verifier.js';
import { CheckFailedError, UsageError } from '@metad/terminal/errors.js';
import { NODE_FLAG, subcommandWithRequestTimeout } from '../action.js';
import { stringFlag, integerFlag } from '../flags.js';
import {
  fieldColumn,
  fieldColumns,
  timeColumn,
  markColumnToTruncateFirst,
  type OutputTableColumn,
  type OutputTableRow,
} from '../output/table.js';
import {
  nodeRepliesToTableRows,
  replyItemsToTableRows,
  type MetactlSession,
} from '../session/metactl-session.js';

const timeOf = ({ at }: OutputTableRow): string => (typeof at === 'string' ? at : '');
const COLUMNS: readonly OutputTableColumn[] = [
  timeColumn('at'),
  fieldColumn('node'),
  // One column shows the authenticated identity or, if there is none, the actor name that the
  // client supplied. The two cannot be confused, because the server rejects actor names that look
  // like authenticated identities.
  { title: 'by', of: ({ provedBy, actor }) => provedBy ?? actor },
  ...fieldColumns('action', 'namespace', 'outcome'),
  markColumnToTruncateFirst(fieldColumn('details')),
];

const FLAGS = {
  kind: stringFlag('<kind>', 'show only this kind of event: administration, command or access'),
  actor: stringFlag('<actor>', 'show only events of this actor (claimed or authenticated name)'),
  limit: integerFlag('<n>', 'maximum number of events from each node (default: 100)', 1, 1_000),
  cursor: stringFlag('<cursor>', 'continue after a previous page; requires --node'),
  node: NODE_FLAG,
};

/**
 * Lists audit events, newest first. Each node has its own audit log, so all nodes are asked unless
 * `--node` is given.
 */
export const listAuditEvents = subcommandWithRequestTimeout(
  FLAGS,
  async (session, { node, kind, actor, limit, cursor }) => {
    const answers = await session.each(node, 'audit', 'list', { kind, actor, limit, cursor });
    const rows = nodeRepliesToTableRows(answers).map(({ error, ...row }): OutputTableRow => ({
      details: error,
      ...row,
    }));
    rows.sort((a, b) => timeOf(b).localeCompare(timeOf(a)));
    session.printer.rows(rows, COLUMNS);
    const next = node === undefined ? undefined : answers[0]?.reply['cursor'];
    if (typeof next === 'string')
      session.printer.note(`to see the next page, add --cursor ${next}`);
  },
);

const VERIFYING = {
  against: stringFlag(
    '<file>',
    'also compare with the saved JSON output of an earlier audit list or audit verify',
  ),
  node: NODE_FLAG,
};

/**
 * Fields of an audit event saved from earlier output: the node, the event category (each has its
 * own hash chain), the position in the chain, and the hash.
 */
type SavedAuditRow = Pick<AuditChainVerification, 'kind' | 'place' | 'hash'> & {
  readonly node: string;
};

/** Reads the complete audit log of each node and recomputes its hash chains. */
export const verifyAuditLog = subcommandWithRequestTimeout(
  VERIFYING,
  async (session, { node, against }) => {
    const known = against === undefined ? [] : readSavedRows(against);
    const verdicts: OutputTableRow[] = [];
    for (const { node: each, error } of await session.each(node, 'audit', 'list', { limit: 1 })) {
      const read = (): Promise<OutputTableRow[]> => verifyChains(session, each, known);
      const found = error === null ? await read() : [{ node: each, fault: error }];
      // Repeat a failed verification once. The node may have deleted its oldest audit rows during the
      // first read, which would look like a broken hash chain.
      verdicts.push(...(error === null && found.some(isFaulty) ? await read() : found));
    }
    const columns = fieldColumns('node', 'kind', 'rows', 'place');
    session.printer.rows(verdicts, [
      ...columns,
      markColumnToTruncateFirst(fieldColumn('hash')),
      fieldColumn('fault'),
    ]);
    const gaps = verdicts.flatMap(describeGaps);
    for (const gap of gaps) session.printer.note(gap);
    if (verdicts.some(isFaulty))
      throw new CheckFailedError(
        'audit verification failed: the audit log was modified or could not be read',
      );
    session.printer.note(
      `the audit hash chains are intact${gaps.length > 0 ? ', apart from these gaps' : ''}`,
    );
  },
);

const describeGaps = ({ node, kind, gaps }: OutputTableRow): string[] =>
  ((gaps as AuditChainVerification['gaps']) ?? []).map(
    ({ from, to }) =>
      `gap: the ${String(kind)} chain of ${String(node)} lacks places ${from} to ${to}, which were missing after a failover, restart or restore of the database`,
  );

const isFaulty = ({ fault }: OutputTableRow): boolean => fault !== null;

async function verifyChains(
  session: MetactlSession,
  node: string,
  known: readonly SavedAuditRow[],
): Promise<OutputTableRow[]> {
  const checks = AUDIT_EVENT_KINDS.map((kind) => {
    const own = known.filter((link) => link.node === node && link.kind === kind);
    return new AuditChainVerifier(node, kind, new Map(own.map(({ place, hash }) => [place, hash])));
  });
  let cursor: unknown;
  do {
    const page = await session.admin(node, 'audit', 'list', { limit: 1_000, cursor });
    for (const row of replyItemsToTableRows(page)) {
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
function readSavedRows(file: string): readonly SavedAuditRow[] {
  try {
    const content = readTextFile(file, FILE_BYTES_MAX.auditRows);
    const links = /^\s*\[/.test(content)
      ? (parseJson(content) as SavedAuditRow[])
      : parseRowLines(content);
    if (links.every(({ place, hash }) => place >= 0 && typeof hash === 'string')) return links;
  } catch (error) {
    throw new UsageError(`${file}: ${(error as Error).message}`);
  }
  throw new UsageError(`${file} does not contain audit rows: each row needs "place" and "hash"`);
}

/** Parses one row per line, and keeps only the fields that are compared. */
function parseRowLines(content: string): SavedAuditRow[] {
  return Array.from(content.matchAll(/\S[^\n]*/g), ({ 0: line, index }) => {
    try {
      const { node, kind, place, hash } = parseJson(line) as SavedAuditRow;
      return { node, kind, place, hash };
    } catch {
      throw new Error(`line ${lineAt(content, index)} is not a JSON object`);
    }
  });
}

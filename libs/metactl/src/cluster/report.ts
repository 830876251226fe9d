import { Readable } from 'node:stream';
import { NoRespondersError } from '@metad/terminal/errors.js';
import { readPackageVersion } from '@metad/terminal/version.js';
import { subcommandWithRequestTimeout } from '../action.js';
import { stringFlag } from '../flags.js';
import { writeExportFile } from '../records/export-output.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { collectReportContent } from './report-content.js';
import { describeRequestFailure, ReportRequester } from './report-requester.js';

/**
 * Implements `metactl cluster report`, which describes the cluster for somebody who helps with a
 * problem. A degraded cluster is no error. If no node answers, the report says so, and the command
 * fails after it has written the report.
 */
export const writeClusterReport = subcommandWithRequestTimeout(
  { file: stringFlag('<path>', 'file to write (default: stdout)') },
  async (session, { file }) => {
    const { printer } = session;
    const createdAt = new Date().toISOString();
    const requester = new ReportRequester(session);
    const { missing } = requester;
    const members = await findMembers(session).catch((error: Error) => error);
    if (members instanceof Error) {
      const cause = describeRequestFailure(members);
      missing.push({ node: '_any', operation: 'partition.describe', cause });
    }
    const content = members instanceof Error ? {} : await collectReportContent(requester, members);
    const metactl = { version: readPackageVersion(), nodeJs: process.versions.node };
    const report = { format: 1, createdAt, metactl, missing, ...content };
    if (file === undefined) printer.value(report);
    else {
      await writeExportFile(file, Readable.from([printer.formatValue(report)]));
      printer.note(`wrote ${file}`);
    }
    if (members instanceof Error) throw members;
    const nodes = [...new Set(missing.map(({ node }) => node))].sort().join(', ');
    if (missing.length > 0)
      printer.note(`some requests to ${nodes} have failed; the report lists them under "missing"`);
  },
);

/** A node that is not ready answers only to its name, and knows no members before it has joined. */
async function findMembers(session: MetactlSession): Promise<readonly string[]> {
  try {
    return await session.nodes();
  } catch (error) {
    if (!(error instanceof NoRespondersError)) throw error;
    const node = await session.findAnyNode().catch(() => Promise.reject(error));
    const members = await session.nodes(node).catch(() => []);
    if (members.length > 0) return members;
    const settings = await session.admin(node, 'node', 'settings').catch(() => null);
    const initial = settings?.items.find(({ variable }) => variable === 'METAD_MEMBERS')?.value;
    return [...new Set([node, ...(initial?.split(',') ?? []).map((name) => name.trim())])].sort();
  }
}

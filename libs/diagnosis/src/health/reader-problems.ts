import type { ReaderStatus } from '@metad/contract';
import type { NodeReport } from '@metad/contract/node-report';
import { formatDuration } from '@metad/foundation';
import type { AdminRequester } from './findings.js';

const behindMsMax = 30_000;
/** Maximum number of readers that the warning names. */
const namedMax = 5;

export const isLateReader = ({ behindMs }: ReaderStatus): boolean => behindMs > behindMsMax;

/**
 * Warns of the named readers that stay behind or missing. The nodes' reports only count them,
 * because their names are private. A requester that cannot list them still gets the count.
 *
 * The warning begins after 30 seconds.
 */
export async function findReaderWarnings(
  requester: AdminRequester,
  reports: readonly NodeReport[],
): Promise<string[]> {
  const reporter = reports.find(({ facts }) => facts.lateReaders > 0);
  if (reporter === undefined) return [];
  const count = reports.reduce((sum, { facts }) => sum + facts.lateReaders, 0);
  const subject = count === 1 ? '1 named reader has' : `${count} named readers have`;
  const warning = `${subject} been behind or missing for over ${formatDuration(behindMsMax)}`;
  if (requester.isForReaders) return [warning];
  const list = await requester.admin(reporter.node, 'reader', 'list').catch(() => null);
  const names = (list?.items ?? []).filter(isLateReader).slice(0, namedMax).map(describeReader);
  const named = names.length === 0 ? '' : `: ${names.join(', ')}`;
  const hint = names.length < count ? ' (see metactl reader list -n _all)' : '';
  return [`${warning}${named}${hint}`];
}

const describeReader = ({ reader, instance, kind, namespace, state }: ReaderStatus): string =>
  `${reader} ${instance} of ${kind} in ${namespace} is ${state}`;

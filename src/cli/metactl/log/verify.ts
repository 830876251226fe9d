import { DirectoryError, UnknownLogFormat, verifyDirectory } from '@metad/raft';
import { offline } from '../action.js';
import { Degraded, UsageError } from '../../errors.js';
import { text } from '../flags.js';
import type { Printer } from '../output/printer.js';
import { field } from '../output/table.js';
import { explained } from './explained.js';
import { withIdentity, type WholeVerdict } from './verify-identity.js';

const PARTITION_COLUMNS = [
  field('partition'),
  field('state'),
  ...['first', 'last', 'snapshot'].map((name) => field(name, `${name}Index`)),
  field('hard state', 'hardState'),
  field('reason'),
];

const FLAGS = {
  cluster: text('<name>', 'fail unless the directory belongs to this cluster'),
  node: text('<name>', 'fail unless the directory belongs to this node'),
};

/**
 * `metactl log verify data/n1` checks a data directory. It exits with code 7 if data is damaged,
 * and with code 1 if the node would reject the directory or initialize it as new.
 */
export const verifyLog = offline(FLAGS, async (printer, { cluster, node }, directory = '') => {
  const owner = { ...(cluster !== undefined && { cluster }), ...(node !== undefined && { node }) };
  const verdict = await verifyDirectory({ directory, ...owner })
    .then((found) => withIdentity(found, directory))
    .catch((fault: unknown) => {
      if (printer.format !== 'table') printRefusal(printer, fault);
      throw explained(fault);
    });
  if (printer.format !== 'table') printer.value(verdict);
  else printVerdict(printer, verdict);
  const { refused, reason, sound } = verdict;
  if (refused !== null) throw new UsageError(reason ?? refused);
  if (!sound) throw new Degraded(`the data in ${directory} is damaged`);
});

function printVerdict(printer: Printer, verdict: WholeVerdict): void {
  const { cluster, node, sound, identity, records, segments, snapshots, archive } = verdict;
  const files = { snapshots: snapshots.length, archive: archive.length };
  const about = { cluster, node, sound, identity, records, segments: segments.length };
  printer.record({ ...about, ...files });
  printer.text('');
  printer.rows(
    verdict.partitions.map((each) => ({ ...each })),
    PARTITION_COLUMNS,
  );
  for (const finding of verdict.findings) printer.text(`found: ${finding}`);
  for (const action of verdict.actions) printer.text(`a start would: ${action}`);
  for (const step of verdict.advice) printer.text(`to do: ${step}`);
}

/**
 * Prints JSON or YAML output for a directory that the node would reject, with the result fields
 * that are known.
 */
function printRefusal(printer: Printer, fault: unknown): void {
  const isOtherFormat = fault instanceof UnknownLogFormat;
  if (!isOtherFormat && !(fault instanceof DirectoryError)) return;
  const refused = isOtherFormat ? 'OTHER_FORMAT' : fault.code;
  printer.value({ sound: false, refused, reason: fault.message });
}

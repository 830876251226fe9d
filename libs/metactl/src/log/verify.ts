import { DirectoryError, UnknownLogFormat, verifyDirectory } from '@metad/raft';
import { offlineSubcommand } from '../action.js';
import { CheckFailedError, UsageError } from '@metad/terminal/errors.js';
import { stringFlag } from '../flags.js';
import type { Printer } from '../output/printer.js';
import { fieldColumn } from '../output/table.js';
import { directoryErrorToUsageError } from './directory-errors.js';
import { verifyDataDirectoryIdentity, type DataDirectoryReport } from './verify-identity.js';

const PARTITION_COLUMNS = [
  fieldColumn('partition'),
  fieldColumn('state'),
  ...['first', 'last', 'snapshot'].map((name) => fieldColumn(name, `${name}Index`)),
  fieldColumn('hard state', 'hardState'),
  fieldColumn('reason'),
];

const FLAGS = {
  cluster: stringFlag('<name>', 'fail unless the data directory belongs to this cluster'),
  node: stringFlag('<name>', 'fail unless the data directory belongs to this node'),
};

/**
 * `metactl log verify data/n1` checks a data directory. It exits with code 7 if data is damaged,
 * and with code 1 if the node would reject the directory or initialize it as new.
 */
export const verifyLog = offlineSubcommand(
  FLAGS,
  async (printer, { cluster, node }, directory = '') => {
    const owner = {
      ...(cluster !== undefined && { cluster }),
      ...(node !== undefined && { node }),
    };
    const verdict = await verifyDirectory({ directory, ...owner })
      .then((found) => verifyDataDirectoryIdentity(found, directory))
      .catch((fault: unknown) => {
        if (printer.format !== 'table') printRefusal(printer, fault);
        throw directoryErrorToUsageError(fault);
      });
    if (printer.format !== 'table') printer.value(verdict);
    else printVerdict(printer, verdict);
    const { refused, reason, sound } = verdict;
    if (refused !== null) throw new UsageError(reason ?? refused);
    if (!sound) throw new CheckFailedError(`the data in ${directory} is damaged`);
  },
);

function printVerdict(printer: Printer, verdict: DataDirectoryReport): void {
  const { cluster, node, sound, identity, records, segments, snapshots, archive } = verdict;
  const files = { snapshots: snapshots.length, archive: archive.length };
  const about = { cluster, node, sound, identity, records, segments: segments.length };
  printer.record({ ...about, ...files });
  printer.text('');
  printer.rows(
    verdict.partitions.map((each) => ({ ...each })),
    PARTITION_COLUMNS,
  );
  if (verdict.deletedPartitions.length > 0) {
    printer.text(`partitions whose replica was deleted: ${verdict.deletedPartitions.join(', ')}`);
  }
  for (const finding of verdict.findings) printer.text(`found: ${finding}`);
  for (const action of verdict.actions) printer.text(`a start would: ${action}`);
  for (const step of verdict.advice) printer.text(`to do: ${step}`);
}

/**
 * Prints, as JSON or YAML, the error code and reason for which a node would refuse to start with
 * this data directory.
 */
function printRefusal(printer: Printer, fault: unknown): void {
  const isOtherFormat = fault instanceof UnknownLogFormat;
  if (!isOtherFormat && !(fault instanceof DirectoryError)) return;
  const refused = isOtherFormat ? 'OTHER_FORMAT' : fault.code;
  printer.value({ sound: false, refused, reason: fault.message });
}

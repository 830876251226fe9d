import type { MemberKeys } from '@metad/contract';
import { CheckFailedError } from '@metad/terminal/errors.js';
import { subcommandWithRequestTimeout, timeoutOf } from '../action.js';
import { integerFlag } from '../flags.js';
import { ProgressBar } from '@metad/terminal/progress-bar.js';
import { fieldColumns } from '../output/table.js';
import { findMissingKeys, formatValueCount } from '@metad/diagnosis/health/field-key-problems.js';
import { countValues } from './key-usage.js';
import { rotateSecrets, type RotationOptions } from './rotation.js';
import { connectSecretCluster } from './secret-cluster.js';

/** The default timeout, which outlasts an election and an activation's wait for older commands. */
const timeoutMsDefault = 60_000;

export const showSecretStatus = subcommandWithRequestTimeout(
  {},
  async (session, flags) => {
    const { printer } = session;
    const cluster = connectSecretCluster(session, timeoutOf(flags));
    const status = await cluster.status();
    const { active, members } = status;
    // The keys are printed first, because the user may lack the permission to scan the records.
    if (printer.format === 'table') printer.rows(members.map(toMemberRow));
    const progress = new ProgressBar('reading', 'records');
    const counts = await countValues(cluster, (done) => progress.update(done, Infinity)).finally(
      () => progress.erase(),
    );
    const ids = new Set([...members.flatMap(({ keys }) => keys ?? []), ...counts.keys()]);
    if (active !== null) ids.add(active);
    const keys = [...ids].map((key) => ({
      key,
      active: key === active,
      values: counts.get(key) ?? 0,
    }));
    const faults = [
      ...members.filter((one) => one.keys === null).map(({ node }) => `${node} does not answer`),
      ...findMissingKeys(status, counts),
    ];
    if (printer.format !== 'table') {
      printer.value({ ok: faults.length === 0, active, members, keys, faults });
    } else if (keys.length > 0) {
      printer.text('');
      printer.rows(keys.map((row) => ({ ...row, active: row.active ? 'yes' : 'no' })));
    }
    if (active === null) printer.note('no key is active');
    if (faults.length > 0) throw new CheckFailedError(faults.join('; '));
  },
  timeoutMsDefault,
);

const toMemberRow = ({ node, keys, fileError }: MemberKeys) => ({
  node,
  keys: keys === null ? 'no answer' : keys.join(' ') || 'none',
  ...(fileError !== undefined && { error: fileError }),
});

export const rotateSecretKey = subcommandWithRequestTimeout(
  { concurrency: integerFlag('<n>', 'maximum number of patches in flight', 1, 4_096) },
  async (session, flags) => {
    const { printer } = session;
    const { active, changed } = await session.admin('_any', 'secret', 'activate');
    printer.note(changed ? `activated the key ${active}` : `the key ${active} is already active`);
    const progress = new RotationProgress();
    const { rotated, remaining, skipped } = await rotateSecrets(
      connectSecretCluster(session, timeoutOf(flags)),
      { activeKey: active, concurrency: flags.concurrency, onProgress: progress.update },
    ).finally(() => progress.erase());
    const isUnchanged = !changed && rotated === 0 && remaining === 0;
    const explanation = `Nothing changed: the key ${active} is the last in the key file, and already sealed all current values. To rotate, put a new key on the last line of that file on every node.`;
    if (printer.format !== 'table') {
      printer.value({ ok: remaining === 0, active, changed, rotated, remaining, skipped });
      if (isUnchanged) printer.note(explanation);
    } else if (isUnchanged) {
      printer.text(explanation);
    } else {
      if (skipped.length > 0)
        printer.rows(skipped, fieldColumns('namespace', 'kind', 'id', 'field', 'key', 'reason'));
      const result = remaining === 0 ? ` The key ${active} now seals all current values.` : '';
      printer.text(`Rotated ${formatValueCount(rotated)}.${result}`);
    }
    if (remaining === 0) return;
    const listed = skipped.length < remaining ? ` (${skipped.length} are listed)` : '';
    throw new CheckFailedError(
      `older keys still seal ${formatValueCount(remaining)}${listed}; remove the cause or overwrite the values, and run metactl secret rotate again`,
    );
  },
  timeoutMsDefault,
);

/** Begins a new progress bar for each scan and for its patches, so that each has its own rate. */
class RotationProgress {
  private title = '';
  private bar: ProgressBar | null = null;

  readonly update: RotationOptions['onProgress'] = (kind, records, total) => {
    const title = `${total === Infinity ? 'reading' : 'rotating'} ${kind}`;
    if (title !== this.title) [this.title, this.bar] = [title, new ProgressBar(title, 'records')];
    this.bar?.update(records, total);
  };

  erase(): void {
    this.bar?.erase();
  }
}

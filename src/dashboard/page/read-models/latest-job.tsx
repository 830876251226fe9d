import type { ReadModelJobReport, ReadModelShowReply } from '@metad/contract';
import { runAdminOperation } from '../data/api.js';
import { errorMessageForDisplay } from '../dialogs/dialog.js';
import { UNKNOWN_VALUE_TEXT } from '../parts/format.js';
import { StatusBadge } from '../parts/parts.js';
import { usePolledResult } from '../records/use-answer.js';
import { describeOutcome, type ListedModel } from './model-labels.js';

/** Renders the result of a running version's latest job. The list lacks it, so an instance is asked. */
export function LatestJob({ namespace, name, id }: ListedModel) {
  const { answer } = usePolledResult(
    () =>
      // An error would end the polling, but an instance is often silent only while it is replaced.
      runAdminOperation<ReadModelShowReply>('_any', 'read-model', 'show', {
        namespace,
        name,
        id,
      }).catch(errorMessageForDisplay),
    [],
  );
  if (typeof answer === 'string') return <span class="sub">Unknown: {answer}</span>;
  if (answer?.job !== null || answer.outcome === null) return <>{UNKNOWN_VALUE_TEXT}</>;
  const [label, explanation] = describeOutcome(answer.outcome);
  const { report } = answer.outcome;
  return (
    <>
      <StatusBadge is={label} />
      <span class="sub">{explanation}</span>
      {report !== null && <Examples {...report} />}
    </>
  );
}

function Examples({ firstDifferences, firstSkipped, outsideTables = [] }: ReadModelJobReport) {
  const rows = firstDifferences.map(
    ({ table, key, type, columns }) =>
      `${table} ${key}: ${type}${columns.length > 0 ? ` (${columns.join(', ')})` : ''}`,
  );
  const skipped = firstSkipped.map(({ record, records = record && [record], message }) =>
    records === null
      ? message
      : `${records.map(({ kind, id }) => `${kind} ${id}`).join(', ')}: ${message}`,
  );
  return (
    <>
      <ExampleList title="First rows" lines={rows} />
      <ExampleList title="First skipped entries" lines={skipped} />
      <ExampleList title="Changed tables outside the schema" lines={outsideTables} />
    </>
  );
}

const ExampleList = ({ title, lines }: { title: string; lines: readonly string[] }) =>
  lines.length === 0 ? null : (
    <details class="sub">
      <summary>{title}</summary>
      <ul class="long-value examples">
        {lines.map((line) => (
          <li>{line}</li>
        ))}
      </ul>
    </details>
  );

import type { JobSummary } from '@metad/contract/node-report';
import { pluralize } from '../parts/format.js';

/** Lists the administrator's indexes that a job could not keep, with their causes and statements. */
export function LostIndexes({ jobId, lostIndexes, lostIndexCount }: JobSummary) {
  if (lostIndexCount === 0) return null;
  return (
    <details class="lost-indexes small">
      <summary>{pluralize(lostIndexCount, 'index', 'indexes')} not kept</summary>
      {lostIndexes.map(({ name, statement, cause }) => (
        <p key={name}>
          <b>{name}</b>: {cause}
          <code>{statement}</code>
        </p>
      ))}
      <p class="muted">
        <code>metactl job show {jobId}</code> prints the complete report.
      </p>
    </details>
  );
}

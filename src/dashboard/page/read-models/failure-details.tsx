import type { ReadModelFailure } from '@metad/contract';
import { NAMESPACE_ERASURE_KIND } from '@metad/contract/status';
import { formatDateTime } from '../parts/format.js';
import { TruncatedText } from '../parts/parts.js';
import { recordSearchToUrlFragment } from '../records/record-address.js';

interface FailureParts {
  readonly namespace: string;
  readonly failure: ReadModelFailure;
}

/** Renders the error of a read model, with a link to the record for which its handler fails. */
export const FailureDetails = ({
  namespace: home,
  failure: { message, time, record, records, namespace = home },
}: FailureParts) => (
  <div class="model-failure">
    <p class="small">
      Failing since <time>{formatDateTime(time)}</time>
      {record?.kind === NAMESPACE_ERASURE_KIND && ` at the erasure of namespace ${record.id}`}
      {record !== null && record.kind !== NAMESPACE_ERASURE_KIND && (
        <>
          {` at the ${record.kind} `}
          <a href={recordSearchToUrlFragment({ ...record, namespace })}>
            <TruncatedText text={record.id} />
          </a>
          {namespace !== home && ` in ${namespace}`}
        </>
      )}
    </p>
    <samp class="long-value">{message}</samp>
    {records && (
      <p class="small long-value">
        Its command changes {records.map(({ kind, id }) => `${kind} ${id}`).join(', ')}.
      </p>
    )}
  </div>
);

import type { KindDeclaration } from '@metad/kinds';
import { formatTotal } from '../parts/format.js';
import { PageSection, TruncatedText } from '../parts/parts.js';
import { loadChildKinds } from './kinds.js';
import { browseRecords, countRecords } from './lookup.js';
import { recordSearchToUrlFragment, type RecordSearch } from './record-address.js';
import { childrenOf, parentOf } from './relations.js';
import { useAsyncResult } from './use-answer.js';

/** Number of children of each kind that are linked one by one. */
const childrenShown = 5;

interface RelatedRecordsProps {
  readonly kind: KindDeclaration;
  readonly namespace: string;
  readonly id: string;
}

/** Links to a record's parent and to its children. Renders nothing if the kind has neither. */
export function RelatedRecords({ kind, namespace, id }: RelatedRecordsProps) {
  const { answer: childKinds = [], fault } = useAsyncResult(() => loadChildKinds(kind), [kind]);
  const parent = parentOf(kind, namespace, id);
  if (parent === null && childKinds.length === 0 && fault === undefined) return null;
  return (
    <PageSection title="Related records">
      <dl class="panel facts related">
        {parent && <Relation title={`Parent: ${parent.kind}`} search={parent} />}
        {childKinds.map((child) => (
          <Relation
            key={child.kind}
            title={`Children: ${child.kind}`}
            search={childrenOf(child, namespace, id)}
          />
        ))}
      </dl>
      {fault && <p class="muted small">The kinds of the children are unknown: {fault}</p>}
    </PageSection>
  );
}

const Relation = ({ title, search }: { title: string; search: RecordSearch | null }) => (
  <div>
    <dt>{title}</dt>
    <dd>
      {search === null ? (
        <span class="muted">The kind has no index on the key of its parent.</span>
      ) : search.id === '' ? (
        <ListLinks search={search} />
      ) : (
        <RecordLink search={search} />
      )}
    </dd>
  </div>
);

/** Links to one record, or says that the record does not exist. */
function RecordLink({ search }: { readonly search: RecordSearch }) {
  // Among the ids that begin with the wanted id, the wanted id is listed first.
  const { answer } = useAsyncResult(
    () => browseRecords({ ...search, beginning: search.id }, undefined, 1),
    [recordSearchToUrlFragment(search)],
  );
  const [first] = answer?.items ?? [];
  const text = <TruncatedText text={search.id} />;
  if (answer !== undefined && (first === undefined || (first['id'] ?? search.id) !== search.id)) {
    return <span class="muted">{text} does not exist</span>;
  }
  return <a href={recordSearchToUrlFragment(search)}>{text}</a>;
}

/** Links to the first records that a search finds, and to the whole list. */
function ListLinks({ search }: { readonly search: RecordSearch }) {
  const address = recordSearchToUrlFragment(search);
  const { answer } = useAsyncResult(
    () => Promise.all([browseRecords(search, undefined, childrenShown), countRecords(search)]),
    [address],
  );
  if (answer === undefined) return <a href={address}>Show all</a>;
  const [{ items }, total] = answer;
  if (items.length === 0) return <span class="muted">None</span>;
  return (
    <ul>
      {items.map(({ id }) => (
        <li key={id}>
          <a href={recordSearchToUrlFragment({ ...search, id: String(id) })}>
            <TruncatedText text={String(id)} />
          </a>
        </li>
      ))}
      <li>
        <a class="all" href={address}>
          Show all {formatTotal(total)}
        </a>
      </li>
    </ul>
  );
}

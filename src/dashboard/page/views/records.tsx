import type { KindDeclaration } from '@metad/kinds';
import { EmptyState, ErrorBanner, Heading, LoadingIndicator } from '../parts/parts.js';
import { StalenessNote } from '../records/age.js';
import { RecordBrowser } from '../records/browse.js';
import { findRecord } from '../records/lookup.js';
import { RecordKindTable } from '../records/kind-table.js';
import { fetchRecordKinds, findBuiltInKind, loadKindDeclaration } from '../records/kinds.js';
import { RecordActions } from '../records/record-actions.js';
import {
  decodeUrlSegment,
  recordSearchToUrlFragment,
  parseRecordSearch,
  type RecordSearch,
} from '../records/record-address.js';
import { RecordPage } from '../records/record-page.js';
import { ReferenceConditions } from '../records/reference-conditions.js';
import { SearchForm } from '../records/search-form.js';
import { useAsyncResult, usePolledResult } from '../records/use-answer.js';

/**
 * The records view. It shows all kinds, the records of one kind, or one record with its history.
 */
export function RecordsPage({ place }: { readonly place: readonly string[] }) {
  const search = parseRecordSearch(place);
  const kinds = usePolledResult(fetchRecordKinds, [search === null && place], search === null);
  // The declarations of built-in kinds ship with the page and need no request.
  const asked = useAsyncResult(() => loadKindDeclaration(search?.kind ?? 'tenant'), [search?.kind]);
  const kind = findBuiltInKind(search?.kind ?? '') ?? asked.answer;
  if (search === null) {
    return (
      <>
        <Heading title="Records">Choose a kind to see its records.</Heading>
        {kinds.fault && <ErrorBanner>{kinds.fault}</ErrorBanner>}
        {kinds.answer ? (
          <RecordKindTable kinds={kinds.answer} namespace={decodeUrlSegment(place[3] ?? '')} />
        ) : (
          <LoadingIndicator what="the kinds" />
        )}
      </>
    );
  }
  const isKnown = kind?.kind === search.kind;
  return (
    <>
      <div class="heading-acts">
        <Heading title="Records">{isKnown ? kind.about : search.kind}</Heading>
        {isKnown && search.id === '' && (
          <RecordActions kind={kind} namespace={search.namespace} record={null} />
        )}
      </div>
      {asked.fault && !isKnown && <ErrorBanner>{asked.fault}</ErrorBanner>}
      {isKnown && (
        <>
          {search.id === '' && <ReferenceConditions kind={kind} />}
          <SearchForm {...{ search, kind }} kinds={kinds.answer ?? []} />
          {search.id === '' ? (
            <RecordBrowser key={kind.kind} {...{ kind, search, place }} />
          ) : (
            <Found key={`${search.namespace}/${search.id}`} {...{ kind, search, place }} />
          )}
        </>
      )}
    </>
  );
}

interface FoundParts {
  readonly kind: KindDeclaration;
  readonly search: RecordSearch;
  readonly place: readonly string[];
}

/**
 * Shows the record with the searched id. If no such record exists, lists the records whose ids
 * start with the searched text.
 */
function Found({ kind, search, place }: FoundParts) {
  const { answer, fault } = useAsyncResult(() => findRecord(search), [place]);
  if (fault !== undefined) return <ErrorBanner>{fault}</ErrorBanner>;
  if (answer === undefined) return <LoadingIndicator what="the record" />;
  const { namespace, id } = search;
  const [record, ...others] = answer.items;
  if (record === undefined) {
    const where = namespace || 'any namespace';
    return (
      <>
        <EmptyState title={`No ${kind.kind} ${id} in ${where}`}>
          Names are case-sensitive. Records whose id starts with this text are listed below.
        </EmptyState>
        <RecordBrowser {...{ kind, place }} search={{ ...search, id: '', beginning: id }} />
      </>
    );
  }
  if (others.length > 0) {
    return (
      <ul class="panel padded block" aria-label="Namespaces that have it">
        {answer.items.map(({ namespace: of }) => (
          <li key={of}>
            <a href={recordSearchToUrlFragment({ ...search, namespace: String(of) })}>
              {id} in {String(of)}
            </a>
          </li>
        ))}
      </ul>
    );
  }
  return (
    <div class="block">
      <RecordPage {...{ ...answer, kind, record }} />
      <p class="muted small">
        This is <StalenessNote lagMs={answer.lagMs} />.
      </p>
    </div>
  );
}

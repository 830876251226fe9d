import { ErrorBanner, Heading, LoadingIndicator } from '../parts/parts.js';
import { RecordBrowser } from '../records/browse.js';
import { RecordKindTable } from '../records/kind-table.js';
import { fetchRecordKinds, findBuiltInKind, loadKindDeclaration } from '../records/kinds.js';
import { RecordActions } from '../records/record-actions.js';
import { decodeUrlSegment, parseRecordSearch, type Place } from '../records/record-address.js';
import { RecordPage } from '../records/record-page.js';
import { ReferenceConditions } from '../records/reference-conditions.js';
import { SearchForm } from '../records/search-form.js';
import { useAsyncResult, usePolledResult } from '../records/use-answer.js';

/**
 * The records view. It shows all kinds, the records of one kind, or one record with its history.
 */
export function RecordsPage({ place }: { readonly place: Place }) {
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
            <RecordPage
              key={`${kind.kind}/${search.namespace}/${search.id}`}
              {...{ kind, search, place }}
            />
          )}
        </>
      )}
    </>
  );
}

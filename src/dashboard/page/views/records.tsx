import type { KindDeclaration } from '@metad/kinds';
import { Empty, Fault, Heading, Waiting } from '../parts/parts.js';
import { Age } from '../records/age.js';
import { Browse } from '../records/browse.js';
import { find } from '../records/lookup.js';
import { Kinds } from '../records/kind-table.js';
import { allKinds, builtIn, kindNamed } from '../records/kinds.js';
import { RecordActs } from '../records/record-acts.js';
import { recordAddress, searchIn, type Search } from '../records/record-address.js';
import { RecordPage } from '../records/record-page.js';
import { SearchForm } from '../records/search-form.js';
import { useAnswer } from '../records/use-answer.js';

/**
 * The records view. It shows all kinds, the records of one kind, or one record with its history.
 */
export function Records({ place }: { readonly place: readonly string[] }) {
  const search = searchIn(place);
  const kinds = useAnswer(allKinds, [search === null]);
  // The declarations of built-in kinds ship with the page and need no request.
  const asked = useAnswer(() => kindNamed(search?.kind ?? 'tenant'), [search?.kind]);
  const kind = builtIn(search?.kind ?? '') ?? asked.answer;
  if (search === null) {
    return (
      <>
        <Heading title="Records">Choose a kind to see its records.</Heading>
        {kinds.fault && <Fault>{kinds.fault}</Fault>}
        {kinds.answer ? <Kinds kinds={kinds.answer} /> : <Waiting what="the kinds" />}
      </>
    );
  }
  const isKnown = kind?.kind === search.kind;
  return (
    <>
      <div class="heading-acts">
        <Heading title="Records">{isKnown ? kind.about : search.kind}</Heading>
        {isKnown && search.id === '' && (
          <RecordActs kind={kind} namespace={search.namespace} record={null} />
        )}
      </div>
      {asked.fault && !isKnown && <Fault>{asked.fault}</Fault>}
      {isKnown && (
        <>
          <SearchForm {...{ search, kind }} kinds={kinds.answer ?? []} />
          {search.id === '' ? (
            <Browse key={kind.kind} {...{ kind, search, place }} />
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
  readonly search: Search;
  readonly place: readonly string[];
}

/** Shows the record with the given id. If there is none, lists records with that id prefix. */
function Found({ kind, search, place }: FoundParts) {
  const { answer, fault } = useAnswer(() => find(search), [place]);
  if (fault !== undefined) return <Fault>{fault}</Fault>;
  if (answer === undefined) return <Waiting what="the record" />;
  const { namespace, id } = search;
  const [record, ...others] = answer.items;
  if (record === undefined) {
    const where = namespace || 'any namespace';
    return (
      <>
        <Empty title={`No ${kind.kind} ${id} in ${where}`}>
          Names are case-sensitive. Records whose id starts with this text are listed below.
        </Empty>
        <Browse {...{ kind, place }} search={{ ...search, id: '', beginning: id }} />
      </>
    );
  }
  if (others.length > 0) {
    return (
      <ul class="panel padded block" aria-label="Namespaces that have it">
        {answer.items.map(({ namespace: of }) => (
          <li key={of}>
            <a href={recordAddress({ ...search, namespace: String(of) })}>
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
        This is <Age lagMs={answer.lagMs} />.
      </p>
    </div>
  );
}

import { render } from 'preact';
import { useState } from 'preact/hooks';
import { fetchOrThrow, newCommandId, storedBearerToken } from '../data/api.js';
import { initializeSignIn } from '../data/user-session.js';
import { EmptyState, TextFilterInput, Heading } from '../parts/parts.js';
import { TopBar } from '../parts/top.js';
import { applyTheme } from '../theme.js';
import { ApiOperationView } from './call-view.js';
import {
  OpenApiReader,
  type ApiOperation,
  type OpenApiDescription,
} from './openapi/openapi-reader.js';

const description = (await (await fetchOrThrow('/openapi.json')).json()) as OpenApiDescription;
const described = new OpenApiReader(description, newCommandId);
await initializeSignIn();

/** Returns the API operation that the URL fragment names. */
const chosen = (): ApiOperation | undefined =>
  described.calls.find(({ name }) => location.hash === `#/${name}`);

/** Counts the sign-outs. Each discards the form and its response, whereas a new token keeps them. */
let session = 0;

function restart(): void {
  if (storedBearerToken.get() === '') session += 1;
  draw();
}

function draw(): void {
  const shown = chosen();
  document.title = `${shown?.name ?? 'HTTP interface'} · metad`;
  document.documentElement.dataset['shown'] = String(shown !== undefined);
  render(<Docs shown={shown} />, document.querySelector('#page') as HTMLElement);
}

function Docs({ shown }: { readonly shown: ApiOperation | undefined }) {
  return (
    <>
      <TopBar home="/" access={{ restart }}>
        <a class="link" href="#/">
          All calls
        </a>
      </TopBar>
      <Calls shown={shown} />
      <main id="main" tabIndex={-1}>
        {shown ? (
          <ApiOperationView key={`${session} ${shown.name}`} call={shown} described={described} />
        ) : (
          <div class="view">
            <Heading title="HTTP interface">
              Choose a call to see its fields and to send it to this node.
            </Heading>
            <EmptyState title="Generate a client">
              <a href="/openapi.json">/openapi.json</a> describes this API for client generators.
            </EmptyState>
          </div>
        )}
      </main>
    </>
  );
}

/**
 * Lists all API operations, grouped by record kind, below a search box. Pressing Enter in the box
 * opens the first matching operation.
 */
function Calls({ shown }: { readonly shown: ApiOperation | undefined }) {
  const [wanted, want] = useState('');
  const found = described.calls.filter(({ name, group }) =>
    `${group} ${name}`.toLowerCase().includes(wanted),
  );
  const open = (event: Event): void => {
    event.preventDefault();
    if (found[0]) location.hash = `#/${found[0].name}`;
  };
  return (
    <nav class="rail" aria-label="Calls">
      <form role="search" onSubmit={open}>
        <TextFilterInput placeholder="AssignResource" onText={want} />
      </form>
      {[...new Set(found.map(({ group }) => group))].map((group) => (
        <section key={group} aria-label={group}>
          <strong>{group}</strong>
          <ul>
            {found
              .filter((one) => one.group === group)
              .map(({ name }) => (
                <li key={name}>
                  <a href={`#/${name}`} aria-current={name === shown?.name ? 'page' : undefined}>
                    {name}
                  </a>
                </li>
              ))}
          </ul>
        </section>
      ))}
      {found.length === 0 && <p class="muted small">No call matches the filter.</p>}
    </nav>
  );
}

applyTheme();
window.addEventListener('hashchange', () => {
  draw();
  window.scrollTo(0, 0);
});
draw();

import { render } from 'preact';
import { useState } from 'preact/hooks';
import { call, newCommandId } from '../data/api.js';
import { welcome } from '../data/people.js';
import { Empty, Filter, Heading } from '../parts/parts.js';
import { Top } from '../parts/top.js';
import { applyTheme } from '../theme.js';
import { CallView } from './call-view.js';
import { Interface, type Call, type Description } from './openapi/interface.js';

const description = (await (await call('/openapi.json')).json()) as Description;
const described = new Interface(description, newCommandId);
await welcome();

/** Returns the API operation that the URL fragment names. */
const chosen = (): Call | undefined =>
  described.calls.find(({ name }) => location.hash === `#/${name}`);

function draw(): void {
  const shown = chosen();
  document.title = `${shown?.name ?? 'HTTP interface'} · metad`;
  document.documentElement.dataset['shown'] = String(shown !== undefined);
  render(<Docs shown={shown} />, document.querySelector('#page') as HTMLElement);
}

function Docs({ shown }: { readonly shown: Call | undefined }) {
  return (
    <>
      <Top home="/" access={{ retry: draw }}>
        <a class="link" href="#/">
          All calls
        </a>
      </Top>
      <Calls shown={shown} />
      <main id="main" tabIndex={-1}>
        {shown ? (
          <CallView key={shown.name} call={shown} described={described} />
        ) : (
          <div class="view">
            <Heading title="HTTP interface">
              Choose a call to see its fields and to send it to this node.
            </Heading>
            <Empty title="Generate a client">
              <a href="/openapi.json">/openapi.json</a> describes this API for client generators.
            </Empty>
          </div>
        )}
      </main>
    </>
  );
}

/** Lists all API operations by kind, with a substring filter. Enter opens the first match. */
function Calls({ shown }: { readonly shown: Call | undefined }) {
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
        <Filter placeholder="AssignResource" onText={want} />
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

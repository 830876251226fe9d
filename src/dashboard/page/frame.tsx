import { findClusterProblems } from './data/cluster-health.js';
import type { DashboardConnection } from './data/dashboard-connection.js';
import { signInOptions } from './data/user-session.js';
import type { DashboardState } from './data/store.js';
import { openSignInDialog } from './dialogs/access-dialog.js';
import { formatTime, formatDuration, toSentence } from './parts/format.js';
import { Button, StatusDot, ScreenReaderOnly, Icon, LoadingIndicator } from './parts/parts.js';
import { TopBar } from './parts/top.js';
import { RecentCommandsPage } from './views/commands.js';
import { ClusterOverviewPage } from './views/overview.js';
import { PartitionsPage } from './views/partitions.js';
import { ProjectionsPage } from './views/projections.js';
import { ReadersPage } from './views/readers.js';
import { RecordsPage } from './views/records.js';
import { ServicesPage } from './views/services.js';

export const DASHBOARD_VIEWS = {
  overview: { title: 'Overview', View: ClusterOverviewPage },
  partitions: { title: 'Partitions', View: PartitionsPage },
  projections: { title: 'Projections', View: ProjectionsPage },
  commands: { title: 'Commands', View: RecentCommandsPage },
  records: { title: 'Records', View: null },
  services: { title: 'Services', View: null },
  readers: { title: 'Readers', View: ReadersPage },
} as const;
type ViewName = keyof typeof DASHBOARD_VIEWS;

interface FrameParts {
  /** The cluster state, or null before the first snapshot arrives. */
  readonly seen: DashboardState | null;
  readonly live: DashboardConnection;
  readonly shown: ViewName;
  /** The current URL fragment, split at slashes. It selects the view to display. */
  readonly place: readonly string[];
}

/** Renders the page layout: the header, the navigation and the current view. */
export function PageLayout(parts: FrameParts) {
  const { seen, live, shown } = parts;
  const found = seen ? findClusterProblems(seen) : [];
  const [worst] = found;
  const isStale = live.link.kind === 'lost' && DASHBOARD_VIEWS[shown].View !== null;
  return (
    <>
      <a class="skip" href="#main" onClick={skip}>
        Skip to content
      </a>
      <Header {...parts} />
      <nav class="rail" aria-label="Sections">
        <ul>
          {(Object.keys(DASHBOARD_VIEWS) as ViewName[]).map((name) => (
            <li key={name}>
              <a href={`#/${name}`} aria-current={name === shown ? 'page' : undefined}>
                <Icon name={name} />
                {DASHBOARD_VIEWS[name].title}
                {name === 'overview' && worst && (
                  <span class={`count ${worst.tone}`}>
                    {found.length}
                    <ScreenReaderOnly> to look at</ScreenReaderOnly>
                  </span>
                )}
              </a>
            </li>
          ))}
        </ul>
      </nav>
      <main id="main" tabIndex={-1}>
        <div role="alert">
          <Banner {...parts} />
        </div>
        <div class={isStale ? 'view stale' : 'view'} key={`${live.session} ${shown}`}>
          <CurrentView {...parts} />
        </div>
      </main>
    </>
  );
}

function CurrentView({ seen, live, shown, place }: FrameParts) {
  if (live.link.kind === 'denied') return null;
  // The node limits failed attempts, so a view sends no request before the token has been tried.
  if (live.link.kind === 'connecting') return <LoadingIndicator what="the node" />;
  if (shown === 'records') return <RecordsPage place={place} />;
  if (shown === 'services') return <ServicesPage place={place} />;
  const { View } = DASHBOARD_VIEWS[shown];
  return seen ? <View {...seen} /> : <LoadingIndicator what="the first snapshot" />;
}

/**
 * Handles the "skip to content" link by moving the focus directly. Following the link would change
 * the URL fragment, and the dashboard would then switch to another view.
 */
function skip(event: Event): void {
  event.preventDefault();
  document.getElementById('main')?.focus();
}

const LINK_WORDS = {
  live: [<StatusDot tone="ok" />, 'Live'],
  connecting: [<StatusDot tone="" />, 'Connecting'],
  lost: [<StatusDot tone="bad" />, 'Disconnected'],
  denied: [<StatusDot tone="" />, 'No access'],
};

const wayIn = (): string => (signInOptions().signIn === null ? 'Enter token' : 'Sign in');

function Header({ seen, live }: FrameParts) {
  const { kind } = live.link;
  return (
    <TopBar home="#/overview" access={live}>
      <span class="cluster">{seen && `${seen.cluster}, seen from ${seen.by}`}</span>
      <div id="link" class={`link ${kind}`} role="status">
        {LINK_WORDS[kind]}
      </div>
    </TopBar>
  );
}

/**
 * Renders the banner shown while the dashboard is disconnected. Screen readers announce the
 * banner's message but not its reconnection countdown.
 */
function Banner({ seen, live }: FrameParts) {
  const { link } = live;
  if (!('retryAt' in link)) return null;
  const left = link.retryAt - Date.now();
  const needsToken = left === Infinity;
  return (
    <div class="banner">
      <strong>
        {link.kind === 'denied' ? 'No access' : 'Disconnected'} since {formatTime(link.since)}
      </strong>
      <span>
        {toSentence(link.reason)} {seen && 'The data shown is from that time.'}
      </span>
      <span class="muted num" aria-live="off">
        {needsToken || (left > 0 ? `next try in ${formatDuration(left)}` : 'trying now')}
      </span>
      <Button onClick={() => (needsToken ? openSignInDialog(live) : live.retry())}>
        {needsToken ? wayIn() : 'Try now'}
      </Button>
    </div>
  );
}

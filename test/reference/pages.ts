import { format } from 'oxfmt';
import { commandsPage } from './commands-page.js';
import { configurationPage } from './configuration-page.js';
import { errorsPage } from './errors-page.js';
import { limitsPage } from './limits-page.js';
import { metactlPage } from './metactl-page.js';
import { metricsPage } from './metrics-page.js';

/** Returns the generated pages of the manual, keyed by their path below `docs`. */
export async function referencePages(): Promise<ReadonlyMap<string, string>> {
  const pages: readonly [string, string][] = [
    ['limits.md', limitsPage()],
    ['reference/commands-and-events.md', commandsPage()],
    ['reference/configuration.md', configurationPage()],
    ['reference/errors.md', errorsPage()],
    ['reference/metactl.md', await metactlPage()],
    ['reference/metrics.md', metricsPage()],
  ];
  const formatted = pages.map(
    async ([name, text]) => [name, (await format(name, text, { singleQuote: true })).code] as const,
  );
  return new Map(await Promise.all(formatted));
}

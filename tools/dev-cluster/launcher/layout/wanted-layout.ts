import { formatGatheredNamespaces, parseGatheredNamespaces, type Layout } from '@metad/contract';
import { DEFAULT_PARTITIONS } from '@metad/settings/configuration.js';
import type { LaunchOptions } from '../launch-options.js';

/** Returns the layout that `--change-layout` gives a cluster. What the user omits stays as it is. */
export function wantedLayout(
  current: Layout,
  options: LaunchOptions,
  env: NodeJS.ProcessEnv,
): Layout {
  const namespaces = options.gatheredNamespaces ?? env['METAD_GATHERED_NAMESPACES'];
  const gathered = namespaces ? parseGatheredNamespaces(namespaces) : current.gathered;
  const { partitions } = options.hasPartitionsFlag ? options : current;
  return { partitions, ...(gathered && { gathered }) };
}

/** Equal layouts have equal descriptions. */
export function describeLayout({ partitions, gathered }: Layout): string {
  const list = formatGatheredNamespaces(gathered);
  const namespaces =
    list === 'none' ? 'spread namespaces' : `${list === '*' ? 'all namespaces' : list} gathered`;
  return `${partitions} partition${partitions === 1 ? '' : 's'} with ${namespaces}`;
}

/** Returns the advice for a cluster whose layout differs from the settings, or else null. */
export function findLayoutHint(
  current: Layout,
  options: LaunchOptions,
  env: NodeJS.ProcessEnv,
): string | null {
  const { partitions, hasPartitionsFlag } = options;
  const needsFlag =
    !hasPartitionsFlag && ![DEFAULT_PARTITIONS, current.partitions].includes(partitions);
  const wanted = describeLayout({
    ...wantedLayout(current, options, env),
    ...(needsFlag && { partitions }),
  });
  if (wanted === describeLayout(current)) return null;
  const flags = `${needsFlag ? `--partitions ${partitions} ` : ''}--change-layout`;
  return `warning: the cluster keeps its ${describeLayout(current)}; to get ${wanted}, stop it and add ${flags}, which keeps the records and their history`;
}

/** An operator's own setting prevails over a derived one, so it would hide a change that the operator asks for. */
import { isDeepStrictEqual } from 'node:util';
import { isObject } from '@metad/foundation';
import { deriveApplicationSettings } from './client-files.js';
import { deriveChartValues } from './kubernetes-files.js';
import type { Setup } from './setup.js';
import { deriveNodeFiles } from './systemd-files.js';

type Values = Record<string, unknown>;

/** Deletes each of `own` whose derived value has changed, and returns their names. */
function dropChanged(own: Values, before: Values, after: Values): string[] {
  return Object.entries(own).flatMap(([name, value]) => {
    const [old, derived] = [before[name], after[name]];
    if (isDeepStrictEqual(old ?? null, derived ?? null)) return [];
    if (isObject(value) && isObject(old) && isObject(derived))
      return dropChanged(value, old, derived).map((inner) => `${name}.${inner}`);
    delete own[name];
    return name;
  });
}

/** Drops the own settings of `after` that an operation has given a new value, and returns a warning for each. */
export function dropOverriddenSettings(before: Setup, after: Setup): string[] {
  const dropped = after.applications
    .filter(({ name }) => before.applications.some((other) => other.name === name))
    .flatMap((application) =>
      dropChanged(
        application.settings,
        deriveApplicationSettings(before, application),
        deriveApplicationSettings(after, application),
      ),
    );
  if (after.target === 'kubernetes') {
    const [old, derived] = [deriveChartValues(before), deriveChartValues(after)];
    dropped.push(...dropChanged(after.chartValues, old.values, derived.values));
  }
  for (const node of after.nodes) {
    const [old, derived] = [deriveNodeFiles(before, node), deriveNodeFiles(after, node)];
    for (const field of ['settings', 'jobSettings'] as const) {
      for (const own of [after[field], node[field]])
        dropped.push(...dropChanged(own, old[field], derived[field]));
    }
  }
  return [...new Set(dropped)].map((name) => `the new value of ${name} replaces your own setting`);
}

/** The commands of Helm and kubectl that install a change of the set-up. */
import { isObject } from '@metad/foundation';
import { parseYamlDocument } from '@metad/settings/files/yaml-file.js';
import { readPackageVersion } from '@metad/terminal/version.js';
import { quoteValue } from './environment-file.js';
import { chartValuesOf, listSecretEntries, SECRETS_PATH, VALUES_PATH } from './kubernetes-files.js';
import type { Setup } from './setup.js';
import { localPath } from './steps.js';

const kubectl = (command: string): string => `kubectl ${command} --namespace metad`;

type Files = Readonly<Record<string, string>>;

/** Compares the derived files before and after a change. */
export function describeChartChange(setup: Setup, before: Files, after: Files) {
  if (setup.target !== 'kubernetes') return { removedValues: [], restartsPods: false };
  const values = chartValuesOf(setup);
  const entriesOf = (files: Files) => listSecretEntries(files[SECRETS_PATH] ?? '');
  const [old, current] = [entriesOf(before), entriesOf(after)];
  const { secrets } = values;
  // A pod keeps its login at the broker when its key changes. Without `asFiles`, it has two more secrets in variables.
  const usesFiles = isObject(secrets) && secrets['asFiles'] === true;
  const readAtStart = ['nats.nk', ...(usesFiles ? [] : ['node-secret', 'database-url'])];
  return {
    removedValues: listRemovedValues(parseYamlDocument(before[VALUES_PATH] ?? '{}').value, values),
    restartsPods: readAtStart
      .map((key) => `${SECRETS_PATH}/${key}`)
      .some((path) => old.has(path) && old.get(path) !== current.get(path)),
  };
}

export class ChartChange {
  constructor(
    private readonly setup: Setup,
    private readonly removedValues: readonly string[],
  ) {}

  applySecrets(): string[] {
    const file = localPath(this.setup, SECRETS_PATH);
    return [
      kubectl(`apply --server-side --force-conflicts --filename ${file}`),
      // Any change of a pod makes the kubelet update its files at once. New connections to the
      // database fail until it has.
      kubectl(
        'annotate pods --selector app.kubernetes.io/name=metad --overwrite metad/secrets-updated="$(date +%s)"',
      ),
    ];
  }

  /** Helm keeps the values that were set on its command line, so it must be told of those that the file has lost. */
  upgrade(): string {
    const file = localPath(this.setup, VALUES_PATH);
    const chart = `./dist/packages/metad-${readPackageVersion()}.tgz`;
    // A later change may have set a removed value again.
    const present = listRemovedValues(chartValuesOf(this.setup), {});
    const removals = this.removedValues
      .filter((path) => !present.some((other) => `${other}.`.startsWith(`${path}.`)))
      .map((path) => ` --set ${quoteValue(`${path}=null`)}`);
    return `helm upgrade metad ${chart} --namespace metad --reset-then-reuse-values --values ${file}${removals.join('')}`;
  }

  deleteNodes(): string {
    return kubectl('delete statefulset metad --cascade=foreground --ignore-not-found');
  }

  runBackup(job: string): string[] {
    return [
      kubectl(`create job ${job} --from=cronjob/metad-backup`),
      kubectl(`wait job/${job} --for=condition=Complete --timeout 1h`),
    ];
  }

  /** The upgrade guard does not see this restart, so it begins with a wait for all pods. */
  restart(): string[] {
    const wait = this.waitForRollout();
    return [wait, kubectl('rollout restart statefulset/metad'), wait];
  }

  waitForRollout(): string {
    return kubectl('rollout status statefulset/metad');
  }

  /** The Service must drop a pod before its node loses its replicas. */
  waitUntilDropped(pod: string): string {
    return kubectl(`wait pod/${pod} --for=condition=Ready=false --timeout 5m`);
  }

  /** A restore changes the names of the claims, and keeps the old ones. */
  deleteClaim(pod: string): string {
    const name = kubectl(
      "get statefulset metad --output 'jsonpath={.spec.volumeClaimTemplates[0].metadata.name}'",
    );
    return kubectl(`delete pvc "$(${name})-${pod}"`);
  }
}

/** Returns the paths of the values that only `before` has, in the syntax of `helm --set`. */
function listRemovedValues(before: unknown, after: unknown): string[] {
  if (!isObject(before)) return [];
  return Object.entries(before).flatMap(([key, value]) => {
    const name = key.replace(/[.,=[\\]/g, '\\$&');
    const now = isObject(after) ? after[key] : undefined;
    if (isObject(value)) return listRemovedValues(value, now).map((path) => `${name}.${path}`);
    return now === undefined ? [name] : [];
  });
}

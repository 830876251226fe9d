/**
 * Moves an operator's edits of derived files into the set-up, so that every later file has them. A folder
 * of release 0.8 is adopted in the same way, with all of its files counted as edited.
 */
import { basename } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { isObject } from '@metad/foundation';
import { parseEnvironmentFile } from '@metad/settings/files/environment-file.js';
import { parseYamlDocument } from '@metad/settings/files/yaml-file.js';
import { UsageError } from '@metad/terminal/errors.js';
import { readOwnBrokerEntries } from './broker-own-entries.js';
import { applicationPathOf } from './client-files.js';
import { brokerOptionsOf } from './derived-files.js';
import { CA_PATH, listSecretEntries, SECRETS_PATH, VALUES_PATH } from './kubernetes-files.js';
import { valueOfRemoved } from './off-values.js';
import { listGeneratedTokens } from './secrets.js';
import { descriptionSchema, type OwnSettings, type Setup } from './setup.js';

export interface Edit {
  readonly path: string;
  readonly text: string;
  /** The text that the file would have without the edit. */
  readonly derived: string;
}

type Reader = (setup: Setup, text: string) => void;

const useFirst =
  (name: `${'node' | 'admin' | 'jobs'}-key` | `${'admin' | 'prometheus'}-token`): Reader =>
  ({ secrets }, text) =>
    void (secrets[name][0] = text.trim());

const readHttps =
  (field: 'cert' | 'key'): Reader =>
  ({ secrets }, text) =>
    void (secrets.https = { cert: '', key: '', ...secrets.https, [field]: text });

/** The files that hold a secret or a certificate, by their name in a node's folder or in a Secret. */
const READERS: Readonly<Record<string, Reader>> = {
  'node.nk': useFirst('node-key'),
  'nats.nk': useFirst('node-key'),
  'admin.nk': useFirst('admin-key'),
  'jobs.nk': useFirst('jobs-key'),
  'operator.nk': useFirst('jobs-key'),
  'dashboard-token': useFirst('admin-token'),
  'metad-token': useFirst('prometheus-token'),
  token: useFirst('prometheus-token'),
  'node-secret': ({ secrets }, text) => {
    const [first = '', ...others] = text.split(',').map((secret) => secret.trim());
    secrets['node-secret'] = [first, ...others];
  },
  // A key that one file lacks may still seal values, so only an edit of secrets.yaml removes a key.
  'field-keys': ({ secrets }, text) => {
    const keys = text.match(/(?<=^\s*)[^\s#]\S*/gm) ?? [];
    secrets['field-keys'] = [...new Set([...secrets['field-keys'], ...keys])];
  },
  'ca.pem': (setup, text) => void (setup.ca = text),
  'ca.crt': (setup, text) => void (setup.ca = text),
  'broker-ca.pem': (setup, text) => void (setup.brokerCa = text),
  'database-ca.pem': (setup, text) => void (setup.databaseCa = text),
  'tls.crt': readHttps('cert'),
  'tls.key': readHttps('key'),
  'database-url': readDatabaseUrl,
  // This comes after the tokens, because it keeps the entries of all other tokens.
  'tokens.yml': readOwnTokens,
};

function readDatabaseUrl(setup: Setup, text: string): void {
  const [, start, password, end] = /^(\w+:\/\/[^:@]*):([^@]+)(@.*)$/.exec(text.trim()) ?? [];
  if (password === undefined) throw new Error('it must be a URL with a role and a password');
  setup.secrets['database-password'] = decodeURIComponent(password);
  const authorities = [
    CA_PATH,
    ...['ca', 'database-ca'].map((file) => `${setup.root}/etc/metad/${file}.pem`),
  ];
  const derived = authorities.map((path) => `sslrootcert=${path}`);
  const [address, query = ''] = `${start}${end}`.split('?');
  const parameters = query.split('&').filter((parameter) => !derived.includes(parameter));
  setup.database = `${address}?${parameters.join('&')}`;
}

function readOwnTokens(setup: Setup, text: string): void {
  const { value } = parseYamlDocument(text, { isSensitive: true, scalarsAsWritten: true });
  const access = descriptionSchema.shape.access.parse(value);
  const generated = listGeneratedTokens(setup.secrets);
  const tokens = (access.tokens ?? []).filter(
    (token) => !generated.some((entry) => isDeepStrictEqual(entry, token)),
  );
  setup.access = {
    ...(tokens.length > 0 && { tokens }),
    ...(access.groups && { groups: access.groups }),
  };
}

/** Returns the fields of `edited` that differ from `derived`, with null or its off value for each one that it lacks. */
function findDifferences(derived: object, edited: object): Record<string, unknown> {
  const removed = Object.fromEntries(
    Object.keys(derived).map((name) => [name, valueOfRemoved(name)]),
  );
  const differences = Object.entries({ ...removed, ...edited }).flatMap(([name, value]) => {
    const before = (derived as Record<string, unknown>)[name];
    if (isDeepStrictEqual(before, value)) return [];
    return [[name, isObject(before) && isObject(value) ? findDifferences(before, value) : value]];
  });
  return Object.fromEntries(differences) as Record<string, unknown>;
}

function mergeInto(own: Record<string, unknown>, differences: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(differences)) {
    const present = own[name];
    if (isObject(present) && isObject(value)) mergeInto(present, value);
    else own[name] = value;
  }
}

/** Returns the operator's settings that belong to the environment file at `path`. */
function ownSettingsOf(setup: Setup, path: string): OwnSettings | undefined {
  for (const { name, settings, jobSettings } of setup.nodes) {
    if (path === `nodes/${name}/metad/${name}.env`) return settings;
    if (path === `nodes/${name}/metad/jobs.conf`) return jobSettings;
  }
  return setup.applications.find((one) => applicationPathOf(setup, one) === path)?.settings;
}

/** A setting that all nodes have is one of the cluster, so a node that is added later gets it too. */
function shareCommonSettings(setup: Setup, field: 'settings' | 'jobSettings'): void {
  const [first, ...others] = setup.nodes.map((node) => node[field]);
  if (first === undefined || others.length === 0) return;
  for (const [name, value] of Object.entries(first)) {
    if (others.some((settings) => settings[name] !== value)) continue;
    setup[field][name] = value;
    for (const settings of [first, ...others]) delete settings[name];
  }
}

function explain<Result>(path: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    throw new UsageError(`${path} cannot be used: ${(error as Error).message}`);
  }
}

/** Reads the secrets and certificates among `files`, and returns the paths of those that it has read. */
export function readSecretFiles(setup: Setup, files: ReadonlyMap<string, string>): string[] {
  // The authorities of the administrator's contexts may be those of the broker alone.
  const paths = [...files.keys()].filter((path) => path !== 'admin/ca.pem');
  return Object.entries(READERS).flatMap(([name, read]) => {
    const copies = paths.filter((path) => basename(path) === name);
    const [first = ''] = copies;
    for (const path of copies) {
      const text = files.get(path) ?? '';
      if (name !== 'field-keys' && text.trim() !== files.get(first)?.trim())
        throw new UsageError(`${first} and ${path} differ; copy the one in use over the other`);
      explain(path, () => read(setup, text));
    }
    return copies;
  });
}

/** Returns the paths of the edits that the set-up now has. It has no place for the others. */
export function adoptEdits(setup: Setup, edits: readonly Edit[], isOfRelease08: boolean): string[] {
  const adopted = readSecretFiles(setup, new Map(edits.map(({ path, text }) => [path, text])));
  for (const edit of edits) {
    if (explain(edit.path, () => adoptSettings(setup, edit, isOfRelease08)))
      adopted.push(edit.path);
  }
  shareCommonSettings(setup, 'settings');
  shareCommonSettings(setup, 'jobSettings');
  return adopted;
}

function adoptSettings(
  setup: Setup,
  { path, text, derived }: Edit,
  isOfRelease08: boolean,
): boolean {
  const settings = ownSettingsOf(setup, path);
  if (settings !== undefined) {
    mergeInto(settings, findDifferences(parseEnvironmentFile(derived), parseEnvironmentFile(text)));
    return true;
  }
  if (path === VALUES_PATH) {
    const [before, after] = [derived, text].map((values) => parseYamlDocument(values).value);
    if (!isObject(before) || !isObject(after)) throw new Error('it must have a map of values');
    mergeInto(setup.chartValues, findDifferences(before, after));
    return true;
  }
  if (path === SECRETS_PATH) {
    const before = listSecretEntries(derived);
    const edited = [...listSecretEntries(text)].filter(
      ([name, entry]) => before.get(name) !== entry,
    );
    return readSecretFiles(setup, new Map(edited)).length === edited.length;
  }
  if (path !== 'broker.conf') return false;
  const entries = readOwnBrokerEntries(
    text,
    isOfRelease08 ? null : derived,
    brokerOptionsOf(setup),
  );
  setup.brokerEntries = entries ?? setup.brokerEntries;
  return entries !== null;
}

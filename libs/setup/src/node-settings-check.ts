/**
 * Judges the settings of each node with the node's own validators. A node that cannot start with its settings
 * would stay down after the restart that `metad setup` prints.
 */
import { basename } from 'node:path';
import { isObject } from '@metad/foundation';
import {
  ConfigurationError,
  readConfiguration,
  type ConfigurationProblem,
} from '@metad/settings/configuration.js';
import { SECRET_FILE_VARIABLES } from '@metad/settings/secrets.js';
import { mergeSettingsFromAllSources } from '@metad/settings/sources.js';
import { configurationWarnings } from '@metad/settings/warnings.js';
import { parseEnvironmentFile } from '@metad/settings/files/environment-file.js';
import { parseYamlDocument } from '@metad/settings/files/yaml-file.js';
import { FILE_VARIABLES } from '@metad/settings/checked-configuration.js';
import { UsageError } from '@metad/terminal/errors.js';
import {
  chartValuesOf,
  listNodeSecretEntries,
  podNameOf,
  VALUES_PATH,
  type Values,
} from './kubernetes-files.js';
import type { Setup, SetupNode } from './setup.js';
import { deriveNodeFiles, renderNodeSettings } from './systemd-files.js';

type Files = Readonly<Record<string, string>>;

/** What a node finds when it starts. */
interface NodeInput {
  readonly name: string;
  readonly environment: Readonly<Record<string, string>>;
  /** The variables that the operator has set. */
  readonly own: readonly string[];
  /** The files that the set-up installs, by path. */
  readonly files: ReadonlyMap<string, string>;
}

/** Valid contents for a secret's file that the set-up does not have, and therefore cannot judge. */
const STAND_INS = [
  ['DATABASE_URL', 'postgres://unknown'],
  ['METAD_NODE_SECRET', 'a secret that only the machine has'],
] as const;

/**
 * Throws `UsageError` if a node would not start. A fault that the `former` derived files have too is no
 * obstacle, because the machines may complete those files with settings of their own.
 */
export function checkNodeSettings(setup: Setup, former: Files): void {
  const known = listFormerInputs(setup, former).flatMap((input) =>
    judge(input).faults.map(formatProblem),
  );
  for (const input of listInputs(setup)) {
    const faults = judge(input)
      .faults.map(formatProblem)
      .filter((fault) => !known.includes(fault));
    // A file that only the machine has may complete the settings.
    if (faults.length === 0 || input.environment['METAD_CONFIG_FILE']) continue;
    throw new UsageError(
      `${input.name} would not start with its settings, so nothing was changed: ${faults.join('; ')}`,
    );
  }
}

/** `isNew` tells whether a text is absent from the files that were last written. */
export function findSettingWarnings(setup: Setup, isNew: (text: string) => boolean): string[] {
  const warnings = listInputs(setup).flatMap((input) => {
    const { faults, warnings: ofNode } = judge(input);
    const { environment, own, files } = input;
    const missing = [...FILE_VARIABLES, ...SECRET_FILE_VARIABLES, 'METAD_CONFIG_FILE'].flatMap(
      (variable) => {
        const path = (own.includes(variable) && environment[variable]) || null;
        if (path === null || files.has(path) || !isNew(path)) return [];
        return `${variable} names ${path}, which the set-up does not install; a node does not start without that file`;
      },
    );
    const completion = environment['METAD_CONFIG_FILE']
      ? 'METAD_CONFIG_FILE'
      : 'a setting outside the set-up';
    return [
      ...faults.map(
        (fault) => `unless ${completion} corrects it, a node fails: ${formatProblem(fault)}`,
      ),
      ...ofNode.filter(({ variable }) => own.includes(variable)).map(formatProblem),
      ...missing,
    ];
  });
  const hasSettings = ({ settings, jobSettings }: SetupNode): boolean =>
    Object.keys({ ...settings, ...jobSettings }).length > 0;
  if (setup.target === 'kubernetes' && setup.nodes.some(hasSettings))
    warnings.push("a single node's settings have no effect, because all pods get the same ones");
  return [...new Set(warnings)];
}

const formatProblem = ({ variable, reason }: ConfigurationProblem): string =>
  `${variable}: ${reason}`;

function judge({ environment: given, files }: NodeInput) {
  const readSecretFile = (secret: string, path: string): string =>
    files.get(path)?.trim() ?? STAND_INS.find(([name]) => name === secret)?.[1] ?? 'nats://unknown';
  try {
    const variables = { ...given, METAD_CONFIG_FILE: '' };
    const { environment } = mergeSettingsFromAllSources({}, variables, readSecretFile);
    // The configuration would open these files again.
    for (const variable of SECRET_FILE_VARIABLES) delete environment[variable];
    readConfiguration(environment);
    return { faults: [], warnings: configurationWarnings(environment) };
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    return { faults: error.faults, warnings: [] };
  }
}

const listInputs = (setup: Setup): NodeInput[] =>
  setup.target === 'kubernetes'
    ? [inputOfPods(setup, chartValuesOf(setup))]
    : setup.nodes.map((node) => inputOfMachine(setup, node, renderNodeSettings(setup, node)));

function listFormerInputs(setup: Setup, former: Files): NodeInput[] {
  if (setup.target === 'kubernetes') {
    const { value } = parseYamlDocument(former[VALUES_PATH] ?? '');
    return isObject(value) ? [inputOfPods(setup, value)] : [];
  }
  return setup.nodes.flatMap((node) => {
    const text = former[`nodes/${node.name}/metad/${node.name}.env`];
    return text === undefined ? [] : inputOfMachine(setup, node, text);
  });
}

function inputOfMachine(setup: Setup, node: SetupNode, environmentFile: string): NodeInput {
  const { files } = deriveNodeFiles(setup, node);
  return {
    name: node.name,
    // The unit sets the name too.
    environment: {
      METAD_NODE: node.name,
      ...parseEnvironmentFile(environmentFile),
    },
    own: Object.keys({ ...setup.settings, ...node.settings }),
    files: new Map(files.map(({ path, text }) => [`${setup.root}/etc/metad/${path}`, text])),
  };
}

/** Adds those of the chart's settings on which the validity of another setting can depend. */
function inputOfPods(setup: Setup, values: Values): NodeInput {
  const mapOf = (map: unknown): Record<string, unknown> => (isObject(map) ? map : {});
  const [nats, secrets] = [mapOf(values['nats']), mapOf(values['secrets'])];
  const settings = {
    METAD_NODE: podNameOf(0),
    METAD_HTTP_HOST: '0.0.0.0',
    METAD_HTTP_PORT: 8080,
    METAD_PROBE_PORT: 9080,
    METAD_HTTP_TOKENS_FILE: '/etc/metad/tokens.yml',
    METAD_HTTP_TLS_CERT: secrets['tls'] ? '/etc/metad-tls/tls.crt' : null,
    METAD_HTTP_TLS_KEY: secrets['tls'] ? '/etc/metad-tls/tls.key' : null,
    METAD_INBOX_PREFIX: '_INBOX.{namespace}',
    METAD_FORM: values['form'],
    METAD_TABLES: values['tables'] === 'none' ? null : values['tables'],
    METAD_REPLICAS: values['replicationFactor'],
    METAD_NODE_SECRET_FILE: secrets['asFiles'] ? '/etc/metad/node-secret' : null,
    DATABASE_URL_FILE:
      secrets['asFiles'] && values['tables'] !== 'none' ? '/etc/metad/database-url' : null,
    NATS_URL: nats['url'],
    [nats['login'] === 'nkey' ? 'NATS_NKEY' : 'NATS_CREDS']: '/etc/metad/login',
    ...mapOf(values['settings']),
  };
  const given = Object.entries(settings).filter(([, value]) => (value ?? null) !== null);
  const entries = listNodeSecretEntries(setup);
  const paths = given
    .map(([, value]) => String(value))
    .filter((path) => entries.has(basename(path)));
  return {
    name: 'a pod',
    environment: Object.fromEntries(given.map(([name, value]) => [name, String(value)])),
    own: Object.keys({ ...setup.settings, ...mapOf(setup.chartValues['settings']) }),
    files: new Map(paths.map((path) => [path, entries.get(basename(path)) ?? ''])),
  };
}

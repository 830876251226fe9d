import { parseArgs } from 'node:util';
import { BASIC_FAULT_KINDS, FAULT_KINDS, type FaultKind } from './nemesis/fault.js';
import { isOfZone, SILENCES, type Silence } from './nemesis/silence.js';

export const NODES_MAX = 8;
export const PLANTS = [
  'none',
  'no-fsync',
  'double-apply',
  'early-preconditions',
  'unlocked-lookups',
  'unclaimed-values',
  'executed-backlog',
  'two-groups',
] as const;
export type Plant = (typeof PLANTS)[number];

export interface RunOptions {
  readonly seed: number;
  readonly minutes: number;
  readonly faultMsMax: number;
  readonly nodes: number;
  /** The replication factor. Any factor other than `all` makes the nodes share one schema. */
  readonly replicas: 'all' | 3 | 5;
  /** If true, members are removed and added again throughout the run. */
  readonly changeMembers: boolean;
  readonly partitions: number;
  /** If true, all namespaces are spread. */
  readonly spread: boolean;
  readonly plant: Plant;
  /** If true, runs once with each planted bug and expects every run to fail. */
  readonly teeth: boolean;
  /** The kinds of fault to inject. */
  readonly faults: readonly FaultKind[];
  /** If true, a fault that the machine does not support fails the run. Otherwise it is skipped. */
  readonly needsEveryFault: boolean;
  /** The faults that close no connection. They are injected one at a time, after the others. */
  readonly silences: readonly Silence[];
  readonly hasOneBroker: boolean;
}

/** Run profiles. `ci` is short enough for every change; `nightly` has pauses of up to a minute. */
const PROFILES = {
  ci: { nodes: '5', minutes: 1.25, faultMsMax: 8_000, faults: BASIC_FAULT_KINDS },
  silent: { nodes: '3', minutes: 0.05, faultMsMax: 0, faults: SILENCES },
  nightly: { nodes: '5', minutes: 30, faultMsMax: 60_000, faults: [...FAULT_KINDS, ...SILENCES] },
} as const;

export const usage = `usage: npm run test:cluster -- [options]
  --seed N             the same seed generates the same faults and operations (default: random)
  --profile ci|nightly 75 seconds and faults up to 8 s, or 30 minutes and up to 60 s
  --profile silent     three nodes, and each fault that closes no connection once
  --one-broker         connect all nodes to one broker; the faults of a zone are then left out
  --minutes N          override the profile's duration
  --nodes N (5)        3 to ${NODES_MAX}
  --partitions N (8)
  --spread             spread each namespace over the partitions
  --replicas all|3|5   the replication factor (3); with more nodes than replicas, replicas keep moving
  --change-members     remove members and add them again during the faults; needs 4 nodes or more
  --faults a,b         inject only these kinds of fault; older-database, read-only-database
                       and reject-rows are otherwise injected only by the nightly profile
  --every-fault        fail if this machine cannot inject a fault, instead of skipping it
  --teeth              one short run with each planted bug, which must be detected
  --plant ${PLANTS.join('|')}
                       plant a bug in the product, which the run must detect`;

/** Parses the cluster test's command line. Throws an explanatory error for invalid options. */
export function readRunOptions(args: readonly string[]): RunOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seed: { type: 'string' },
      profile: { type: 'string', default: 'ci' },
      minutes: { type: 'string' },
      nodes: { type: 'string' },
      'one-broker': { type: 'boolean', default: false },
      replicas: { type: 'string', default: '3' },
      'change-members': { type: 'boolean', default: false },
      partitions: { type: 'string', default: '8' },
      'every-fault': { type: 'boolean', default: false },
      spread: { type: 'boolean', default: false },
      faults: { type: 'string' },
      plant: { type: 'string', default: 'none' },
      teeth: { type: 'boolean', default: false },
    },
  });
  const profile = PROFILES[values.profile as keyof typeof PROFILES];
  if (!profile) throw new Error('--profile must be ci, silent or nightly');
  if (!PLANTS.includes(values.plant as Plant))
    throw new Error(`--plant must be one of: ${PLANTS.join(', ')}`);
  const changeMembers = values['change-members'];
  const nodes = parseInteger('--nodes', values.nodes ?? profile.nodes, changeMembers ? 4 : 3);
  if (nodes > NODES_MAX) throw new Error(`--nodes must be at most ${NODES_MAX}`);
  const replicas = (['all', 3, 5] as const).find((factor) => String(factor) === values.replicas);
  if (replicas === undefined) throw new Error('--replicas must be all, 3 or 5');
  const minutes = Number(values.minutes ?? profile.minutes);
  if (!Number.isFinite(minutes) || minutes <= 0)
    throw new Error('--minutes must be a positive number');
  const hasOneBroker = values['one-broker'];
  const faults: readonly string[] = values.faults?.split(',').map(checkFault) ?? profile.faults;
  return {
    seed:
      values.seed === undefined
        ? Math.floor(Math.random() * 2 ** 31)
        : parseInteger('--seed', values.seed, 0),
    minutes,
    faultMsMax: profile.faultMsMax,
    nodes,
    replicas,
    changeMembers,
    partitions: parseInteger('--partitions', values.partitions, 1),
    spread: values.spread,
    needsEveryFault: values['every-fault'],
    plant: values.plant as Plant,
    teeth: values.teeth,
    faults: FAULT_KINDS.filter((kind) => faults.includes(kind)),
    silences: SILENCES.filter((one) => faults.includes(one) && !(hasOneBroker && isOfZone(one))),
    hasOneBroker,
  };
}

function parseInteger(option: string, text: string, minimum: number): number {
  if (/^\d{1,15}$/.test(text) && Number(text) >= minimum) return Number(text);
  throw new Error(`${option} must be an integer of at least ${minimum}`);
}

function checkFault(name: string): string {
  const known: readonly string[] = [...FAULT_KINDS, ...SILENCES];
  if (known.includes(name)) return name;
  throw new Error(`unknown fault "${name}": --faults accepts ${known.join(', ')}`);
}

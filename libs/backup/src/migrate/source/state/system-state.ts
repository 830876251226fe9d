import { parseJson } from '@metad/foundation';
import type { SourceCluster } from '../source-types.js';
import type { LogEntry } from '../storage/encoding.js';
import type { Snapshot } from '../storage/snapshot-file.js';
import { decodeEntry } from './decode-entry.js';

/** The state of partition 0, which is null until the cluster is created. */
export interface SystemState extends Omit<SourceCluster, 'name'> {
  /** The disk identity with which each node is registered. */
  readonly identities: Readonly<Record<string, string>>;
}

interface InitCluster extends Pick<SourceCluster, 'clusterId' | 'incarnation' | 'map'> {
  readonly type: 'InitCluster';
  readonly members: readonly string[];
  readonly featureLevel?: number;
}

/** Release 0.1 defined more system commands, but proposed only these. */
type SystemCommand = InitCluster | { type: 'RegisterNode'; node: string; identity: string };

export function restoreSystemState({ index, body }: Snapshot): SystemState | null {
  const stored = parseJson(body.toString()) as {
    format: number;
    index: number;
    state: SystemState | null;
  };
  if (stored.format === 1 && stored.index === index) return stored.state;
  throw new Error(`the snapshot has format ${stored.format} and index ${stored.index}`);
}

/** Returns the next state. Only the first creation and a node's first registration take effect. */
export function applySystemEntry(state: SystemState | null, entry: LogEntry): SystemState | null {
  if (entry.kind !== 'command') return state;
  const { type, payload } = decodeEntry(entry.data);
  if (type !== 'system') throw new Error(`the entry has the type ${type}`);
  const command = payload as SystemCommand;
  switch (command.type) {
    case 'InitCluster': {
      const { clusterId, incarnation, featureLevel = 1, map } = command;
      const members = [...command.members].sort().map((node) => ({ node, role: 'voter' }));
      return state ?? { clusterId, incarnation, featureLevel, members, identities: {}, map };
    }
    case 'RegisterNode':
      if (state === null || Object.hasOwn(state.identities, command.node)) return state;
      return { ...state, identities: { ...state.identities, [command.node]: command.identity } };
    default:
      throw new Error(`the system command ${(payload as SystemCommand).type} is unknown`);
  }
}

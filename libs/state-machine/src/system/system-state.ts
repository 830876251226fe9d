import type { KindsChange, KindsState } from '@metad/kinds/rules';
import type { InitialClusterConfig, DiskIdsByNode } from '@metad/raft';
import type { NamespaceQuota } from '../checks/namespace-quota.js';
import type { ActiveRules, RulesFingerprint } from './active-rules.js';
import type { QuotaOverrides } from './quota-rules.js';

/** The cluster-wide state that partition 0 replicates to every node. It is plain JSON. */
export interface SystemState {
  readonly clusterId: string;
  /** Identifies this cluster's history. A restore or a forced recovery changes the identifier. */
  readonly incarnation: string;
  /** The cluster's earlier incarnations, newest last. Absent if there are none. */
  readonly former?: readonly string[];
  /** The active feature level, which enables new rules and formats. See `feature-level.ts`. */
  readonly featureLevel: number;
  /** Version of a release that supports `featureLevel`. Absent until the level is first raised. */
  readonly levelKnownBy?: string;
  /** The bootstrap configuration, from which the log of each partition starts. */
  readonly began: InitialClusterConfig;
  /** The cluster's members, sorted by node name. */
  readonly members: readonly Member[];
  /** The last retired disk of each node. A retired disk is never accepted again. */
  readonly forgotten?: DiskIdsByNode;
  /** The voters that an operator has pinned, by partition. */
  readonly pinned?: Readonly<Record<string, readonly string[]>>;
  /**
   * Time, in milliseconds since the epoch, up to which the newest backup contains every commit.
   * Absent below `BACKUPS_LEVEL` and while this incarnation has no backup.
   */
  readonly backedUpUntil?: number;
  /** Quota overrides set by operators, from feature level 2 on. Absent if there are none. */
  readonly quotas?: QuotaOverrides;
  /** The dynamic kinds. Each user partition adopts changes to them through its own log. */
  readonly kinds: KindsState;
  /** The cluster's active rules. Absent while all members have only the built-in kinds. */
  readonly rules?: ActiveRules;
}

/** A node that belongs to the cluster: it has a replica of every partition. */
export interface Member {
  readonly node: string;
  /**
   * Id of the only disk accepted for this node name. Null until the node joins with an empty disk.
   */
  readonly disk: string | null;
  /** The failure domain that the node has reported. */
  readonly zone?: string;
  /** Set while the member is removed from all partitions, permanently or to replace its disk. */
  readonly leaving?: 'forGood' | 'toReturn';
}

/** Commands of partition 0. Each is idempotent: proposing it a second time changes nothing. */
export type SystemCommand =
  | {
      /** Stores a change to the dynamic kinds. The leader has already validated the change. */
      readonly type: 'ChangeKinds';
      /** Generation of the kinds on which the change is based. */
      readonly from: number;
      readonly step: KindsChange;
    }
  | {
      readonly type: 'InitCluster';
      readonly clusterId: string;
      readonly incarnation: string;
      readonly began: InitialClusterConfig;
      /** Initial feature level of the cluster. Defaults to 1. */
      readonly featureLevel?: number;
      /** Fingerprints of the custom kinds in the nodes' binaries. Absent if there are none. */
      readonly rules?: RulesFingerprint;
    }
  /** Allows a node with this name to join the cluster. */
  | { readonly type: 'ExpectMember'; readonly node: string }
  /** Admits an expected node that has joined with an empty disk. */
  | { readonly type: 'AdmitDisk'; readonly node: string; readonly disk: string }
  /** Starts removing a member's replicas from all partitions. */
  | { readonly type: 'DismissMember'; readonly node: string; readonly returns: boolean }
  /** Retires a leaving member's disk once no partition depends on it. */
  | { readonly type: 'ForgetDisk'; readonly node: string; readonly disk: string }
  /** Pins a partition's voters. Null restores the default number, spread over the zones. */
  | {
      readonly type: 'PinVoters';
      readonly partition: number;
      readonly voters: readonly string[] | null;
    }
  | {
      readonly type: 'RaiseFeatureLevel';
      readonly level: number;
      /** Version of a release that supports the level, to which older nodes must be upgraded. */
      readonly knownBy: string;
    }
  /** Records the rules fingerprint and the zone that a node reports. */
  | {
      readonly type: 'SetRules';
      readonly node: string;
      readonly rules: RulesFingerprint;
      readonly zone?: string;
    }
  /** Records that a backup was created or extended up to the time `until`. */
  | { readonly type: 'NoteBackup'; readonly until: number }
  /** Sets the quota of one namespace, or of all (`EVERY_NAMESPACE`). Null removes the override. */
  | {
      readonly type: 'SetQuota';
      readonly namespace: string;
      readonly quota: Partial<NamespaceQuota> | null;
    }
  | {
      readonly type: 'BeginIncarnation';
      /** The incarnation that ends. */
      readonly from: string;
      readonly incarnation: string;
      /** Cluster id of the new incarnation. A changed id makes a copy that shares no history. */
      readonly clusterId: string;
      /** Disks of the nodes that hold all the data of the new incarnation. */
      readonly disks: DiskIdsByNode;
      /** Nodes that may join later, each with an empty disk. */
      readonly expected: readonly string[];
      readonly featureLevel: number;
      /** The newest kinds that any partition has applied, if partition 0 does not have them. */
      readonly kinds?: KindsState;
      readonly rules?: RulesFingerprint;
    };

export type SystemResult =
  | { readonly accepted: true; readonly changed: boolean }
  | { readonly accepted: false; readonly rule: string; readonly message: string };

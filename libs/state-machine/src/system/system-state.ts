import type { KindsChange, KindsState } from '@metad/kinds/rules';
import type { Beginning, Disks } from '@metad/raft';
import type { NamespaceQuota } from '../checks/namespace-quota.js';
import type { AgreedRules, RulesFingerprint } from './agreed-rules.js';
import type { StatedQuotas } from './quota-rules.js';

/** What partition 0 replicates: what every node must agree on before anything else. Plain JSON. */
export interface SystemState {
  readonly clusterId: string;
  /** Names this cluster's history; changed by a restore or a forced recovery. */
  readonly incarnation: string;
  /** Incarnations that this one goes back to, the newest last. Absent while there are none. */
  readonly former?: readonly string[];
  /** Gates new rules and entry formats: see `feature-level.ts`. */
  readonly featureLevel: number;
  /** A program that knows it; absent at the level that the cluster began with. */
  readonly levelKnownBy?: string;
  /** The same for ever: the log of each partition goes on from there. */
  readonly began: Beginning;
  /** Sorted by name. */
  readonly members: readonly Member[];
  /** By node: the disk that it had last and has no more. It never speaks again. */
  readonly forgotten?: Disks;
  /** By partition: who shall vote in it, where an operator has said so. */
  readonly pinned?: Readonly<Record<string, readonly string[]>>;
  /**
   * Of the newest backup: all that was committed up to then is in it; milliseconds since 1970. From
   * `BACKUPS_LEVEL` on; absent while there is none of this incarnation.
   */
  readonly backedUpUntil?: number;
  /** What operators have stated, from feature level 2 on; absent while that is nothing. */
  readonly quotas?: StatedQuotas;
  /** What applications have applied; each user partition takes it up through its own log. */
  readonly kinds: KindsState;
  /** Absent while all members have the built-in kinds and no others. */
  readonly rules?: AgreedRules;
}

/** A node that belongs to the cluster: it has a replica of every partition. */
export interface Member {
  readonly node: string;
  /** The only one that speaks for the name. Null until the node has come, with an empty one. */
  readonly disk: string | null;
  /** What fails together with it, as the node says. */
  readonly zone?: string;
  /** It is being taken out of all partitions: for good, or to come back with an empty disk. */
  readonly leaving?: 'forGood' | 'toReturn';
}

/** Commands of partition 0. Each may be proposed twice: the second changes nothing. */
export type SystemCommand =
  | {
      /** The leader has decided what becomes of the kinds: its program knows what they mean. */
      readonly type: 'ChangeKinds';
      /** Generation of the kinds that the step begins at. */
      readonly from: number;
      readonly step: KindsChange;
    }
  | {
      readonly type: 'InitCluster';
      readonly clusterId: string;
      readonly incarnation: string;
      readonly began: Beginning;
      /** 1 when absent. */
      readonly featureLevel?: number;
      /** What the nodes' programs have beside the built-in kinds; nothing when absent. */
      readonly rules?: RulesFingerprint;
    }
  /** A node of this name may come. */
  | { readonly type: 'ExpectMember'; readonly node: string }
  /** It has come, with an empty disk. */
  | { readonly type: 'AdmitDisk'; readonly node: string; readonly disk: string }
  /** Its replicas are taken away. */
  | { readonly type: 'DismissMember'; readonly node: string; readonly returns: boolean }
  /** No partition counts on it any more: its disk speaks for nobody from now on. */
  | { readonly type: 'ForgetDisk'; readonly node: string; readonly disk: string }
  /** Who shall vote in a partition; null: as many as usual, spread over the zones. */
  | {
      readonly type: 'PinVoters';
      readonly partition: number;
      readonly voters: readonly string[] | null;
    }
  | {
      readonly type: 'RaiseFeatureLevel';
      readonly level: number;
      /** A program that knows it: what a node needs whose own does not. */
      readonly knownBy: string;
    }
  /** A node says which rules its program has, and where it stands. */
  | {
      readonly type: 'SetRules';
      readonly node: string;
      readonly rules: RulesFingerprint;
      readonly zone?: string;
    }
  /** A backup was made, or gone on with. */
  | { readonly type: 'NoteBackup'; readonly until: number }
  /** What a namespace may take, or every one (`EVERY_NAMESPACE`); null: nothing special. */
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
      /** Another one than before makes it a copy, which has no part in the original's past. */
      readonly clusterId: string;
      /** Of the nodes that hold all there is. */
      readonly disks: Disks;
      /** Nodes that may come, each with an empty disk. */
      readonly expected: readonly string[];
      readonly featureLevel: number;
      /** The newest that some partition has taken up, where partition 0 does not know them. */
      readonly kinds?: KindsState;
      readonly rules?: RulesFingerprint;
    };

export type SystemResult =
  | { readonly accepted: true; readonly changed: boolean }
  | { readonly accepted: false; readonly rule: string; readonly message: string };

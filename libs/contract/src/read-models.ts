// What a node and an instance of a read model exchange on the instance's watch without events.
import type {
  ReadModelCondition,
  ReadModelFailedEntry,
  ReadModelGap,
  ReadModelIdentity,
  ReadModelJob,
  ReadModelJobOutcome,
} from './admin/read-model-replies.js';

export const READ_MODEL_LIMITS = {
  /** The two limits on registrations are rules of the log, so they change only with a feature level. */
  perNamespaceMax: 128,
  perPartitionMax: 4_096,
  versionMax: 99_999,
  /** Maximum number of versions in one list. */
  listedMax: 200,
  /** Maximum number of namespaces whose erasures one request asks for. */
  askedNamespacesMax: 256,
  /** A failure in more namespaces than this is probably the model's, so it stops the whole model. */
  parkedNamespacesMax: 20,
  /** A node shortens every text of an instance to this many characters. */
  textCharsMax: 500,
  /** A model has a `problem` once it has been failing, waiting, behind or missing for this long. */
  problemMs: 60_000,
} as const;

/** The error in the outcome of a cancelled job. */
export const JOB_CANCELLED_ERROR = 'the job was cancelled';

const jobIdPrefixLength = 8;

/** A job's id is a UUID that begins like the id of its version, so that it is found also while no instance runs. */
export const formatJobId = (modelId: string, uuid: string): string =>
  modelId.slice(0, jobIdPrefixLength) + uuid.slice(jobIdPrefixLength);

export const isJobIdOf = (modelId: string, jobId: string): boolean =>
  formatJobId(modelId, jobId) === jobId;

/** The field `model` of the request that opens an instance's watch. */
export interface RegisteringModel extends Omit<ReadModelIdentity, 'over'> {
  /** The namespace in which a model over all namespaces registers. Only the watch subject of `_all` accepts it. */
  readonly home?: string | undefined;
}

export type ModelRequest =
  /** The instance briefly waits for its tables to reach `position`, and then reports in any case. */
  | { readonly action: 'status'; readonly position: string | null }
  /** The answer also has the condition, from the same read. `position` only gives the job's lag. */
  | {
      readonly action: 'outcome';
      readonly position: string | null;
      readonly jobId?: string | undefined;
    }
  | { readonly action: 'activate' | 'cancel'; readonly jobId?: string | undefined }
  | { readonly action: ReadModelJob['type'] }
  /** The instance refuses unless its tables are at `position`. */
  | {
      readonly action: 'resume';
      readonly position: string | null;
      readonly acceptMissedErasures?: boolean | undefined;
    }
  | { readonly action: 'skip'; readonly failure: ReadModelFailedEntry }
  | { readonly action: 'drop'; readonly other: ReadModelIdentity };

/** An answer has `error`, or the fields that belong to the request's action. */
export interface ModelAnswer {
  readonly error?: { readonly message: string; readonly isRefusal: boolean } | undefined;
  readonly condition?: ReadModelCondition | undefined;
  readonly outcome?: ReadModelJobOutcome | null | undefined;
  readonly jobId?: string | undefined;
  readonly gap?: ReadModelGap | null | undefined;
  readonly isSchemaDropped?: boolean | undefined;
}

/** The field `ask` of a progress message. The instance returns the token with its answer. */
export interface ModelQuestion {
  readonly token: string;
  readonly request: ModelRequest;
}

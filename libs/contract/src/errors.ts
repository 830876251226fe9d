/**
 * Every error code that a client can receive, with its HTTP status and whether a retry can succeed.
 * See docs/reference/errors.md.
 */
export const ERROR_CODES = {
  INVALID_ARGUMENT: { status: 400, retryable: false },
  UNAUTHENTICATED: { status: 401, retryable: false },
  FORBIDDEN: { status: 403, retryable: false },
  NOT_FOUND: { status: 404, retryable: false },
  UNKNOWN_COMMAND: { status: 404, retryable: false },
  UNKNOWN_QUERY: { status: 404, retryable: false },
  UNKNOWN_KIND: { status: 404, retryable: false },
  VERSION_CONFLICT: { status: 409, retryable: false },
  PRECONDITION_FAILED: { status: 409, retryable: false },
  ALREADY_OWNED: { status: 409, retryable: false },
  COMMAND_ID_REUSED: { status: 409, retryable: false },
  CROSS_PARTITION: { status: 409, retryable: false },
  POSITION_COMPACTED: { status: 410, retryable: false },
  INCARNATION_CHANGED: { status: 410, retryable: false },
  TOO_LARGE: { status: 413, retryable: false },
  RULE_VIOLATED: { status: 422, retryable: false },
  POSITION_NOT_REACHED: { status: 425, retryable: true },
  RATE_LIMITED: { status: 429, retryable: true },
  QUOTA_EXCEEDED: { status: 429, retryable: false },
  NO_LEADER: { status: 503, retryable: true },
  NOT_LEADER: { status: 503, retryable: true },
  PARTITION_MOVED: { status: 503, retryable: true },
  OVERLOADED: { status: 503, retryable: true },
  RESTORING: { status: 503, retryable: true },
  STORAGE_FULL: { status: 503, retryable: true },
  OUTCOME_UNKNOWN: { status: 504, retryable: true },
  DEADLINE_EXCEEDED: { status: 504, retryable: false },
} as const satisfies Record<string, { status: number; retryable: boolean }>;

export type ErrorCode = keyof typeof ERROR_CODES;

/** The body of an error reply. */
export interface ErrorBody {
  readonly error: {
    readonly code: ErrorCode;
    readonly status: number;
    readonly message: string;
    /** True if the command certainly did not take effect. False only for OUTCOME_UNKNOWN. */
    readonly definite: boolean;
    readonly retryable: boolean;
    readonly details: Readonly<Record<string, unknown>>;
  };
}

/** What the option `errors` of a kind declares for a rule. A public API may show it. */
export interface DeclaredError<Code extends string = string> {
  readonly code: Code;
  readonly message?: string | undefined;
}

let omitsRetryableStacks = false;

/**
 * Lets this process create retryable errors without stack traces. An overloaded node creates thousands
 * of them per second, and capturing their stacks would take a fifth of its time.
 */
export function omitStacksOfRetryableErrors(): void {
  omitsRetryableStacks = true;
}

/** An error that can be returned to a client. Its `message` should say what to do next. */
export class MetadError extends Error {
  override readonly name = 'MetadError';

  constructor(
    readonly code: ErrorCode,
    message: string,
    readonly details: Readonly<Record<string, unknown>> = {},
  ) {
    const { stackTraceLimit } = Error;
    const omitsStack = omitsRetryableStacks && ERROR_CODES[code]?.retryable;
    if (omitsStack) Error.stackTraceLimit = 0;
    super(message);
    if (omitsStack) Error.stackTraceLimit = stackTraceLimit;
  }

  get status(): number {
    return ERROR_CODES[this.code].status;
  }

  get definite(): boolean {
    return this.code !== 'OUTCOME_UNKNOWN';
  }

  /** The entry for the broken rule in the `errors` of the rejected kind, if there is one. */
  get declared(): DeclaredError | undefined {
    return this.details['declared'] as DeclaredError | undefined;
  }

  toBody(): ErrorBody {
    const { status, retryable } = ERROR_CODES[this.code];
    const { code, message, definite, details } = this;
    return { error: { code, status, message, definite, retryable, details } };
  }
}

/**
 * Builds the PARTITION_MOVED error for a client that used an outdated partition map and reached the
 * wrong leader.
 */
export function partitionMovedError(owner: number, generation: number): MetadError {
  const message = `the key belongs to partition ${owner}; refresh the partition map`;
  const details = { partition: owner, generation, retryAfterMs: 0 };
  return new MetadError('PARTITION_MOVED', message, details);
}

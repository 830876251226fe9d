import { Injectable } from '@nestjs/common';
import { parseWithSchema, unknownNameError, MetadError } from '@metad/contract';
import { omitZeroValues } from '@metad/contract/requests';
import { invariant } from '@metad/foundation';
import { describeFailure, isDatabaseOutage } from '@metad/projection';
import { databaseUnusableError } from '../projection/projection-table-reader.js';
import { asMetadError } from '../transport/incoming-request.js';
import { findAdminOperations, type AdminOperation } from './admin-operation.js';

/** The caller of an admin operation, as far as it is known. */
export interface AdminCaller {
  /**
   * How the request arrived. The value `node` means that a peer node sent the request as one step
   * of an admin operation that the peer is running.
   */
  readonly via: 'nats' | 'http' | 'node';
  /** The name that the caller claims for itself. It is not verified. */
  readonly actor: string | null;
  /** The authenticated identity of the caller, or null if there is none. */
  readonly provedBy: string | null;
  /** True if the request names no node, so that another node may carry it out. */
  readonly isForAnyNode?: boolean;
}

export interface AdminOperationRecord extends AdminCaller {
  readonly noun: string;
  readonly verb: string;
  readonly body: unknown;
  /** `done` if the operation succeeded, or else its error code. */
  readonly outcome: string;
  /** The error, if the operation failed on this node. */
  readonly error?: MetadError;
}

type BodySummarizer = (body: unknown) => Promise<unknown>;

const ANONYMOUS_CALLER: AdminCaller = { via: 'nats', actor: null, provedBy: null };

/** Validates, runs and audits administrative operations. `AdminOperationExplorer` registers them. */
@Injectable()
export class AdminRouter {
  private readonly operations = new Map<string, AdminOperation>();
  private readonly peerOperations = new Map<string, AdminOperation>();
  private readonly summarizers = new Map<string, BodySummarizer>();
  private listener: (act: AdminOperationRecord) => void = () => undefined;

  /**
   * Sets the audit listener, which is called after each modifying admin operation, successful or
   * not. A forwarded operation is reported only by the node that first received it, because only
   * that node knows the caller.
   */
  onOperation(listener: (act: AdminOperationRecord) => void): void {
    this.listener = listener;
  }

  /**
   * Makes the audit listener receive a summary of an operation's body, made before the operation
   * runs.
   */
  summarizeBodyOf(name: string, summarize: BodySummarizer): void {
    this.summarizers.set(name, summarize);
  }

  /** Registers the methods of `provider` that are marked as operations. */
  register(provider: object): void {
    for (const operation of findAdminOperations(provider)) {
      const { name } = operation;
      const isKnown = this.operations.has(name) || this.peerOperations.has(name);
      invariant(!isKnown, `the operation ${name} is registered only once`);
      (operation.isPeerOnly ? this.peerOperations : this.operations).set(name, operation);
    }
  }

  /**
   * Passes a forwarded operation to the audit listener. The target node cannot audit the operation,
   * because it does not know the original caller.
   */
  report(act: AdminOperationRecord): void {
    this.listener(act);
  }

  /** Returns the sorted names of all operations, such as `partition.describe`. */
  names(): string[] {
    return [...this.operations.keys()].sort();
  }

  /** Returns all operations with the schemas of their request bodies. */
  list(): readonly Pick<AdminOperation, 'name' | 'schema'>[] {
    return [...this.operations.values()];
  }

  /** Returns false only for an operation that exists and changes something. */
  changesNothing(noun: string, verb: string): boolean {
    return this.operations.get(`${noun}.${verb}`)?.changes !== true;
  }

  /**
   * Returns true if the reader role may call the operation: it exists, changes nothing and is not
   * private.
   */
  onlyReads(noun: string, verb: string): boolean {
    const found = this.operations.get(`${noun}.${verb}`);
    return found !== undefined && !found.changes && !found.isPrivate;
  }

  /**
   * Validates the body and runs an admin operation. Throws UNKNOWN_COMMAND, INVALID_ARGUMENT or the
   * operation's own error.
   */
  async execute(
    noun: string,
    verb: string,
    body: unknown,
    caller: AdminCaller = ANONYMOUS_CALLER,
  ): Promise<unknown> {
    const name = `${noun}.${verb}`;
    const forPeers = caller.via === 'node' ? this.peerOperations.get(name) : undefined;
    const found = forPeers ?? this.operations.get(name);
    if (!found) throw unknownNameError('UNKNOWN_COMMAND', name, this.operations.keys());
    if (!found.changes || caller.via === 'node') return perform(found, body, caller);
    const summarize = this.summarizers.get(name);
    const act = { ...caller, noun, verb, body: summarize ? await summarize(body) : body };
    try {
      const result = await perform(found, body, caller);
      this.listener({ ...act, outcome: 'done' });
      return result;
    } catch (exception) {
      const error = asMetadError(exception);
      this.listener({ ...act, outcome: error.code, error });
      throw exception;
    }
  }
}

const perform = async (
  operation: AdminOperation,
  body: unknown,
  caller: AdminCaller,
): Promise<unknown> => {
  const { schema } = operation;
  const request = caller.via === 'node' ? body : omitZeroValues(schema, body);
  try {
    return await operation.handle(parseWithSchema(schema, request), caller);
  } catch (error) {
    throw isDatabaseOutage(error) ? outageError(operation, error) : error;
  }
};

/** A change may have been committed before its connection failed. */
function outageError({ changes, isPeerOnly }: AdminOperation, cause: unknown): MetadError {
  const reason = describeFailure(cause);
  if (!changes && !isPeerOnly) return databaseUnusableError(reason);
  return new MetadError(
    'OUTCOME_UNKNOWN',
    `the operation may or may not have taken effect: ${reason}`,
  );
}

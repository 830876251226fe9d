import { requireValidName, type CommandRequest } from '@metad/contract';
import {
  omitCommandZeroValues,
  resolveRequestName,
  resolveRequestNamespace,
  parseCommandEnvelope,
  type RequestBody,
} from '@metad/contract/requests';
import { hasSteps, type KindRegistry } from '@metad/kinds/rules';
import type { CommandTrace } from '../telemetry/tracing/command-trace.js';
import type { IncomingRequest } from '../transport/incoming-request.js';
import type { CommandReplyEncoder } from './command-reply-encoder.js';
import type { RoutedCommand } from './command-router.js';
import type { CommandSealing } from '../secrets/command-sealing.js';

/** Holds the state of one command while the node handles it. */
export class InFlightCommand {
  /** The start of the latency that the metrics report, which excludes the wait for a lock. */
  startedAt = performance.now();
  /**
   * The namespace, command name and body are stored as soon as each is parsed, so that the audit
   * log can describe a request that later fails validation.
   */
  namespace = '';
  command = '';
  body: RequestBody | null = null;
  /**
   * The validated command and its partition. Null unless this node handles the command as the
   * partition's leader.
   */
  routed: RoutedCommand | null = null;
  /** Encodes the command's reply. Null until this node, as the leader, proposes the command. */
  replyEncoder: CommandReplyEncoder | null = null;
  /** True if the command was forwarded and the leader has replied. */
  isAnsweredByLeader = false;
  /** The name of the outcome, once this node has accepted the command as the leader. */
  outcome: string | null = null;
  /** Set once the command is known to write a secret field. The sealing must then be ended. */
  sealing: CommandSealing | null = null;
  /** The number of attempts to reach the partition's leader, including the current one. */
  attempts = 0;

  constructor(
    readonly request: IncomingRequest,
    /**
     * True if the request was sent to the NATS subject of a partition's leader. The namespace and
     * command name are then in the body instead of the subject.
     */
    readonly isAtLeader: boolean,
    readonly trace: CommandTrace | null = null,
  ) {}

  /**
   * Parses and validates the request's namespace, its command name and the fields that all commands
   * share, such as `commandId`. Throws TOO_LARGE or INVALID_ARGUMENT.
   */
  read(registry: KindRegistry): void {
    const { isAtLeader, request } = this;
    if (!isAtLeader) {
      const [namespace = '', command = '', user] = request.names;
      this.namespace = namespace;
      this.command = command;
      if (user !== undefined) requireValidName('user', user);
    }
    const { value } = request.read();
    const name = isAtLeader ? value['command'] : this.command;
    const isBatch = typeof name === 'string' && hasSteps(registry, name);
    this.body = request.replaceBody(omitCommandZeroValues(value, isBatch));
    const { namespace, command } = this.body.value;
    this.namespace = resolveRequestNamespace(isAtLeader ? null : this.namespace, namespace);
    this.command = resolveRequestName('command', isAtLeader ? null : this.command, command);
    parseCommandEnvelope(this.body.value, this.command);
  }

  /** The command's parsed and validated request body. Valid only after `read()` has been called. */
  get envelope(): CommandRequest {
    return this.request.read().value as unknown as CommandRequest;
  }

  /**
   * The request body as the bytes that the Raft log will store. Valid only after `read()` has been
   * called.
   */
  get bytes(): Uint8Array {
    return this.request.read().body;
  }
}

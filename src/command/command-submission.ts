import { requireValidName, type CommandRequest } from '@metad/contract';
import {
  resolveRequestName,
  resolveRequestNamespace,
  parseEnvelope,
  type RequestBody,
} from '@metad/contract/requests';
import type { CommandTrace } from '../telemetry/tracing/command-trace.js';
import type { IncomingRequest } from '../transport/incoming-request.js';
import type { RoutedCommand } from './command-router.js';

/** Holds the state of one command while the node handles it. */
export class CommandSubmission {
  readonly startedAt = performance.now();
  /**
   * `read` sets the namespace, command and body as it parses them, so that the audit log can
   * describe a request that fails validation.
   */
  namespace = '';
  command = '';
  body: RequestBody | null = null;
  /**
   * The routed command. It is set only when this node handles the command as the partition's
   * leader.
   */
  routed: RoutedCommand | null = null;
  /** True if the command was forwarded and the leader has replied. */
  isAnsweredByLeader = false;

  constructor(
    readonly request: IncomingRequest,
    /**
     * True if the request was sent to a leader's subject, so that its body names the namespace and
     * the command.
     */
    readonly isAtLeader: boolean,
    readonly trace: CommandTrace | null = null,
  ) {}

  /** Validates the names and the envelope. Throws TOO_LARGE or INVALID_ARGUMENT. */
  read(): void {
    const { isAtLeader, request } = this;
    if (!isAtLeader) {
      const [namespace = '', command = '', user] = request.names;
      this.namespace = namespace;
      this.command = command;
      if (user !== undefined) requireValidName('user', user);
    }
    this.body = request.read();
    const { namespace, command } = this.body.value;
    this.namespace = resolveRequestNamespace(isAtLeader ? null : this.namespace, namespace);
    this.command = resolveRequestName('command', isAtLeader ? null : this.command, command);
    parseEnvelope(this.body.value);
  }

  /** The validated envelope. Available after `read`. */
  get envelope(): CommandRequest {
    return this.request.read().value as unknown as CommandRequest;
  }

  /** The body as the log will store it. Available after `read`. */
  get bytes(): Uint8Array {
    return this.request.read().body;
  }
}

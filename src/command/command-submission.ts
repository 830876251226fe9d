import { mustBeName, type CommandRequest } from '@metad/contract';
import { nameOf, namespaceOf, parseEnvelope, type RequestBody } from '@metad/contract/requests';
import type { CommandTrace } from '../telemetry/tracing/command-trace.js';
import type { IncomingRequest } from '../transport/incoming-request.js';
import type { RoutedCommand } from './command-router.js';

/** What is known about one command while it is being handled. */
export class CommandSubmission {
  readonly startedAt = performance.now();
  /** The names and the body are filled in as far as `read` gets, for the audit of a rejection. */
  namespace = '';
  command = '';
  body: RequestBody | null = null;
  /** Set once this node has taken the command as its partition's leader. */
  routed: RoutedCommand | null = null;
  /** True once another node, the leader, has answered. */
  isAnsweredByLeader = false;

  constructor(
    readonly request: IncomingRequest,
    /** True if the body names the namespace and the command, and the subject does not. */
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
      if (user !== undefined) mustBeName('user', user);
    }
    this.body = request.read();
    const { namespace, command } = this.body.value;
    this.namespace = namespaceOf(isAtLeader ? null : this.namespace, namespace);
    this.command = nameOf('command', isAtLeader ? null : this.command, command);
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

import { Inject, Injectable } from '@nestjs/common';
import { isEarlyCommandError, type MetadError } from '@metad/contract';
import { isWritesPausedError } from '@metad/state-machine';
import { TRACING_TOKEN } from '../common/tokens.js';
import { MetricsRegistry } from '../telemetry/metrics-registry.js';
import type { CommandTrace } from '../telemetry/tracing/command-trace.js';
import type { CommandTracer } from '../telemetry/tracing/command-tracer.js';
import type { IncomingRequest } from '../transport/incoming-request.js';
import { CommandRejectionEmitter } from './command-rejection-emitter.js';
import type { InFlightCommand } from './in-flight-command.js';
import { isEndOfWait } from './lock-queue.service.js';

/** Reports how a command has ended to the metrics, its trace and the listeners for rejections. */
@Injectable()
export class CommandReporter {
  constructor(
    private readonly metrics: MetricsRegistry,
    private readonly rejections: CommandRejectionEmitter,
    @Inject(TRACING_TOKEN) private readonly tracer: CommandTracer | null,
  ) {}

  startTrace(request: IncomingRequest): CommandTrace | null {
    return this.tracer?.receive(request.header('traceparent')) ?? null;
  }

  reportSuccess(submission: InFlightCommand): void {
    if (submission.outcome !== null) this.count(submission, submission.outcome);
    submission.trace?.end(null);
  }

  reportFailure(submission: InFlightCommand, error: MetadError): void {
    const { namespace, command, routed, request, trace, isAnsweredByLeader } = submission;
    const { via, provedBy } = request;
    // Nothing has failed: a standby gets the first answer every few seconds, and the second one is
    // the consequence of another command's delay or refusal.
    if (isEndOfWait(error) || isEarlyCommandError(error)) return trace?.end(null);
    this.count(submission, isWritesPausedError(error) ? 'paused' : error.code);
    // A leader writes the commands that it rejects to the audit log, so the forwarding node
    // normally does not. The exception is a command from an authenticated caller. The forwarding
    // node audits that command too, because only it knows whether the caller used HTTP or NATS.
    if (!isAnsweredByLeader || provedBy !== null) {
      const body = submission.body?.value ?? null;
      this.rejections.report({ namespace, command, body, error, via, provedBy });
    }
    trace?.end(`${error.code}: ${error.message}`);
    const commandId = routed?.request.commandId ?? null;
    request.logFields = { namespace, command, commandId, partition: routed?.partition ?? null };
  }

  /** Only the partition's leader counts a command, so that a forwarded one is not counted twice. */
  private count({ routed, isAnsweredByLeader, startedAt }: InFlightCommand, outcome: string): void {
    if (routed === null || isAnsweredByLeader) return;
    this.metrics.commandAnswered(routed.command, outcome, startedAt);
  }
}

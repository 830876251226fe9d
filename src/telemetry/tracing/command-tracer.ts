import type { AppliedEntry } from '@metad/eventsourcing';
import type { Link, SpanContext, SpanOptions } from '@opentelemetry/api';
import { commandSpanContext, parseTraceparent } from './trace-context.js';
import { CommandTrace, type CommandTimings } from './command-trace.js';

/**
 * Writes a finished span and returns its context. A null `parent` starts a new trace. Times are
 * `performance.now()` values.
 */
type WriteSpan = (
  name: string,
  parent: SpanContext | null,
  endTime: number,
  options: SpanOptions & { readonly startTime: number; readonly failure?: string | null },
) => SpanContext;

/**
 * Maximum number of applied commands that are tracked until they are projected. Beyond it, the
 * oldest are forgotten.
 */
const unprojectedMax = 20_000;

/**
 * Writes the OpenTelemetry spans of commands. The leader adds the `receive`, `propose`, `commit`
 * and `apply` spans to the caller's trace. Each node adds a `project` span to a separate trace
 * whose id is the commandId, because log entries do not carry the caller's trace context. This
 * class is instantiated only if tracing is configured.
 *
 * The log omits the context because it would enlarge every entry, and a retry may have another one.
 *
 * `METAD_TRACE_RATIO` samples by commandId, so all nodes keep the same commands.
 */
export class CommandTracer {
  /**
   * The time at which this node applied each entry whose rows are not yet in PostgreSQL. The key is
   * the entry's position, because a transaction has one commandId in several partitions.
   */
  private readonly unprojected = new Map<string, number>();

  constructor(
    private readonly write: WriteSpan,
    private readonly ratio: number,
    private readonly close: () => Promise<void>,
  ) {}

  /**
   * Starts the trace of a command that has arrived over NATS or HTTP. `traceparent` is empty if the
   * header is absent.
   */
  receive(traceparent: string): CommandTrace {
    return new CommandTrace(traceparent, (timings) => this.writeCommand(timings));
  }

  /**
   * Records when this node applied a log entry. That time becomes the start of the entry's
   * `project` tracing span.
   */
  applied({ commandId, partition, index }: AppliedEntry): void {
    if (commandId === null || commandSpanContext(commandId, this.ratio) === null) return;
    if (this.unprojected.size >= unprojectedMax) {
      const [oldest] = this.unprojected.keys();
      this.unprojected.delete(oldest ?? '');
    }
    this.unprojected.set(`${partition}/${index}`, performance.now());
  }

  /**
   * Writes a `project` tracing span for each log entry whose rows have just been committed to
   * PostgreSQL.
   */
  projected(entries: readonly AppliedEntry[]): void {
    const endTime = performance.now();
    for (const entry of entries) {
      const { commandId, command, partition, index } = entry;
      const startTime =
        commandId === null ? undefined : this.unprojected.get(`${partition}/${index}`);
      if (commandId === null || startTime === undefined) continue;
      this.unprojected.delete(`${partition}/${index}`);
      const attributes = attributesOf({ command: command ?? '', commandId, partition, index });
      this.write('project', commandSpanContext(commandId, this.ratio), endTime, {
        startTime,
        attributes,
      });
    }
  }

  /** Exports the finished spans and stops tracing. */
  shutdown(): Promise<void> {
    return this.close();
  }

  private writeCommand(timings: CommandTimings): void {
    const { commandId, receivedAt, proposedAt, committedAt, appliedAt, endedAt } = timings;
    const { error: failure } = timings;
    const own = commandId === null ? null : commandSpanContext(commandId, this.ratio);
    const caller = parseTraceparent(timings.traceparent);
    // Write no spans for a command that is not sampled. Also skip a forwarded command, because the
    // leader writes its spans.
    if (caller === null && own === null && (commandId !== null || failure === null)) return;
    const links: Link[] = caller !== null && own !== null ? [{ context: own }] : [];
    const attributes = attributesOf(timings);
    const options = { kind: SERVER, startTime: receivedAt, attributes, links, failure };
    const received = this.write('receive', caller ?? own, endedAt, options);
    if (proposedAt === 0) return;
    const proposeEnd = appliedAt === 0 ? endedAt : appliedAt;
    const proposed = this.write('propose', received, proposeEnd, { startTime: proposedAt });
    if (committedAt === 0) return;
    this.write('commit', proposed, committedAt, { startTime: proposedAt });
    this.write('apply', proposed, proposeEnd, { startTime: committedAt });
  }
}

/**
 * The value of `SpanKind.SERVER`. Importing the enum would load OpenTelemetry even when tracing is
 * off.
 */
const SERVER = 1;

function attributesOf(
  of: Pick<CommandTimings, 'command' | 'partition' | 'index'> & { commandId: string | null },
): Record<string, string | number> {
  const { command, commandId, partition, index } = of;
  if (commandId === null) return {};
  return {
    'metad.command': command,
    'metad.command_id': commandId,
    'metad.partition': partition,
    ...(index > 0 && { 'metad.index': index }),
  };
}

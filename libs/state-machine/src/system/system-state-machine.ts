import { invariant, parseJson, type LogIndex, type LogTime } from '@metad/foundation';
import { RecordSetDigest, hashContent, hasSameJsonContent } from '@metad/eventsourcing';
import type { Entry, SnapshotMeta, StateSnapshot, StateMachine } from '@metad/raft';
import { decodeStateMachineEntry, type StateDigestEntryPayload } from '../command-codec.js';
import { DigestCheckedStateMachine } from '../digest-checked-state-machine.js';
import { FEATURE_LEVELS, assertFeatureLevelSupported, UnreadableEntry } from '../feature-level.js';
import { findPauseRefusal, isRaiseDuringPause } from '../pause/cluster-pause.js';
import { decideSystemCommand } from './system-rules.js';
import type { SystemCommand, SystemCommandResult, SystemState } from './system-state.js';

/**
 * The state machine of partition 0. The state is small and rarely changes, so it is one immutable
 * object that each change replaces. A snapshot is that object as JSON.
 */
export class SystemStateMachine extends DigestCheckedStateMachine implements StateMachine {
  readonly isUrgent = true;
  private index = 0 as LogIndex;
  private time = 0 as LogTime;
  private current: SystemState | null = null;

  /** `onChange` is called after every state change, including the restore of a snapshot. */
  constructor(
    private readonly onChange: (state: SystemState) => void,
    /** The feature levels that this binary supports. */
    readonly levels = FEATURE_LEVELS,
  ) {
    super();
  }

  /** Returns an independent copy of this state machine, without the `onChange` listener. */
  copy(): SystemStateMachine {
    const copy = new SystemStateMachine(() => undefined, this.levels);
    [copy.index, copy.time, copy.current] = [this.index, this.time, this.current];
    return copy;
  }

  /** Returns the system state, or null until this replica has applied the cluster's bootstrap. */
  state(): SystemState | null {
    return this.current;
  }

  appliedIndex(): LogIndex {
    return this.index;
  }

  logTime(): LogTime {
    return this.time;
  }

  /** Returns the digest of the system state. Replicas at the same index agree on it. */
  digest(): string {
    const digest = new RecordSetDigest();
    digest.add(hashContent(this.current));
    return digest.toString();
  }

  /** Applies an entry. Returns a `SystemCommandResult` for a system command, and otherwise undefined. */
  apply(entry: Entry, _attachment: unknown): SystemCommandResult | undefined {
    invariant(entry.index === this.index + 1, 'log entries must be applied in order, exactly once');
    if (entry.kind !== 'command') {
      this.index = entry.index;
      return undefined;
    }
    const { type, level, time, body } = decodeStateMachineEntry(entry.data, true, this.levels);
    if (type !== 'system' && type !== 'digest')
      throw new UnreadableEntry(`a ${type} entry in partition 0`);
    this.index = entry.index;
    this.time = time;
    if (type === 'digest') {
      this.compare(parseJson(body) as StateDigestEntryPayload, this.digest());
      return undefined;
    }
    return this.decide(parseJson(body) as SystemCommand, level);
  }

  capture(): StateSnapshot {
    const image: SystemImage = {
      level: this.current?.featureLevel ?? 0,
      index: this.index,
      time: this.time,
      state: this.current,
    };
    return { index: this.index, chunks: () => oneChunk(image), release: () => undefined };
  }

  async restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    const image = parseJson(Buffer.concat(parts).toString('utf8')) as SystemImage;
    assertFeatureLevelSupported(image.level, this.levels, image.state?.levelKnownBy);
    invariant(
      image.index === meta.index,
      'snapshot data must have the log index given in its metadata',
    );
    this.index = image.index;
    this.time = image.time;
    this.mark = null;
    this.become(image.state);
  }

  private decide(command: SystemCommand, entryLevel: number): SystemCommandResult {
    const pauseRefusal = isRaiseDuringPause(command, entryLevel)
      ? null
      : findPauseRefusal(this.current, command);
    const { state, refusal } = pauseRefusal ?? decideSystemCommand(this.current, command);
    if (refusal !== null) return refusal;
    const changed = !hasSameJsonContent(state, this.current);
    if (changed) this.become(state);
    return { accepted: true, changed };
  }

  private become(state: SystemState | null): void {
    if (state !== null)
      assertFeatureLevelSupported(state.featureLevel, this.levels, state.levelKnownBy);
    this.current = state;
    if (state !== null) this.onChange(state);
  }
}

interface SystemImage {
  /** Feature level that was active when the snapshot was taken, which determines its format. */
  readonly level: number;
  readonly index: LogIndex;
  readonly time: LogTime;
  readonly state: SystemState | null;
}

async function* oneChunk(image: SystemImage): AsyncGenerator<Uint8Array> {
  yield Buffer.from(JSON.stringify(image));
}

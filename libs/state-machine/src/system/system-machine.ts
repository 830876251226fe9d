import { invariant } from '@metad/foundation';
import type { LogIndex, LogTime } from '@metad/foundation';
import { Digest, hashContent, sameContent } from '@metad/eventsourcing';
import type { Entry, SnapshotMeta, StateImage, StateMachine } from '@metad/raft';
import { decodeEntry } from '../command-codec.js';
import type { DigestPayload } from '../command-codec.js';
import { ComparedMachine } from '../compared-machine.js';
import { FEATURE_LEVELS, mustKnow, UnreadableEntry } from '../feature-level.js';
import { decideSystem } from './system-rules.js';
import type { SystemCommand, SystemResult, SystemState } from './system-state.js';

/**
 * The state machine of partition 0. Its state is small and changes rarely, so it is one immutable
 * object, replaced by every command that changes it; the image is its JSON.
 */
export class SystemMachine extends ComparedMachine implements StateMachine {
  readonly isUrgent = true;
  private index = 0 as LogIndex;
  private time = 0 as LogTime;
  private current: SystemState | null = null;

  /** `onChange` is called after every change, also when an image took the state's place. */
  constructor(
    private readonly onChange: (state: SystemState) => void,
    /** Feature levels that the program knows. */
    readonly levels = FEATURE_LEVELS,
  ) {
    super();
  }

  /** Another one that goes on from here by itself. */
  copy(): SystemMachine {
    const copy = new SystemMachine(() => undefined, this.levels);
    [copy.index, copy.time, copy.current] = [this.index, this.time, this.current];
    return copy;
  }

  /** Null until the cluster's beginning is applied here. */
  state(): SystemState | null {
    return this.current;
  }

  appliedIndex(): LogIndex {
    return this.index;
  }

  logTime(): LogTime {
    return this.time;
  }

  /** Equal on two replicas that applied the same index. */
  digest(): string {
    const digest = new Digest();
    digest.add(hashContent(this.current));
    return digest.toString();
  }

  /** Returns a `SystemResult` for a command, else undefined. */
  apply(entry: Entry, _attachment: unknown): SystemResult | undefined {
    invariant(entry.index === this.index + 1, 'entries are applied in order, each once');
    if (entry.kind !== 'command') {
      this.index = entry.index;
      return undefined;
    }
    const { type, time, body } = decodeEntry(entry.data, true, this.levels);
    if (type !== 'system' && type !== 'digest')
      throw new UnreadableEntry(`a ${type} entry in partition 0`);
    this.index = entry.index;
    this.time = time;
    if (type === 'digest') {
      this.compare(JSON.parse(body) as DigestPayload, this.digest());
      return undefined;
    }
    return this.decide(JSON.parse(body) as SystemCommand);
  }

  capture(): StateImage {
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
    const image = JSON.parse(Buffer.concat(parts).toString('utf8')) as SystemImage;
    mustKnow(image.level, this.levels, image.state?.levelKnownBy);
    invariant(image.index === meta.index, 'an image is of the index that its snapshot names');
    this.index = image.index;
    this.time = image.time;
    this.mark = null;
    this.become(image.state);
  }

  private decide(command: SystemCommand): SystemResult {
    const { state, refusal } = decideSystem(this.current, command);
    if (refusal !== null) return refusal;
    const changed = !sameContent(state, this.current);
    if (changed) this.become(state);
    return { accepted: true, changed };
  }

  private become(state: SystemState | null): void {
    if (state !== null) mustKnow(state.featureLevel, this.levels, state.levelKnownBy);
    this.current = state;
    if (state !== null) this.onChange(state);
  }
}

interface SystemImage {
  /** In force when it was made: it has the format of that level. */
  readonly level: number;
  readonly index: LogIndex;
  readonly time: LogTime;
  readonly state: SystemState | null;
}

async function* oneChunk(image: SystemImage): AsyncGenerator<Uint8Array> {
  yield Buffer.from(JSON.stringify(image));
}

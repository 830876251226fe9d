// Below feature level 6, the cluster stores no field history, and below level 10 no default history.
// A node derives them from the successive declarations of a kind, by the rules that store them.
//
// The result depends on what a node has seen, so it serves only to present past versions. It must
// reach neither a decision nor the log.
import { extendDefaultHistory, NO_REPLACED_DEFAULTS } from '../computed-fields/default-history.js';
import {
  extendFieldHistory,
  rememberedFieldNames,
  type FieldHistory,
} from '../computed-fields/field-history.js';
import {
  storedDefaultHistoryOf,
  type ActiveKinds,
  type AppliedKind,
  type KindHistories,
  type RawKindDeclaration,
} from './active-kinds.js';

const NO_CHANGES: KindHistories = { fieldHistory: [], defaultHistory: NO_REPLACED_DEFAULTS };

/**
 * A set of kinds, with the complete field history of each traced kind. A kind is traced if all its
 * declarations have been seen. A partial history would be unsafe: it could contain the removal of a
 * field, but not the earlier computation of the field that replaced it.
 */
export class TracedKinds {
  private presentedKinds: ActiveKinds | null = null;

  private constructor(
    readonly kinds: ActiveKinds,
    private readonly histories: ReadonlyMap<string, KindHistories>,
  ) {}

  static startingAt(kinds: ActiveKinds): TracedKinds {
    return new TracedKinds(kinds, new Map());
  }

  /** The kinds with which to present past versions. An untraced kind has its stored history. */
  get presented(): ActiveKinds {
    return (this.presentedKinds ??= this.kinds.withHistories((one) => {
      const [traced, stored] = [this.histories.get(one.kind), storedDefaultHistoryOf(one)];
      return {
        fieldHistory: traced?.fieldHistory ?? one.fieldHistory ?? [],
        // A restore that reverts a change also reverts the stored history, but not the derived one.
        defaultHistory: stored.isComplete ? stored : (traced?.defaultHistory ?? stored),
      };
    }));
  }

  get isComplete(): boolean {
    return this.histories.size === this.kinds.applied.length;
  }

  /** Returns the complete field history of a kind, or undefined if the kind is not traced. */
  historyOf(kind: string): FieldHistory | undefined {
    return this.histories.get(kind)?.fieldHistory;
  }

  /** Advances to a later set of kinds. A kind that may have changed twice meanwhile is no longer traced. */
  following(later: ActiveKinds): TracedKinds {
    if (later === this.kinds) return this;
    const histories = later.applied.flatMap((one) => {
      const history = this.historyIn(later, one);
      return history === undefined ? [] : [[one.kind, history] as const];
    });
    return new TracedKinds(later, new Map(histories));
  }

  /** Adds the kinds that only `earlier` has traced. Returns this instance if there are none. */
  including(earlier: TracedKinds): TracedKinds {
    const histories = new Map([...earlier.following(this.kinds).histories, ...this.histories]);
    return histories.size === this.histories.size ? this : new TracedKinds(this.kinds, histories);
  }

  private historyIn(
    later: ActiveKinds,
    { kind, since, generation }: AppliedKind,
  ): KindHistories | undefined {
    if (generation === since) return NO_CHANGES;
    const [known, history] = [this.kinds.find(kind), this.histories.get(kind)];
    if (known?.since !== since || history === undefined) return undefined;
    if (generation === known.generation) return history;
    if (generation !== this.kinds.generation + 1) return undefined;
    const [before, after] = [this.kinds, later].map(({ registry }) => registry.kind(kind));
    if (!before || !after) return undefined;
    const fields = (known.written['fields'] ?? {}) as RawKindDeclaration;
    const [earlier, was, is] = [history.fieldHistory, before.declaration, after.declaration];
    const fieldHistory = extendFieldHistory(earlier, fields, was, is);
    // A history that has forgotten a change at its limits is no longer complete.
    if (fieldHistory !== earlier && fieldHistory.length <= earlier.length) return undefined;
    const inputs = rememberedFieldNames(fieldHistory);
    const defaultHistory = extendDefaultHistory(history.defaultHistory, was, is, inputs);
    return { fieldHistory, defaultHistory };
  }
}

import { Inject, Injectable } from '@nestjs/common';
import type { KindDeclaration } from '@metad/kinds';
import { ActiveKinds, BUILT_IN_KINDS, TracedKinds, type KindRegistry } from '@metad/kinds/rules';
import type { SystemState } from '@metad/state-machine';

/** Injection token for the `KindRegistry` of the kinds that are compiled into the application. */
export const STATIC_KIND_REGISTRY_TOKEN = Symbol('StaticKinds');

/**
 * Holds the kinds (record types) that this node knows: those compiled into the binary, and those
 * declared at run time and stored in the system partition. Code that derives data from the kinds
 * must register with `onChange` and rebuild that data.
 */
@Injectable()
export class KnownKinds {
  /** The newest set of kinds (record types) that this node knows. */
  now: ActiveKinds;
  /** The kinds of `now`, with the field histories that this node has derived. */
  traced: TracedKinds;
  private readonly listeners: ((kinds: ActiveKinds) => void)[] = [];

  constructor(@Inject(STATIC_KIND_REGISTRY_TOKEN) builtIn: KindRegistry = BUILT_IN_KINDS) {
    this.now = ActiveKinds.only(builtIn);
    this.traced = TracedKinds.startingAt(this.now);
  }

  /** The kinds with which to present past versions. Nodes may differ in them, so decide with `now`. */
  get presented(): ActiveKinds {
    return this.traced.presented;
  }

  get registry(): KindRegistry {
    return this.now.registry;
  }

  get declarations(): readonly KindDeclaration[] {
    return this.now.declarations;
  }

  /**
   * Updates the known record kinds from the system partition's state, and notifies the listeners if
   * the kinds changed.
   */
  learn({ kinds }: Pick<SystemState, 'kinds'>): void {
    const now = this.now.following(kinds);
    if (now === this.now) return;
    this.now = now;
    this.update(this.traced.following(now));
  }

  /** Adopts the field histories from a replay of earlier declarations. */
  learnHistories(replayed: TracedKinds): void {
    this.update(this.traced.including(replayed));
  }

  /** Registers a listener that is called whenever the kinds or their field histories change. */
  onChange(listener: (kinds: ActiveKinds) => void): void {
    this.listeners.push(listener);
  }

  private update(traced: TracedKinds): void {
    if (traced === this.traced) return;
    this.traced = traced;
    for (const listener of this.listeners) listener(this.now);
  }
}

import { Inject, Injectable } from '@nestjs/common';
import type { KindDeclaration } from '@metad/kinds';
import { AppliedKinds, KINDS, type KindRegistry } from '@metad/kinds/rules';
import type { SystemState } from '@metad/state-machine';

/** Injection token for the `KindRegistry` of the kinds that are compiled into the application. */
export const STATIC_KINDS = Symbol('StaticKinds');

/**
 * The kinds that this node knows: those of its program, and those that applications have
 * applied, as partition 0 says. Whoever makes something of them makes it anew when they change.
 */
@Injectable()
export class KnownKinds {
  /** Those of the newest generation that this node has learned. */
  now: AppliedKinds;
  private readonly listeners: ((kinds: AppliedKinds) => void)[] = [];

  constructor(@Inject(STATIC_KINDS) builtIn: KindRegistry = KINDS) {
    this.now = AppliedKinds.only(builtIn);
  }

  get registry(): KindRegistry {
    return this.now.registry;
  }

  get declarations(): readonly KindDeclaration[] {
    return this.now.declarations;
  }

  /** Called with what partition 0 says, whenever that has changed. */
  learn({ kinds }: Pick<SystemState, 'kinds'>): void {
    const now = this.now.following(kinds);
    if (now === this.now) return;
    this.now = now;
    for (const listener of this.listeners) listener(this.now);
  }

  /** `listener` is called at every change from now on. */
  onChange(listener: (kinds: AppliedKinds) => void): void {
    this.listeners.push(listener);
  }
}
